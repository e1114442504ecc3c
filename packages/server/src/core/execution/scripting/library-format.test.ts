import { expect, test } from "vitest";
import { ByteReader, ByteWriter, latin1Bytes } from "../../base/index.ts";
import { Libraries, StoredIndex } from "../commands/index.ts";
import { applyLibraryUpdate, libraryUpdateTo, readLibraryUpdate, writeLibraryUpdate } from "./library-format.ts";

const catalogOf = (...definitions: string[]): Libraries =>
  Libraries.NONE.withIndexes(definitions.map((line) => new StoredIndex(line.split(" ").map(latin1Bytes))));

function encoded(libraries: Libraries, base?: Libraries): Uint8Array {
  const out = new ByteWriter();
  writeLibraryUpdate(out, libraryUpdateTo({ version: 2, libraries }, base));
  return out.copy();
}

const applied = (base: Libraries, bytes: Uint8Array): Libraries =>
  applyLibraryUpdate(base, readLibraryUpdate(new ByteReader(bytes))).libraries;

test("an update has the bytes of level 3 unless it has indexes, and leaves out those that the receiver has", () => {
  const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
  expect(hex(encoded(Libraries.NONE, catalogOf("a x")))).toBe("02000000000000000000000000000000");
  expect(hex(encoded(catalogOf("a x", "b y"), catalogOf("a x")))).toBe(
    [
      "0200000000000000",
      "00000080",
      "00000000",
      "010000000100000061",
      "010000000200000001000000620100000079",
      "00000000",
    ].join(""),
  );
});

test("a receiver keeps the objects of unchanged definitions, even if the update repeats them", () => {
  const base = catalogOf("a x", "b y");
  expect(applied(base, encoded(catalogOf("a x", "b y"))).indexes).toBe(base.indexes);
  const changed = applied(base, encoded(catalogOf("a x", "b z")));
  expect(changed.indexes[0]).toBe(base.indexes[0]);
  expect(changed.equals(catalogOf("a x", "b z"))).toBe(true);
  expect(applied(base, encoded(Libraries.NONE)).indexes).toEqual([]);
});
