import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { expect, onTestFinished, test, vi } from "vitest";
import { bulk, FakeServer } from "../../../../client/src/testing/fake-server.ts";
import * as backup from "../backup.ts";
import * as copy from "../copy.ts";
import * as exportCommand from "../export.ts";
import * as importCommand from "../import.ts";
import * as restore from "../restore.ts";
import { runCli } from "../testing/run-cli.ts";
// The commands load these on demand, which would otherwise count toward the timeout of the first test.
import "../backup/dated.ts";
import "../backup/restore-target.ts";
import "../../transfer/stopped/index.ts";

const REPLIES_OF_EMPTY_REDIS = { INFO: bulk("role:master\r\n# Keyspace\r\n"), SCAN: `*2\r\n${bulk("0")}*0\r\n` };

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
  const source = await serve(REPLIES_OF_EMPTY_REDIS);
  const header = { format: "sherd-export", version: 3, cluster: `127.0.0.1:${source.at(-1)} on ${hostname()}` };
  writeFileSync(onlyCopy, gzipSync(`${JSON.stringify(header)}\n{"keys":0}\n`));
  utimesSync(onlyCopy, 0, 0);
  const failed = await runCli(backup.register, ["backup", directory, "--no-snapshot", ...(await serve({}))]);
  expect([failed.code, existsSync(onlyCopy)]).toEqual([2, true]);
  const written = await runCli(backup.register, ["backup", directory, "--no-snapshot", ...source]);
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
  expect(await runCli(exportCommand.register, ["export", "/dev/stdout", "--no-snapshot", ...at])).toEqual({
    code: 0,
    out: expect.stringMatching(/^{"format".*\n{"keys":0}\n$/) as string,
    err: expect.stringContaining("exported 0 keys") as string,
  });
});

const COMMANDS = { backup, copy, export: exportCommand, import: importCommand, restore };
const sherd = (name: keyof typeof COMMANDS, ...args: string[]) => runCli(COMMANDS[name].register, [name, ...args]);

async function json(name: keyof typeof COMMANDS, ...args: string[]): Promise<Record<string, unknown>> {
  const { code, out } = await sherd(name, ...args, "--json");
  return { code, ...(JSON.parse(out) as object) };
}

async function serveAt(replies: Readonly<Record<string, string>> = {}): Promise<string> {
  const INFO = bulk(`run_id:${randomBytes(20).toString("hex")}\r\nrole:master\r\n# Keyspace\r\n`);
  const options = await serve({ ...REPLIES_OF_EMPTY_REDIS, INFO, SET: "+OK\r\n", SELECT: "+OK\r\n", ...replies });
  return `127.0.0.1:${options.at(-1)}`;
}

function setUrl(url: string): void {
  vi.stubEnv("SHERD_URL", url);
  onTestFinished(() => void vi.unstubAllEnvs());
}

function fileWithKey(): string {
  const file = join(newDirectory(), "export.jsonl");
  writeFileSync(file, '{"format":"sherd-export","version":1}\n{"key":"k","value":"v"}\n{"keys":1}\n');
  return file;
}

test("all commands report a source that denies its functions, and only a backup exits with 1", async () => {
  const [url, directory] = [await serveAt({ FUNCTION: "-NOPERM no\r\n" }), newDirectory()];
  const report = { problems: ["source-denied"], functions: { refusal: "NOPERM no." } };
  expect(await json("export", join(directory, "file"), "--no-snapshot", "--url", url)).toMatchObject({
    ...report,
    code: 0,
    ok: true,
  });
  expect(await json("copy", "--from", url, "--to", await serveAt())).toMatchObject({ ...report, code: 0, ok: true });
  const path = expect.stringMatching(/\.incomplete$/) as string;
  expect(await json("backup", directory, "--no-snapshot", "--url", url)).toMatchObject({
    ...report,
    code: 1,
    ok: false,
    path,
  });
});

test("a backup, its rotation, its verification and the list are reported as JSON", async () => {
  const [url, directory] = [await serveAt(), newDirectory()];
  expect(await json("restore", directory, "--list")).toMatchObject({ code: 1, backups: [] });
  expect(await json("backup", directory, "--verify")).toMatchObject({ code: 1, checks: [] });
  const first = await json("backup", directory, "--no-snapshot", "--url", url);
  const { path, timeMs, removed } = await json("backup", directory, "--no-snapshot", "--url", url, "--keep", "1");
  expect(removed).toEqual([first["path"]]);
  expect(await json("restore", directory, "--list")).toMatchObject({ code: 0, backups: [{ path, timeMs }] });
  expect(await json("restore", directory, "--url", url)).toMatchObject({ code: 1, backup: { path }, matched: 0 });
  expect(await json("backup", directory, "--verify")).toMatchObject({ code: 0, checks: [{ ok: true, path, keys: 0 }] });
  writeFileSync(path as string, "");
  expect(await json("backup", directory, "--verify")).toMatchObject({ code: 1, checks: [{ ok: false, path }] });
});

