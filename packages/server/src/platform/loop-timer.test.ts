import { expect, test, vi } from "vitest";
import { LoopTimer } from "./loop-timer.ts";

test("the timer fires once for its latest deadline, and never after it was stopped", () => {
  vi.useFakeTimers();
  try {
    const run = vi.fn();
    const timer = new LoopTimer(run);
    timer.set(50);
    timer.set(250);
    vi.advanceTimersByTime(249);
    expect(run).not.toHaveBeenCalled();
    vi.advanceTimersByTime(1_000);
    expect(run).toHaveBeenCalledOnce();
    timer.set(50);
    timer.stop();
    timer.set(50);
    vi.advanceTimersByTime(1_000);
    expect(run).toHaveBeenCalledOnce();
  } finally {
    vi.useRealTimers();
  }
});
