import { expect, test } from "vitest";
import { groupId, index } from "../../base/index.ts";
import { BacklogLimit } from "./backlog-limit.ts";

const [APPEND, HEARTBEAT] = [Uint8Array.of(8, 3), Uint8Array.of(8, 8)];
const FOLLOWER = { group: groupId(1), applied: index(7), hasBacklog: true, serves: true };

const limitWith = (bytes: number): BacklogLimit =>
  new BacklogLimit({
    log: {
      bytesFrom: (_: unknown, from: number) => (from === 8 ? bytes : 0),
      room: { usualBytes: 100, backlogBytesMax: 1_000 },
    },
  } as never);

test("a backlog may fill the WAL's room", () => {
  expect(limitWith(1_000).admits(FOLLOWER, APPEND)).toBe(true);
  expect(limitWith(1_001).admits(FOLLOWER, APPEND)).toBe(false);
  expect(limitWith(1_001).admits(FOLLOWER, HEARTBEAT)).toBe(true);
});

test("a replica whose entries fit into its memory takes appends, however much the other groups have written", () => {
  expect(limitWith(5_000).admits({ ...FOLLOWER, hasBacklog: false }, APPEND)).toBe(true);
});
