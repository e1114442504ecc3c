/** An import checks its whole input before it writes, and refuses what a node would refuse. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { encodeCommand, RespConnection, RespError } from "@sherd/client";
import fc from "fast-check";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { SherdError, STRING_BYTES_MAX } from "../../packages/server/src/core/base/index.ts";
import { RdbFileWriter } from "../../packages/server/src/core/rdb/index.ts";
import { openInput, readInput, readStore, Store, writeExport } from "../../packages/server/src/transfer/data/index.ts";
import {
  fileSource,
  type Monitor,
  type Selection,
  storeSink,
  type TransferSource,
  transfer,
} from "../../packages/server/src/transfer/driver/index.ts";
import { importFile } from "../../packages/server/src/transfer/jobs/import.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";

const monitor = { notify() {}, warn() {}, startProgress: () => ({ update() {}, stop() {} }) } as Monitor;
const library = (name: string, registered = name): string =>
  `#!lua name=${name}\nredis.register_function('${registered}', function() return 1 end)`;

let cluster: TestCluster;
let node: RespConnection;
let store: Store;
let path = "";

beforeAll(async () => {
  cluster = await TestCluster.shared();
});
afterAll(() => cluster.dispose());

beforeEach(async () => {
  const address = { host: "127.0.0.1", port: cluster.node("node-1").respPort };
  node = await RespConnection.open(address);
  store = await Store.open(address, { timeoutMs: 60_000, notify() {} });
  onTestFinished(() => {
    node.destroy();
    store.destroy();
  });
  path = join(newDirectory(), "file");
  await node.call(["FLUSHALL"]);
  await node.call(["FUNCTION", "FLUSH"]);
});

/** Writes an export in which the given lines begin at line 3, after a valid key. */
function write(...lines: readonly object[]): void {
  const keys = 1 + lines.filter((line) => "key" in line).length;
  const all = [{ format: "sherd-export", version: 5 }, { key: "first", value: "v" }, ...lines, { keys }];
  writeFileSync(path, all.map((line) => `${JSON.stringify(line)}\n`).join(""));
}

const runImport = (skipsUnsupported = false) =>
  importFile(path, { store, existing: "replace", users: true, skipsUnsupported, monitor });
const send = (source: TransferSource, selection: Selection = {}) =>
  transfer(source, selection, storeSink(store, { existing: "replace" }), { monitor });
const stream = (...steps: string[]) => ({ key: "s", type: "stream", value: steps.map((step) => step.split(" ")) });

test.each<[string, ...object[]]>([
  ['the score of "ada" is "1,5"', { key: "z", type: "zset", value: ["bob", "1", "ada", "1,5"] }],
  [
    'is "nan"',
    { key: "z", type: "zset", chunks: 2 },
    { chunk: 1, value: ["a", "1"] },
    { chunk: 2, value: ["b", "nan"] },
  ],
  ["Invalid stream ID", stream("xadd 2027-01-01 a b")],
  ["step 2 of the stream", stream("xadd 2-0 a b", "xadd 1-0 a b")],
  ["No such consumer group 'g'", stream("xadd 1-0 a b", "xclaim g c 0 1-0")],
  ["has no such entry", stream("xgroup create g 0 mkstream", "xadd 5-1 a b", "xclaim g c 0 55-1 force")],
  ["has no such entry", stream("xgroup create g 0 mkstream", "xadd 5-1 a b", "xclaim g c 0 5 force")],
  ["lacks FORCE", stream("xgroup create g 0 mkstream", "xadd 5-1 a b", "xclaim g c 0 5-1")],
  ["already exists", stream("xgroup create g 0", "xgroup create g 0")],
  ["smaller than the target stream length", stream("xadd 1-0 a b", "xsetid 1-0 entriesadded 0")],
  ["the string is longer", { key: "k", chunks: 1 }, { chunk: 1, zeros: STRING_BYTES_MAX, value: "x" }],
  ["refuses the script", { script: "return (" }],
  ["No functions registered", { function: "#!lua name=f\nlocal a = 1" }],
  ["Function f already exists", { function: library("f") }, { function: library("g", "f") }],
  ["the name of the user", { user: `user ${"u".repeat(300)} on` }],
  ["the user u is refused", { user: "user u on <password" }],
])("nothing is stored, and the error names the line: %s", async (problem, ...lines) => {
  write(...lines);
  const error = String(await runImport().catch((reason: unknown) => reason));
  expect(error).toContain(`${path}:${2 + lines.length}: `);
  expect(error).toContain(problem);
  expect(await node.call(["DBSIZE"])).toBe(0);
});

