import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { LEVEL_4, LEVEL_5, PAGING, SeededRandom } from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import { CHUNKS_MAX, ChunkedText, Summarizer } from "../../../../json/index.ts";
import { chunksOf, idOf, isChunkedBlob } from "../../../../storage/btree/index.ts";
import { KEYS } from "../../testing/random-commands.ts";
import { json } from "../../testing/random-json.ts";
import { Rows, shown } from "../../testing/rows.ts";
import type { Reply } from "../../types.ts";

function rowsWithChunksOf(chunkBytes: number): Rows {
  const rows = new Rows();
  rows.pages.paging = { ...PAGING, editedRowBytesMax: 2 * chunkBytes, stringPageBytes: 2 };
  return rows;
}

/** Verifies the summaries and that no page has leaked. Returns the number of chunks. */
function checkChunks({ rows, pages: { pages } }: Rows): number {
  let count = 0;
  for (const { payload } of rows.values()) {
    if (!isChunkedBlob(payload)) continue;
    const [chunks, summarizer] = [chunksOf(payload), new Summarizer()];
    const found = chunks.map(({ page }) => summarizer.next(pages.get(`${idOf(payload)}:${page}`) as Uint8Array));
    expect(JSON.stringify(chunks.map(({ summary }) => summary))).toBe(JSON.stringify(found));
    count += chunks.length;
  }
  expect(pages.size).toBe(count);
  return count;
}

const documentsOf = (rows: Rows): string => rows.ask(`json.mget ${KEYS.join(" ")} .`);

test.each([1, 2, 3, 7])("random commands give the same results with chunks of %i bytes as with blobs", (chunkBytes) => {
  const [blobs, chunked] = [new Rows(), rowsWithChunksOf(chunkBytes)];
  let chunks = 0;
  for (const command of fc.sample(json, scaled(600))) {
    const line = command.join(" ");
    expect(chunked.ask(line), line).toBe(blobs.ask(line));
    expect(documentsOf(chunked), line).toBe(documentsOf(blobs));
    chunks += checkChunks(chunked);
  }
  expect(chunks).toBeGreaterThan(600);
});

const NAMES = ["a", "b", "ab", "", '"', "\\", "é,]", "n".repeat(300)];
const SCALARS = [null, true, 0, -123_456.75, 1e-7, "", '\\"\\\\', "€😀\u0001", '],[{"a":'];
const SUFFIXES = [
  "[-2:]",
  "[1::2]",
  "[2,0,-9]",
  "['b','a']",
  ".*",
  "..a",
  ".a+1",
  "[?(@.a==$.b)]",
  "[?(@.length)]",
  "[?(@.a-1)]",
];

/** Draws commands whose paths mostly exist. */
class Commands {
  readonly #random: SeededRandom;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)] as Item;
  }

  value(depth: number): unknown {
    if (this.#random.below(depth + 1) === 0) return this.#pick(SCALARS);
    const items = Array.from({ length: this.#random.below(6) }, () => this.value(depth - 1));
    const name = (): string => this.#pick(NAMES.slice(0, this.#pick([4, 7, 7, 8])));
    return this.#pick([items, Object.fromEntries(items.map((item) => [name(), item]))]);
  }

  #steps(value: unknown, depth = 0): string {
    if (typeof value !== "object" || value === null || this.#random.below(8) < depth) return "";
    const names = Object.keys(value);
    if (names.length === 0 || this.#random.below(5) === 0)
      return Array.isArray(value) ? "" : `[${JSON.stringify(this.#pick(NAMES))}]`;
    const name = this.#pick(names);
    const step = Array.isArray(value) ? Number(name) - this.#pick([0, names.length]) : JSON.stringify(name);
    return `[${step}]${this.#steps(Reflect.get(value, name), depth + 1)}`;
  }

  next(document: unknown): string[] {
    const path = (): string => `$${this.#steps(document)}${this.#random.below(10) === 0 ? this.#pick(SUFFIXES) : ""}`;
    const value = (): string => JSON.stringify(this.value(2));
    const index = (): string => String(this.#random.below(7) - 3);
    const triples = () => ["mset", path(), value(), ...Array.from({ length: 4 }, () => ["k", path(), value()]).flat()];
    return this.#pick([
      triples,
      triples,
      triples,
      () => ["get", ...Array.from({ length: 12 }, path)],
      () => [this.#pick(["set", "merge", "arrappend", "arrindex"]), path(), value()],
      () => [this.#pick(["del", "clear", "arrlen", "objlen", "objkeys", "resp", "strlen", "toggle"]), path()],
      () =>
        this.#pick([
          ["strappend", path(), '"\\\\é"'],
          ["numincrby", path(), "99"],
          ["arrpop", path(), index()],
        ]),
      () =>
        this.#pick([
          ["arrinsert", path(), index(), value()],
          ["arrtrim", path(), index(), index()],
        ]),
    ])();
  }
}

