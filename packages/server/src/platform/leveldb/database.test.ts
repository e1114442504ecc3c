import { expect, test } from "vitest";
import { MemoryFiles } from "./testing/memory-files.ts";
import { PATH, Rows } from "./testing/rows.ts";

/** As on a disk, where another thread removes files while the database goes on. */
class SlowFiles extends MemoryFiles {
  readonly #removed: Set<string> = new Set();

  override remove(path: string): void {
    this.#removed.add(path);
  }

  removeAll(): void {
    for (const path of this.#removed) super.remove(path);
    this.#removed.clear();
  }
}

/** Renames, and then cannot open the directory to make that durable. */
class UnsureFiles extends MemoryFiles {
  refuses = false;

  override rename(from: string, to: string): void {
    super.rename(from, to);
    if (this.refuses) throw Object.assign(new Error("EMFILE, open"), { code: "EMFILE" });
  }
}

test("tables that a dead node left half written are removed, and no new ones in their place", () => {
  const files = new SlowFiles();
  const first = new Rows(files);
  first.write({ a: "1" });
  first.writeTablesAndCompact();
  first.database.close();
  files.removeAll();
  for (let number = 1; number < 30; number += 1) {
    const path = `${PATH}/${`${number}`.padStart(6, "0")}.ldb`;
    if (!files.contents.has(path)) files.contents.set(path, Buffer.from("half a table"));
  }
  const next = new Rows(files);
  next.write({ a: "2" });
  next.writeTablesAndCompact();
  files.removeAll();
  next.database.close();
  expect(files.list(PATH).filter((name) => name.endsWith(".ldb"))).toHaveLength(2);
  const last = new Rows(files);
  expect(last.get("a")).toEqual({ values: [Uint8Array.of(0x32)], corruption: undefined });
});

test("it opens again after the system refused to make the new manifest's name durable", () => {
  const files = new UnsureFiles();
  const first = new Rows(files);
  first.write({ a: "1" });
  first.database.close();
  files.refuses = true;
  expect(() => new Rows(files)).toThrow("EMFILE");
  files.refuses = false;
  expect(new Rows(files).get("a").values).toEqual([Uint8Array.of(0x31)]);
});

test("a response is cut off well before it exceeds the module's memory", { timeout: 60_000 }, () => {
  const rows = new Rows(new MemoryFiles());
  const large = new Uint8Array(8 << 20);
  for (let at = 0; at < large.length; at += 4096) large[at] = at >>> 12;
  rows.write({ large, small: "1" });
  const keys = ["none", "small", ...Array.from({ length: 40 }, () => "large"), "small"];
  const { values, corruption } = rows.get(...keys);
  expect(corruption).toBeUndefined();
  expect(values.map((value) => value?.length)).toEqual([undefined, 1, 8 << 20, 8 << 20]);
  expect(values.slice(2).every((value) => Buffer.compare(value as Uint8Array, large) === 0)).toBe(true);
});