test("a pipe is checked too, and what is not selected is not", async () => {
  write(stream("xadd x a b"), { script: "(" });
  await expect(send(fileSource({ ...(await openInput(path)), isRepeatable: false }))).rejects.toThrow(`${path}:3: `);
  expect(await send(fileSource(await openInput(path)), { match: ["first"] })).toMatchObject({ selected: 1 });
});

test("concatenated exports may repeat a function library", async () => {
  write({ function: library("f") }, { function: library("f") });
  expect(await runImport()).toMatchObject({ report: { problems: [] } });
  expect(await node.call(["FCALL", "f", "0"])).toBe(1);
});

function rdbWith(fill: (file: RdbFileWriter) => void): Uint8Array {
  const file = new RdbFileWriter("any");
  Array.from(
    file.key(
      { database: 0, key: Buffer.from("first"), expiresAtMs: undefined },
      { type: "string", length: 1, pieces: [Buffer.from("v")] },
    ),
  );
  fill(file);
  return Buffer.concat(file.finish());
}

const STATE = { lastId: 1n, maxDeletedId: 2n, entriesAdded: 2, groups: [] };
const aofWith = (...command: string[]) => Buffer.concat([encodeCommand(["SET", "first", "v"]), encodeCommand(command)]);

test.each([
  ["refuses the function library", rdbWith((file) => file.library(Buffer.from("#!js name=f\n")))],
  ["refuses the script", rdbWith((file) => file.auxiliary("lua", Buffer.from("(")))],
  [
    "a deleted entry after its last id",
    rdbWith(
      (file) =>
        void Array.from(
          file.key(
            { database: 0, key: Buffer.from("s"), expiresAtMs: undefined },
            { type: "stream", entries: () => [], state: STATE },
          ),
        ),
    ),
  ],
  ["Engine 'js' not found", aofWith("FUNCTION", "LOAD", "#!js name=f\n")],
  ["not a valid float", aofWith("ZADD", "z", "1,5", "ada")],
])("a file of Redis is refused before its first key, unless the rest is wanted: %s", async (problem, bytes) => {
  writeFileSync(path, bytes);
  await expect(runImport()).rejects.toThrow(problem);
  expect(await node.call(["DBSIZE"])).toBe(0);
  await runImport(true);
  expect(await node.call(["DBSIZE"])).toBe(1);
});

const COMMANDS = [
  "HSET hash a 1 b 2",
  "HPEXPIREAT hash 4000000000000 FIELDS 1 a",
  "ZADD zset 1.5 a -inf b 3 c",
  "SADD set a b",
  "RPUSH list a b",
  "SET string v PXAT 4000000000000",
  'JSON.SET json $ {"a":[1,2]}',
  "BF.RESERVE bloom 0.1 2",
  "BF.MADD bloom a b c d",
  ...[1, 2, 3, 4].map((id) => `XADD stream ${id}-1 f v`),
  "XGROUP CREATE stream g 0",
  "XREADGROUP GROUP g c STREAMS stream >",
  "XTRIM stream MINID 2",
  "XDEL stream 4-1",
  "XGROUP CREATE empty g 0 MKSTREAM",
];
const WORDS = [
  ["", "0", "1", "-1", "-2", "1,5", "1e999", "1e-999", " 1", "0x10", "+.5", "nan", "Infinity", "9223372036854775808"],
  ["0-0", "1-1", "2-0", "3-1", "9-9", "3-*", "*", "$", "+", "18446744073709551615-18446744073709551615", "g", "h"],
  ["xadd", "xsetid", "XGROUP", "xclaim", "deleted", "create", "setid", "destroy", "delconsumer", "help", "maxlen"],
  ["nomkstream", "entriesread", "entriesadded", "lastid"],
].flat();
const NUMBERS = [0, -1, 1, 1.5, 2 ** 53, 1e30];