test.each([1, 2, 5, 16, 128])("paths that exist give the same results with chunks of %i bytes", (chunkBytes) => {
  // The reference never has an index either.
  const [blobs, chunked] = [rowsWithChunksOf(2 ** 30), rowsWithChunksOf(chunkBytes)];
  const commands = new Commands(chunkBytes);
  const both = ([name, ...args]: readonly string[]): string => {
    const run = (rows: Rows): string =>
      shown(rows.run(`json.${name}`, "k", ...args.map((arg) => new TextEncoder().encode(arg))) as Reply);
    const reply = run(blobs);
    expect(run(chunked), `${name} ${args.join(" ")}`).toBe(reply);
    return Buffer.from(reply, "latin1").toString();
  };
  for (let step = 0; step < scaled(300); step += 1) {
    const text = both(["get"]);
    if (step % 10 === 0 || text === "(nil)")
      both(["set", "$", JSON.stringify({ a: commands.value(3), b: commands.value(3) })]);
    else both(commands.next(JSON.parse(text.slice(1, -1))));
    checkChunks(chunked);
  }
});

const listOf = (length: number): string =>
  JSON.stringify({ list: Array.from({ length }, (_, id) => ({ id, text: "x".repeat(80) })), last: 0 });

function workOf(rows: Rows, line: string): number {
  let work = 0;
  rows.charge = (bytes = 0) => (work += bytes) >= 0;
  expect(rows.ask(line)).not.toContain("(error)");
  return work;
}

test.each(["arrappend k $.list 1", "set k $.list[5000].id 1", "arrpop k $.list 0", "numincrby k $.last 1"])(
  "json.%s reads a few chunks and writes one",
  (command) => {
    const rows = new Rows();
    rows.ask(`json.set k $ ${listOf(10_000)}`);
    const [page, putPage] = [vi.spyOn(rows.pages, "page"), vi.spyOn(rows.pages, "putPage")];
    expect(workOf(rows, `json.${command}`)).toBeLessThan(200_000);
    expect(page.mock.calls.length).toBeLessThanOrEqual(4);
    expect(putPage).toHaveBeenCalledTimes(1);
  },
);

test.each([LEVEL_4, LEVEL_5])("many paths share an index and a splice in a document of level %i", (level) => {
  const rows = new Rows();
  const members = Array.from({ length: 4_000 }, (_, id) => `"m${id}":0`);
  const document = `{"wide":{${members.join()}},${listOf(4_000).slice(1)}`;
  const paths = Array.from({ length: 300 }, (_, at) => [`$.list[${at * 13}].id`, `$.wide.m${at * 20}`]).flat();
  rows.level = level;
  rows.ask(`json.set k $ ${document}`);
  rows.level = LEVEL_5;
  const withEdits = vi.spyOn(ChunkedText.prototype, "withEdits");
  expect(workOf(rows, `json.get k ${paths.join(" ")}`)).toBeLessThan(30 * document.length);
  expect(workOf(rows, `json.mset ${paths.map((path) => `k ${path} 7`).join(" ")}`)).toBeLessThan(30 * document.length);
  expect(withEdits).toHaveBeenCalledTimes(1);
  withEdits.mockRestore();
});

test.each([1_000, 12_000])("a write converts a blob of level 4 with %i records, and keeps its TTL", (length) => {
  const rows = new Rows();
  rows.level = LEVEL_4;
  for (const line of [`json.set k $ ${listOf(length + 2)}`, "pexpire k 500", "json.arrpop k .list"]) rows.ask(line);
  expect([...rows.rows.values()].map(({ payload }) => isChunkedBlob(payload))).toEqual([false]);
  rows.level = LEVEL_5;
  rows.ask("json.arrpop k .list");
  expect(checkChunks(rows)).toBeGreaterThan(8);
  expect([rows.ask("json.get k"), rows.ask("pttl k")]).toEqual([`"${listOf(length)}"`, "500"]);
});

test("the number of chunks stays bounded while a document grows and shrinks", () => {
  const rows = rowsWithChunksOf(8);
  rows.ask("json.set k $ []");
  for (let at = 0; at < 600; at += 1) rows.ask(`json.arrinsert k $ ${at >> 1} "${"x".repeat(30)}"`);
  expect(checkChunks(rows)).toBeLessThanOrEqual(CHUNKS_MAX);
  rows.ask("json.set k $[*] 1");
  for (let round = 0; round < 4; round += 1) rows.ask("json.del k $[::2]");
  expect(checkChunks(rows)).toBeLessThan(20);
  rows.ask("json.arrtrim k $ 0 1");
  expect([checkChunks(rows), rows.ask("json.get k")]).toEqual([0, '"[1,1]"']);
});

test("chunks are dumped, restored, copied, renamed, measured and freed", () => {
  const [rows, document] = [new Rows(), listOf(1_000)];
  rows.ask(`json.set k $ ${document}`);
  const count = checkChunks(rows);
  rows.run("restore", "{k}a", "0", rows.ask("dump k").slice(1, -1));
  for (const line of ["copy {k}a {k}b", "rename {k}b {k}c", "json.set {k}a .last 1"]) rows.ask(line);
  expect([checkChunks(rows), rows.ask("json.get {k}c")]).toEqual([3 * count, `"${document}"`]);
  expect(Number(rows.ask("memory usage k")) / document.length).toBeCloseTo(1, 1);
  rows.ask("del k {k}a {k}c");
  expect(checkChunks(rows)).toBe(0);
});
