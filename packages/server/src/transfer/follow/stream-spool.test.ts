import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { StreamSpool } from "./stream-spool.ts";

const { signal } = new AbortController();
const MIB = 1024 * 1024;

async function begun(): Promise<{ directory: string; spool: StreamSpool }> {
  const directory = mkdtempSync(join(tmpdir(), "sherd-spool-"));
  const spool = new StreamSpool(directory);
  onTestFinished(() => {
    spool.close();
    rmSync(directory, { recursive: true });
  });
  await spool.begin("run", { replicationId: "one", offset: 100 });
  return { directory, spool };
}

test("a reader waits for bytes, and a new process finds those that have not been released", async () => {
  const { directory, spool } = await begun();
  const waiting = spool.read(100, signal);
  spool.append(Buffer.from("abc"));
  expect(Buffer.from(await waiting).toString()).toBe("abc");
  spool.append(Buffer.alloc(16 * MIB));
  spool.append(Buffer.from("def"));
  spool.continueAs("two");
  expect(await spool.read(102 + 16 * MIB, signal)).toHaveLength(1);
  spool.release(104 + 16 * MIB);
  expect(readdirSync(directory)).toHaveLength(2);

  const next = new StreamSpool(directory);
  expect(next.position).toEqual({ replicationId: "two", offset: 106 + 16 * MIB });
  expect([next.has("run", 100), next.has("other", 104 + 16 * MIB), next.has("run", 104 + 16 * MIB)]).toEqual([
    false,
    false,
    true,
  ]);
  expect(Buffer.from(await next.read(104 + 16 * MIB, signal)).toString()).toBe("ef");
});

test("a spool from before a restart of the host is not trusted", async () => {
  const { directory } = await begun();
  const path = join(directory, "state.json");
  writeFileSync(path, readFileSync(path, "utf8").replace(/"bootedAtS":\d+/, '"bootedAtS":1'));
  expect(new StreamSpool(directory).position).toBeUndefined();
});
