import { expect, test } from "vitest";
import { growCapacity } from "./grow-capacity.ts";

function movesUntil(isPage: boolean, bytes: number, step: number): number {
  let moves = 0;
  for (let length = step, room = length; length + step <= bytes; length += step) {
    if (length + step <= room) continue;
    room = growCapacity(isPage, length, length + step);
    moves += 1;
  }
  return moves;
}

test("a page that is appended to rarely moves before it is full", () => {
  expect(movesUntil(true, 4_000, 100)).toBe(4);
  expect(movesUntil(false, 4_000, 100)).toBeGreaterThan(10);
});

test("the capacity always fits the payload, and does not exceed the size at which a page splits", () => {
  for (let length = 2; length < 6_000; length += 1) {
    expect(growCapacity(true, 1, length)).toBeGreaterThanOrEqual(length);
    expect(growCapacity(true, 1, length)).toBeLessThanOrEqual(length <= 1_024 ? 1_024 : Math.max(4_096, length * 1.25));
  }
});
