import { expect, test } from "vitest";
import type { Store } from "../data/index.ts";
import type { Counters } from "./checkpoint.ts";
import { countersOf, describeForeignChange } from "./target-checks.ts";
import { mustSuit } from "./target-setup.ts";

const LINES = ["maxmemory:0", "run_id:a", "rdb_changes_since_last_save:3", "# Keyspace"];
const infoOf = (lines: readonly string[]): Buffer => Buffer.from(`${lines.join("\r\n")}\r\n`);
const redisWith = (lines: readonly string[]): Store =>
  ({ name: "db", topology: { kind: "single" }, call: async () => infoOf(lines) }) as unknown as Store;

test.each(LINES)("a Redis whose INFO lacks %s cannot be a standby", async (line) => {
  await mustSuit(redisWith(LINES), true);
  await expect(mustSuit(redisWith(LINES.filter((other) => other !== line)), true)).rejects.toThrow("INFO");
});

test("statistics that have disappeared do not count as unchanged", () => {
  const expected = countersOf(infoOf(LINES)) as Counters;
  expect(describeForeignChange(expected, countersOf(infoOf(LINES)))).toBeUndefined();
  expect(describeForeignChange(expected, countersOf(infoOf([])))).toContain("lacks the statistics");
});
