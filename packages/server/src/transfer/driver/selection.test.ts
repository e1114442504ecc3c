import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import { Glob } from "../../core/base/index.ts";
import { ENCODINGS, savedWays } from "../../platform/testing/saved-ways.ts";
import { KeyList } from "./key-list.ts";
import { type ListedKey, readKeySet } from "./key-set.ts";
import { PatternSet } from "./pattern-set.ts";
import { KeyFilter } from "./selection.ts";
import { transfer } from "./transfer.ts";

const root = mkdtempSync(join(tmpdir(), "sherd-selection-"));
afterAll(() => rmSync(root, { recursive: true }));

function read(content: string | Buffer) {
  writeFileSync(join(root, "keys"), content);
  return readKeySet(join(root, "keys"));
}
const keysIn = async (set: ReturnType<typeof read>): Promise<ListedKey[]> =>
  Array.from((await set).entries(), ([, key]) => key);
const named = <Database>(key: string | Buffer, database: Database) => ({ database, key: Buffer.from(key) });

const ODD_KEYS = ["", " ", "a\nb", "a\r", "\u2028", '{"key":"x"}', "\ufeffé", "\u001b[2J", Buffer.of(0, 255, 10)];
const CONFLICTS = [...ODD_KEYS, ...Array.from({ length: 5_000 }, (_, at) => `k${at}`)].map((key, at) =>
  named(key, at % 16),
);

function listOf(keys: readonly ListedKey[], directories: readonly string[]) {
  const warnings: string[] = [];
  const list = new KeyList("conflicts", (text) => warnings.push(text), directories);
  for (const key of keys) list.add(key);
  list.close();
  return { list, warnings };
}

test("--keys-from reads exactly the keys of a file of conflicts, which replaces no other file", async () => {
  const [{ list }, other] = [listOf(CONFLICTS, [join(root, "missing"), root]), listOf(CONFLICTS.slice(0, 11), [root])];
  expect(await keysIn(readKeySet(`${list.file}`))).toEqual(CONFLICTS);
  expect(await keysIn(readKeySet(`${other.list.file}`))).toHaveLength(11);
  expect(statSync(`${list.file}`).mode & 0o777).toBe(0o600);
  expect(list.describe("conflicts")).toContain(`, and 4,999 more\nAll of them are listed in ${list.file}\n`);
  expect(list.describe("conflicts")).not.toContain("\u001b");
});

test("a few conflicts need no file, and without a writable directory all of them are printed", async () => {
  const directory = mkdtempSync(join(root, "few-"));
  expect(listOf([named("a", 0), named("b", 2)], [directory]).list.describe("c")).toBe(
    'c: 2 keys: "a", "b" in database 2\n',
  );
  expect(readdirSync(directory)).toEqual([]);
  const { list, warnings } = listOf(CONFLICTS, [join(root, "missing")]);
  expect(list.describe("conflicts")).toContain("listed in the standard error");
  expect(await keysIn(read(warnings.slice(1).join("")))).toEqual(CONFLICTS);
});

test("a list of plain keys reads the same however it was saved, but blanks belong to a key", async () => {
  const keys = ["cart:1", "{user}:é", "two words", "a*"];
  for (const [way, bytes] of savedWays(`${keys.join("\n")}\n`)) {
    const end = way.includes("blanks behind") ? " \t" : "";
    expect(await keysIn(read(bytes)), way).toEqual(keys.map((key) => named(key + end, undefined)));
  }
});

test.each([
  ["", "lists no keys"],
  ['a\n{"key":', "keys:2: the line begins like JSON"],
  ['{"id":1}', 'keys:1: "key" is missing'],
  ['{"key":"a","database":16}', 'keys:1: "database" must be a number from 0 to 15'],
  ["k".repeat(20_000), "keys:1: the key has 20000 bytes"],
  [Buffer.from("a\né\n", "latin1"), "keys:2: it is not valid UTF-8"],
  [Object.values(ENCODINGS)[2]?.("a\nb\n").subarray(2) as Buffer, "keys:1: it is not valid UTF-8"],
])("an odd list is refused with its line: %#", async (content, message) => {
  await expect(read(content)).rejects.toThrow(message);
});

test("a key must pass every criterion, and only the listed keys that do can be lacking", async () => {
  const keys = await read('a\nb\n{"op":"cursor"}\nother\n{"database":1,"key":"c"}\n{"database":1,"key":"a"}\n');
  const filter = new KeyFilter({ keys, match: ["?"] });
  const given = [named("a", 1), named("c", 0), named("d", 0), named("other", 0)];
  expect(given.map((key) => filter.matches(key))).toEqual([true, false, false, false]);
  expect([...filter.unseen()]).toEqual([named("b", undefined), named("c", 1)]);
  expect([...new KeyFilter({ keys, match: ["[bc]"], database: 2 }).unseen()]).toEqual([named("b", 2)]);
});

test("a set of patterns matches what one of them matches", () => {
  const text = (letters: string) => fc.string({ unit: fc.constantFrom(...letters.split("")), maxLength: 4 });
  fc.assert(
    fc.property(fc.array(text("aab*?[]\\")), text("ab*\\"), (patterns, name) => {
      expect(new PatternSet(patterns).matches(name)).toBe(patterns.some((one) => new Glob(one).matches(name)));
    }),
    { numRuns: 1_000 },
  );
});

test("slow patterns do not block the event loop", async () => {
  const match = Array.from({ length: 1_000 }, (_, at) => `*x${at}*`);
  const record = { ...named("k".repeat(100), 0), value: Buffer.of(), expiresAtMs: undefined };
  let hasTurned = false;
  setImmediate(() => (hasTurned = true));
  const source = { read: (sink) => sink.take(Array(640).fill(record)).then(() => ({})) } as Parameters<
    typeof transfer
  >[0];
  const take = () => Promise.reject(new Error(`has turned: ${hasTurned}`));
  const monitor = { notify() {}, warn() {}, startProgress: () => expect.unreachable() };
  await expect(
    transfer(source, { match }, (fill) => fill({ take, leaveOut: take }).then(() => expect.unreachable()), { monitor }),
  ).rejects.toThrow("has turned: true");
});
