import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { SHERD_CLI, SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { followedCluster, PATIENT } from "../harness/followed.ts";
import { outputOf } from "../harness/standby.ts";

/** The types are those of Node 20, which has no SQLite. */
const { DatabaseSync } = createRequire(import.meta.url)("node:sqlite") as {
  DatabaseSync: new (file: string, options: object) => { prepare(sql: string): { all(): object[] }; close(): void };
};

const EXAMPLE = fileURLToPath(new URL("../../examples/changes/main.mjs", import.meta.url));

function start(args: readonly string[], temporary: string) {
  const env = Object.entries(process.env).filter(([name]) => !name.startsWith("SHERD_"));
  const child = spawn(process.execPath, args, { env: { ...Object.fromEntries(env), TMPDIR: temporary } });
  child.stderr.pipe(process.stderr);
  const exited = once(child, "exit").then(([code]) => code as number | null);
  onTestFinished(() => kill(child));
  return { child, exited };
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill("SIGKILL")) await once(child, "exit");
}

/** Describes each key of an export as the example stores it. */
async function exported(port: number): Promise<string[]> {
  const child = new SherdProcess(["export", "-", "--port", String(port)]);
  await outputOf(child);
  const rows: string[] = [];
  let database = 0;
  for (const text of child.stdout.trimEnd().split("\n")) {
    const line = JSON.parse(text) as Record<string, unknown>;
    const { key, type = "string", value, expiresAtMs, fieldsExpireAtMs } = line;
    if ("format" in line) database = (line["database"] as number | undefined) ?? 0;
    if (key === undefined) continue;
    const name = typeof key === "string" ? Buffer.from(key) : Buffer.from((key as { base64: string }).base64, "base64");
    const hex = name.toString("hex").toUpperCase();
    rows.push([database, hex, type, JSON.stringify(value), expiresAtMs, JSON.stringify(fieldsExpireAtMs)].join(" "));
  }
  return rows.sort();
}

function stored(file: string): string[] {
  const db = new DatabaseSync(file, { timeout: 30_000 });
  try {
    const rows = db.prepare("SELECT database, hex(key), type, value, expires_at_ms, fields_expire_at_ms FROM keys");
    return rows
      .all()
      .map((row) => Object.values(row).join(" "))
      .sort();
  } finally {
    db.close();
  }
}

test("the example has the cluster's data after kills, and the command ends cleanly without a reader", async () => {
  const fill = (prefix: string): string =>
    `MSET ${Array.from({ length: 400 }, (_, at) => `${prefix}${at} ${"v".repeat(2_000)}`).join(" ")}`;
  const source = await followedCluster(2, fill("old"), "SET text a\u2028b", "SET brief x EX 900");
  const [temporary, file] = [newDirectory(), join(newDirectory(), "copy.db")];
  await expect.poll(() => source.archiver.output, PATIENT).toContain("completed a base");
  const changes = (...args: string[]) => start([SHERD_CLI, "changes", source.directory, ...args], temporary);
  const pipeline = () => {
    const from = execFileSync(process.execPath, [EXAMPLE, file, "--start"], { encoding: "utf8" }).trim();
    const [feed, consumer] = [changes("--follow", from), start([EXAMPLE, file], temporary)];
    let printed = "";
    feed.child.stdout.on("data", (bytes: Buffer) => (printed += bytes.toString("latin1")));
    return { from, feed, consumer, printed: () => printed };
  };
  const reaches = async (): Promise<void> => {
    const expected = await exported(source.port);
    await expect.poll(() => stored(file), PATIENT).toEqual(expected);
  };

  // The feed is killed in the middle of a line of its initial load.
  const first = pipeline();
  await expect.poll(() => first.printed().length, PATIENT).toBeGreaterThan(100_000);
  await kill(first.feed.child);
  first.consumer.child.stdin.end(Buffer.from(first.printed().slice(0, 100_000), "latin1"));
  expect(await first.consumer.exited).toBe(0);
  expect(stored(file)).toEqual([]);

  // The consumer is killed with most of a round applied.
  const second = pipeline();
  second.feed.child.stdout.pipe(second.consumer.child.stdin);
  await reaches();
  second.feed.child.stdout.unpipe().resume();
  const seen = second.printed().length;
  await source.run(fill("new"), "HSET hash f 1 g 2 h 3", "HPEXPIRE hash 1 FIELDS 1 f", "HEXPIRE hash 900 FIELDS 1 g");
  await source.node.call(["SET", Buffer.of(0xff, 0, 10), Buffer.of(0xfe)]);
  await source.run("PEXPIRE brief 1", "XADD s * f v", "MOVE old1 2");
  await expect.poll(() => second.printed(), PATIENT).toMatch(/"op":"expire".*"key":"brief"/);
  const part = second.printed().slice(second.printed().indexOf('{"op":"set"', seen)).slice(0, 300_000);
  await new Promise((written) => second.consumer.child.stdin.write(part, "latin1", written));
  await kill(second.consumer.child);
  second.feed.child.stdout.destroy();
  await source.run("DEL new0 new1 old2", "SWAPDB 0 1", "MSET a 1 b 1 c 1");
  expect(await second.feed.exited).toBe(2);
  expect(readdirSync(temporary)).toEqual([]);

  const third = pipeline();
  expect(third.from).toMatch(/^--since=/);
  third.feed.child.stdout.pipe(third.consumer.child.stdin);
  await reaches();
  third.feed.child.kill("SIGTERM");
  expect([await third.feed.exited, await third.consumer.exited]).toEqual([0, 0]);

  // A reader that takes nothing does not hold up a signal.
  const blocked = changes("--initial");
  await expect.poll(() => blocked.child.stdout.readableLength, PATIENT).toBeGreaterThan(0);
  blocked.child.kill("SIGINT");
  expect(await blocked.exited).toBe(2);
  expect(readdirSync(temporary)).toEqual([]);
}, 180_000);