test("if the data goes to the standard output, the JSON report is the last line of the standard error", async () => {
  const results = [
    await sherd("export", "--no-snapshot", "--url", await serveAt(), "--json"),
    await sherd("restore", fileWithKey(), "--output", "/dev/stdout", "--json"),
  ];
  for (const [keys, { out, err }] of results.entries()) {
    expect(out).toMatch(/^{"format".*\n({"key":.*\n)?{"keys":\d}\n$/);
    expect(JSON.parse(err.trimEnd().split("\n").at(-1) ?? "")).toMatchObject({ ok: true, keys });
  }
});

test("a target from SHERD_URL is named first", async () => {
  const [url, other] = [await serveAt(), await serveAt()];
  setUrl(`redis://${url}/0`);
  const named = { code: 0, err: expect.stringMatching(new RegExp(`^.*${url}.*SHERD_URL`)) as string };
  expect(await sherd("import", fileWithKey())).toMatchObject(named);
  expect(await sherd("restore", fileWithKey())).toMatchObject(named);
  expect(await sherd("copy", "--from", other)).toMatchObject(named);
  expect(await sherd("copy", "--to", other)).toMatchObject({ code: 0, err: "" });
  expect(await sherd("copy")).toMatchObject({ code: 2, err: expect.stringContaining("required option") as string });
  expect((await sherd("copy", "--from", other, "--follow", "--start-over")).err).toContain("name it with --to");
  setUrl(`redis://${url}/3`);
  expect((await sherd("import", fileWithKey())).err).toContain("covers all databases");
});

test("a copy does not write to another database than the one that the target's URL names", async () => {
  const [url, from] = [`redis://${await serveAt()}`, `redis://${await serveAt()}/2`];
  const refused = { code: 2, err: expect.stringContaining("--from names database 2") as string };
  expect(await sherd("copy", "--from", from, "--url", `${url}/0`, "--replace")).toMatchObject(refused);
  setUrl(`${url}/0`);
  expect(await sherd("copy", "--from", from, "--verify")).toMatchObject(refused);
  expect(await sherd("copy", "--from", from, "--url", url)).toMatchObject({ code: 0 });
});

test("the forms that need no cluster do not read SHERD_URL", async () => {
  const [url, directory] = [await serveAt(), newDirectory()];
  setUrl("not a URL");
  expect(await sherd("backup", directory, "--no-snapshot", "--url", url)).toMatchObject({ code: 0 });
  expect(await sherd("backup", directory, "--verify")).toMatchObject({ code: 0 });
  expect(await sherd("restore", directory, "--list")).toMatchObject({ code: 0 });
  expect(await sherd("restore", fileWithKey(), "--output", "-")).toMatchObject({ code: 0 });
  expect(await sherd("copy", "--from", url, "--to", await serveAt())).toMatchObject({ code: 0 });
  expect((await sherd("export", "--data", directory)).err).toContain(directory);
});

test.each([
  ["export", "keys.jsonl"],
  ["backup", "."],
] as const)("%s writes nothing from a Redis unless the user does without a snapshot", async (name, path) => {
  const [url, directory] = [await serveAt(), newDirectory()];
  const files = (): string[] => readdirSync(directory).filter((file) => file.includes(".jsonl"));
  const args = [join(directory, path), "--url", url];
  const refusal = expect.stringMatching(/cannot provide a snapshot.*--no-snapshot/s) as string;
  expect([await sherd(name, ...args), files()]).toMatchObject([{ code: 2, err: refusal }, []]);
  const note = expect.stringContaining("not a snapshot") as string;
  expect(await sherd(name, ...args, "--no-snapshot")).toMatchObject({ code: 0, out: note });
  expect(files()).not.toEqual([]);
});

test("a copy from a Redis says that it is no snapshot, and --require-snapshot refuses it", async () => {
  const args = ["--from", await serveAt(), "--to", await serveAt()];
  const note = expect.stringContaining("not a snapshot") as string;
  expect(await sherd("copy", ...args)).toMatchObject({ code: 0, out: note });
  expect(await sherd("copy", ...args, "--require-snapshot")).toMatchObject({ code: 2 });
});
