import { RespError } from "@sherd/client";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Retrier } from "./retrier.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const never = (): Promise<never> => new Promise(() => undefined);
const retrierOf = (timeoutMs: number): Retrier => new Retrier("store", { timeoutMs, notify: () => undefined });

/** Returns a function that tells how the request has ended so far. */
function outcomeOf(request: Promise<unknown>): () => string {
  let outcome = "pending";
  request.then(
    () => (outcome = "succeeded"),
    (error: Error) => (outcome = error.message),
  );
  return () => outcome;
}

test("the timeout ends a request that gets no reply", async () => {
  const outcome = outcomeOf(retrierOf(5_000).run(never));
  await vi.advanceTimersByTimeAsync(4_900);
  expect(outcome()).toBe("pending");
  await vi.advanceTimersByTimeAsync(100);
  expect(outcome()).toContain("store was unavailable for 5 s: it does not reply.");
});

test("the timeout ends a retry that is in flight", async () => {
  const send = vi.fn<() => Promise<RespError>>(never).mockResolvedValueOnce(new RespError("CLUSTERDOWN no leader"));
  const outcome = outcomeOf(retrierOf(1_000).run(send));
  await vi.waitFor(() => expect(send).toHaveBeenCalledTimes(2), { interval: 20 });
  await vi.advanceTimersByTimeAsync(1_000);
  expect(outcome()).toContain("store was unavailable for 1 s: CLUSTERDOWN no leader.");
});

test("a request may wait longer than the timeout while the store replies to others", async () => {
  const retrier = retrierOf(3_000);
  const outcome = outcomeOf(retrier.run(never));
  for (let second = 0; second < 10; second += 1) {
    await vi.advanceTimersByTimeAsync(1_000);
    await retrier.run(async () => "OK");
  }
  expect(outcome()).toBe("pending");
});