/** Changes one place of a line. `pick(count)` chooses a number below `count`. */
function mutated(value: unknown, pick: (count: number) => number): unknown {
  if (typeof value === "number") return NUMBERS[pick(NUMBERS.length)];
  if (typeof value === "string") return WORDS[pick(WORDS.length)];
  if (Array.isArray(value)) {
    const [at, other, kind] = [pick(value.length), pick(value.length), pick(8)];
    if (kind === 0) return value.toSpliced(at, 1);
    if (kind === 1) return value.toSpliced(at, 0, value[other]);
    if (kind === 2) return value.with(at, value[other]).with(other, value[at]);
    return value.with(at, mutated(value[at], pick));
  }
  const fields = value as Record<string, unknown>;
  if (typeof fields["base64"] === "string") {
    const bytes = Buffer.from(fields["base64"], "base64");
    bytes[pick(bytes.length)] = [0, 1, 2, 64, 127, 255][pick(6)] as number;
    return { base64: bytes.toString("base64") };
  }
  const names = Object.keys(fields).filter((name) => name !== "key" && name !== "type");
  const name = names[pick(names.length)] as string;
  return { ...fields, [name]: mutated(fields[name], pick) };
}

/** Resolves with the error code if the transfer fails. */
const outcomeOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "stored",
    (error: unknown) => (error instanceof SherdError ? error.code : Promise.reject(error)),
  );

test("the validation refuses a changed line exactly if the node would, or if it claims nothing", async () => {
  for (const command of COMMANDS) expect(await node.call(command.split(" "))).not.toBeInstanceOf(RespError);
  await writeExport(path, async (sink) => void (await readStore(store, sink)));
  const exported = readFileSync(path, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as { key?: string });
  const keys = exported
    .filter(({ key }) => key !== undefined)
    .sort((one, other) => (one.key ?? "").localeCompare(other.key ?? ""));
  const weights: Record<string, number> = { stream: 8, empty: 2, zset: 2, bloom: 2 };
  const lines = keys.flatMap((line) => Array.from({ length: weights[line.key ?? ""] ?? 1 }, () => line));
  const random = fc.sample(fc.noBias(fc.nat()), { seed: 99, numRuns: 20_000 }).values();
  const pick = (count: number): number => (random.next().value as number) % count;
  const unchecked: TransferSource = {
    read: async (handlers) => readInput(await openInput(path), { ...handlers, checks: undefined }),
  };
  const counts = { stored: 0, refusedByChecks: 0 };
  for (let run = 0; run < 400; run += 1) {
    const line = mutated(lines[pick(lines.length)], pick) as object;
    write(line);
    const imported = runImport();
    const outcome = await outcomeOf(imported);
    expect(["stored", "SHERD_EXPORT_LINE"], JSON.stringify(line)).toContain(outcome);
    if (outcome === "stored") counts.stored += 1;
    else if (!(await imported.then(() => "", String)).includes("claims nothing")) {
      const withoutChecks = await outcomeOf(send(unchecked));
      expect(withoutChecks, JSON.stringify(line)).not.toBe("stored");
      if (withoutChecks === "SHERD_OPERATION_FAILED") counts.refusedByChecks += 1;
    }
  }
  expect(Math.min(counts.stored, counts.refusedByChecks)).toBeGreaterThan(50);
});
