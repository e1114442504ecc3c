import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { startProgress } from "../../terminal/progress.ts";
import { covering, EVERY_SLOT, mustCover, NO_EXTRAS } from "../data/index.ts";
import { writeSource } from "./export.ts";

const check =
  (...ranges: [number, number][]) =>
  (): void =>
    mustCover(
      covering(
        3,
        ranges.map(([from, to]) => ({ from, to })),
      ),
      [3],
    );

test("every missing slot is found, even if other ranges overlap", () => {
  expect(check([10, 16_383], [0, 9], [2, 3])).not.toThrow();
  expect(check([1, 16_383])).toThrow("slots 0-0 of database 3");
  expect(check([0, 9], [9, 9], [11, 16_383])).toThrow("slots 10-10 ");
  expect(check([0, 16_382])).toThrow("slots 16383-16383 ");
});

test("a source that skips a database leaves no export", async () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-coverage-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const read = async () => covering(0, [EVERY_SLOT]);
  const source = { total: undefined, isSnapshot: true, extras: NO_EXTRAS, note: "", read, close: async () => {} };
  const monitor = { notify() {}, warn() {}, startProgress };
  await expect(writeSource(source, join(directory, "file"), {}, monitor)).rejects.toThrow(
    "slots 0-16383 of database 1",
  );
  expect(readdirSync(directory)).toEqual([]);
});
