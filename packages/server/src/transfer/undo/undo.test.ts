import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { groupId } from "../../core/base/index.ts";
import type { Span } from "../archive/index.ts";
import { KeyMarks } from "./key-marks.ts";
import { NameSpool } from "./name-spool.ts";
import { describeStragglers, markersOf } from "./window.ts";

const names = Array.from({ length: 5_000 }, (_, at) => ({
  database: at % 16,
  key: Buffer.from(`${at >> 4}`.padEnd(200, "\0")),
}));

test("marks belong to one key of one database, survive growth, and have a limit", () => {
  const marks = new KeyMarks();
  for (const [at, name] of names.entries()) expect(marks.update(name, () => at % 7)).toBe(0);
  expect(names.map((name) => marks.get(name))).toEqual(names.map((_, at) => at % 7));
  const small = new KeyMarks(2_048);
  expect(() => names.map((name) => small.update(name, () => 1))).toThrow("More than 1,536 of the selected keys");
});

test("a spool returns the names from its file and from memory", async () => {
  const directory = mkdtempSync(join(tmpdir(), "sherd-test-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const spool = new NameSpool(join(directory, "names"));
  for (const name of names) {
    spool.add(name);
    await spool.spill();
  }
  const found = [];
  for await (const part of spool.parts(100)) found.push(...part.map((one) => ({ ...one, key: Buffer.from(one.key) })));
  expect(found).toEqual(names);
});

test("a flush of one shard stands for the nearest equal flush of each other shard", () => {
  const rows = [
    ["first", 1, 1_000, 0],
    ["second", 2, 1_001, 0],
    ["other database", 3, 1_001, 1],
    ["coordinated", 9, 1_002, 0],
    ["again", 1, 1_500, 0],
    ["late", 4, 7_000, 0],
  ] as const;
  const markers = rows.map(([id, group, timeMs, database]) => ({
    id,
    group: groupId(group),
    timeMs,
    lsn: 0,
    command: "FLUSHDB",
    databases: [database],
  })) as Span["markers"];
  const idsOf = (id: string) => markersOf({ markers }, id, { coordinator: groupId(9) }).map((marker) => marker.id);
  expect(idsOf("second")).toEqual(["first", "second"]);
  expect(idsOf("coordinated")).toEqual(["coordinated"]);
  const map = { coordinator: groupId(9) };
  const warningOf = (id: string) => describeStragglers({ markers }, markersOf({ markers }, id, map), map);
  expect(warningOf("second").match(/--undo \w+/g)).toEqual(["--undo late"]);
  expect(warningOf("coordinated")).toBe("");
});
