import { expect, test } from "vitest";
import { finish, finishAll, newSharedState, Results } from "./wake.ts";

test("a caller that waits for a thread is woken when the thread exits", () => {
  const shared = newSharedState();
  const results = new Results(shared);
  const never = (): never => expect.unreachable("there is nothing to wait for");
  expect(results.await((result) => finish(shared, result, -28), never)).toBe(-28);
  expect(() => results.await(() => finishAll(shared), never)).toThrow("has ended");
});
