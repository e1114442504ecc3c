import { existsSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test } from "vitest";
import { bulk, FakeServer } from "../../../../client/src/testing/fake-server.ts";
import * as backup from "../backup.ts";
import * as exportCommand from "../export.ts";
import * as importCommand from "../import.ts";
import { runCli } from "../testing/run-cli.ts";
// The commands load these on demand, which would otherwise count toward the timeout of the first test.
import "../../transfer/data/index.ts";
import "../../transfer/rdb/index.ts";

const REPLIES_OF_EMPTY_REDIS = { INFO: bulk(""), SCAN: `*2\r\n${bulk("0")}*0\r\n` };

/** Starts a server that knows only these commands, and returns the options that name it. */
async function serve(replies: Readonly<Record<string, string>>): Promise<string[]> {
  const server = await FakeServer.start(([name = ""]) => replies[name] ?? `-ERR unknown command '${name}'\r\n`);
  onTestFinished(() => server.stop());
  return ["--host", "127.0.0.1", "--port", String(server.port)];
}

function newDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-transfer-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return directory;
}

test("an incomplete backup is removed only when a newer backup has been written", async () => {
  const directory = newDirectory();
  const onlyCopy = join(directory, "sherd-2026-01-01T00-00-00.000Z.jsonl.gz.incomplete");
  writeFileSync(onlyCopy, gzipSync('{"format":"sherd-export","version":3}\n{"keys":0}\n'));
  utimesSync(onlyCopy, 0, 0);
  const failed = await runCli(backup.register, ["backup", directory, ...(await serve({}))]);
  expect([failed.code, existsSync(onlyCopy)]).toEqual([2, true]);
  const written = await runCli(backup.register, ["backup", directory, ...(await serve(REPLIES_OF_EMPTY_REDIS))]);
  expect([written.code, existsSync(onlyCopy)]).toEqual([0, false]);
});

test("an import exits with 1 if the target refuses the file's function libraries", async () => {
  const file = join(newDirectory(), "export.jsonl");
  writeFileSync(file, '{"format":"sherd-export","version":3}\n{"function":"#!lua name=f"}\n{"keys":0}\n');
  const at = await serve({ FUNCTION: "-NOPERM this user may not run FUNCTION\r\n" });
  expect(await runCli(importCommand.register, ["import", file, ...at])).toMatchObject({
    code: 1,
    out: expect.stringContaining("left out: the function libraries") as string,
  });
});

test("the report of an export to /dev/stdout does not end up in the export", async () => {
  const at = await serve(REPLIES_OF_EMPTY_REDIS);
  expect(await runCli(exportCommand.register, ["export", "/dev/stdout", ...at])).toEqual({
    code: 0,
    out: expect.stringMatching(/^{"format".*\n{"keys":0}\n$/) as string,
    err: expect.stringContaining("exported 0 keys") as string,
  });
});
