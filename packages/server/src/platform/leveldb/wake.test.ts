import { expect, onTestFinished, test, vi } from "vitest";
import { finish, finishAll, newSharedState, Results } from "./wake.ts";

test("a caller that waits for a thread is woken when the thread exits", () => {
  const shared = newSharedState();
  const results = new Results(shared);
  const never = (): never => expect.unreachable("there is nothing to wait for");
  expect(results.await((result) => finish(shared, result, -28), never)).toBe(-28);
  expect(() => results.await(() => finishAll(shared), never)).toThrow("has ended");
});

test.for([1, 2, 3, 4])("a worker that reports and exits after the waiter's load %i has not failed", (loads) => {
  const shared = newSharedState();
  let left = loads;
  const work = (resultIndex: number): void => {
    const spy = vi.spyOn(Atomics, "load").mockImplementation(((array: Int32Array, index: number) => {
      const value = array[index];
      left -= 1;
      if (left === 0) {
        finish(shared, resultIndex, 0);
        finishAll(shared);
      }
      return value;
    }) as never);
    onTestFinished(() => spy.mockRestore());
  };
  expect(new Results(shared).await(work, () => {})).toBe(0);
});
