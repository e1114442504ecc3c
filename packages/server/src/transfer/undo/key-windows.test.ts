import { expect, test } from "vitest";
import { KeySet } from "../driver/key-set.ts";
import { KeyWindows } from "./key-windows.ts";
import type { PastState } from "./past-state.ts";

const nameOf = (key: string) => ({ database: 0, key: Buffer.from(key) });

function listOf(...lines: (readonly [key: string, afterMs: number, lastMs: number])[]): KeySet {
  const keys = new KeySet();
  for (const [key, afterMs, lastMs] of lines) keys.add({ ...nameOf(key), times: { afterMs, lastMs } });
  return keys;
}

/** Replays the writes, and returns their periods. A state is the time at which it was pinned. */
async function replay(windows: KeyWindows, writes: readonly (readonly [timeMs: number, key: string])[]) {
  const periods: string[] = [];
  let nowMs = windows.fromMs;
  const advanceTo = async (timeMs: number): Promise<void> => {
    for (const [atMs, key] of writes.filter(([one]) => one > nowMs && one <= timeMs))
      periods.push(windows.periodOf(key === "flush" ? key : nameOf(key), atMs));
    nowMs = timeMs;
  };
  const pin = async () => nowMs as unknown as PastState;
  await windows.open(await pin(), advanceTo, pin);
  await advanceTo(windows.toMs);
  return periods;
}

const LINES = [
  ["a", 90, 91],
  ["b", 30, 31],
  ["a", 10, 12],
  ["c", 40, 41],
  ["d", 50, 51],
  ["e", 20, 21],
  ["f", 70, 71],
] as const;
const WRITES = [
  [11, "a", "inside"],
  [11, "a", "inside"],
  [12, "a", "after"],
  [22, "e", "after"],
  [25, "c", "before"],
  [35, "d", "before"],
  [40, "c", "before"],
  [41, "c", "inside"],
  [60, "flush", "after"],
] as const;
const writes = WRITES.map(([timeMs, key]) => [timeMs, key] as const);

test("each key has the window of its earliest line, and a new state only if an earlier write needs one", async () => {
  const windows = new KeyWindows(listOf(...LINES));
  expect([windows.fromMs, windows.toMs]).toEqual([10, 71]);
  expect(await replay(windows, writes)).toEqual(WRITES.map(([, , period]) => period));
  expect(Array.from("abcdef").map((key) => windows.stateBefore(nameOf(key)))).toEqual([10, 10, 40, 40, 10, 70]);
});

test("a list with too many states, or with a line without times, is refused", async () => {
  await expect(replay(new KeyWindows(listOf(...LINES), 2), writes)).rejects.toThrow("more than 2 moments");
  const keys = listOf(...LINES);
  keys.add(nameOf("plain"));
  expect(() => new KeyWindows(keys)).toThrow('lacks "database", "after" or "time"');
});
