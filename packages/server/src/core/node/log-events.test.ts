import { expect, test } from "vitest";
import { groupId } from "../base/index.ts";
import { LogEvents } from "./log-events.ts";

const GROUP = groupId(1);

/** Each entry takes one byte of a WAL that ends at index 1,000, and whose usual limit is 100 bytes. */
function flushes(replica: object): boolean {
  let hasFlushed = false;
  new LogEvents({
    log: { bytesFrom: (_: unknown, from: number) => 1_001 - from, room: { usualBytes: 100 } },
    store: { flushToTables: () => (hasFlushed = true) },
    replicas: new Map([[GROUP, { group: GROUP, serves: true, releasable: 10, ...replica }]]),
  } as never).onFlushNeeded([GROUP]);
  return hasFlushed;
}

test("a replica with a backlog is flushed for the WAL only once it has applied a segment's worth", () => {
  expect([34, 35].map((applied) => flushes({ hasBacklog: true, applied }))).toEqual([false, true]);
  expect(flushes({ hasBacklog: false, applied: 11 })).toBe(true);
  expect(flushes({ hasBacklog: false, applied: 11, serves: false })).toBe(false);
});
