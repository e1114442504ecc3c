import { expect, test } from "vitest";
import { Backpressure } from "./backpressure.ts";

const CEILING = 1_000;

/** A node whose peers accept writes. */
class TestNode {
  readonly state = new Backpressure(CEILING);
  #nowMs = 0;

  /** Each size lasts for a second. */
  see(sizes: readonly number[], isComplete = true): Backpressure {
    for (const bytes of sizes) {
      const sums = { bytes, recentBytes: bytes, certainBytes: bytes };
      this.#nowMs += 1_000;
      this.state.tick(bytes, this.#nowMs);
      this.state.update({ ...sums, isComplete, mayHaveEvictableKeys: true, hasAcceptingLeader: true });
    }
    return this.state;
  }
}

const falling = (from: number, length: number): number[] => Array.from({ length }, (_, at) => from - at);
const steady = (bytes: number, length: number): number[] => Array.from({ length }, () => bytes);

test("a node that starts while the data shrinks to a lowered ceiling lets small writes continue", () => {
  const node = new TestNode();
  node.see([0, 3_000], false);
  expect(node.see(falling(9_000, 13))).toMatchObject({ isSlowed: true, isPaused: false, isFull: false });
  expect(node.see([9_000]).isPaused).toBe(true);
  expect(node.see(falling(9_500, 60)).isPaused).toBe(true);
});

test("a node that has seen the data fit pauses writers until it fits again", () => {
  const node = new TestNode();
  node.see([0], false);
  expect(node.see([900, ...falling(9_000, 60)])).toMatchObject({ isPaused: true, isFull: false });
});

test("if eviction stalls, writers do not wait forever for a leader whose limit is higher", () => {
  const node = new TestNode();
  expect(node.see([5_000, ...steady(5_051, 20)])).toMatchObject({ isPaused: true, isFull: true });
  expect(node.see(steady(5_051, 10))).toMatchObject({ isSlowed: true, isPaused: false, isFull: true });
  expect(node.see([900, 900, 1_200])).toMatchObject({ isPaused: true, isFull: false });
});
