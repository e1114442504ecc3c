import { expect, test } from "vitest";
import { TransferLocks } from "./transfer-locks.ts";

const holderOf = (chunks: number) => ({ closeKeptSnapshot: () => {}, resumableChunks: () => chunks });

test.each(["send", "receive"] as const)(
  "an interrupted transfer may %s first, but blocks no other for long",
  (direction) => {
    let nowMs = 0;
    const [interrupted, other] = [holderOf(5_000), holderOf(0)];
    const locks = new TransferLocks(
      { monotonicMs: () => nowMs },
      { all: () => [interrupted, other], isExempt: () => false },
    );
    for (; nowMs < 10_000; nowMs += 1_000) {
      expect([locks.claim(direction, other), locks.claim(direction, interrupted)]).toEqual([false, true]);
      locks.release(direction, interrupted);
    }
    expect(locks.claim(direction, other)).toBe(true);
    locks.release(direction, other);
    nowMs += 60_000;
    expect(locks.claim(direction, other)).toBe(false);
  },
);
