import { expect, test } from "vitest";
import type { MasterState } from "./masters.ts";
import { WriteWatch } from "./write-watch.ts";

const state = (offset: number, removed: number, isReplica = false): MasterState => ({
  offset,
  removed,
  isReplica,
  backlogBytes: 0,
  inherited: { replicationId: "", offset: 0 },
});

/** The first command precedes the interval, and the last one follows it. */
function hasClientWrites(lines: readonly string[], removed: number, isReplica = false): boolean {
  const watch = new WriteWatch();
  for (const [at, line] of ["DEL early", ...lines, "DEL late"].entries())
    watch.note(
      line.split(" ").map((word) => Buffer.from(word)),
      at + 1,
    );
  return watch.hasClientWrites(state(1, 100, isReplica), state(lines.length + 1, 100 + removed, isReplica));
}

test("deletions are writes of clients if fewer keys and fields have expired", () => {
  const lines = ["DEL a", "UNLINK b", "HDEL h f g", "DEL h"];
  expect([hasClientWrites(lines, 4), hasClientWrites(lines, 3)]).toEqual([false, true]);
  expect(hasClientWrites(lines, 0, true)).toBe(false);
  expect(hasClientWrites(["FUNCTION FLUSH"], 9)).toBe(true);
});
