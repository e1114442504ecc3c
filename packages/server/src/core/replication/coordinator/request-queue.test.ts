import { expect, test } from "vitest";
import type { Decisions } from "../../execution/state-machine/index.ts";
import type { PendingRequest } from "../replica/index.ts";
import { QueuedRequest, RequestQueue } from "./request-queue.ts";

const RANDOM = 2 ** 40;
/** A `Slot` also packs a database and a flag, which a cancellation lacks. */
const [PLAIN, PACKED] = [7, 7 + 2 ** 14];

test.each([
  ["a write and its cancellation never share a batch", [RANDOM, RANDOM], 1],
  ["writes with other numbers do", [RANDOM, RANDOM + 1], 2],
])("%s", (_name, sequences, count) => {
  const queue = new RequestQueue({} as Decisions);
  for (const [at, sequence] of sequences.entries()) {
    const sessionHeader = { session: 1, sequence, ackedBelow: sequence, isFromClient: true };
    const request = { slot: at === 0 ? PACKED : PLAIN, sessionHeader };
    queue.add(new QueuedRequest({ request, args: [], arrivedMs: 0 } as unknown as PendingRequest, at));
  }
  expect(queue.select(10, 0)).toHaveLength(count);
});
