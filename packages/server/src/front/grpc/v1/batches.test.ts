import { expect, test, vi } from "vitest";
import type { AnyCall, Calls } from "../calls.ts";
import { INFLIGHT_BYTES_MAX } from "../limits.ts";
import { Batches } from "./batches.ts";

test("a batch with a large value runs beside small batches", () => {
  const run = vi.fn(() => ({ abandon: () => true }));
  const batches = new Batches({ timeoutOf: () => 1_000, run } as unknown as Calls);
  const receiver = { done: vi.fn(), failed: vi.fn() };
  for (const bytes of [1, INFLIGHT_BYTES_MAX + 1, 1]) {
    const put = { key: new Uint8Array(1), value: new Uint8Array(bytes), ttl_ms: "0", only_if: 0, once: null };
    batches.run({} as AnyCall, { operations: [{ kind: "put", put }] }, receiver);
  }
  expect(receiver.failed).not.toHaveBeenCalled();
  expect(run).toHaveBeenCalledTimes(3);
});
