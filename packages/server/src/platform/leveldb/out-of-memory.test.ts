import { expect, test } from "vitest";
import { Database } from "./database.ts";
import { levelModule } from "./module.ts";
import { DATABASE_DEFAULTS } from "./open.ts";
import { OutOfMemoryError } from "./out-of-memory.ts";
import { MemoryFiles } from "./testing/memory-files.ts";
import { PATH, Rows } from "./testing/rows.ts";

/** The module allocates a batch before it looks at the pieces. */
const writeHugeBatch = (database: Database): void => database.write([{ address: 0, length: 2 ** 31 - 4096 }], 1);

test("an allocation that is too large throws, and earlier writes survive", () => {
  const files = new MemoryFiles();
  const rows = new Rows(files);
  rows.write({ a: "1" });
  expect(() => writeHugeBatch(rows.database)).toThrow(OutOfMemoryError);
  expect(new Rows(files).get("a").values).toEqual([Uint8Array.of(0x31)]);
});

class ServingFiles extends MemoryFiles {
  override sync(_file: number, _created: boolean, serve?: () => void): void {
    serve?.();
  }
}

test("a failed allocation during a sync is not taken for an error of the disk", () => {
  const serve = (): void => writeHugeBatch(database);
  const database: Database = new Database(levelModule(), new ServingFiles(), () => undefined, serve);
  expect(() => database.open({ ...DATABASE_DEFAULTS, path: PATH })).toThrow(OutOfMemoryError);
});
