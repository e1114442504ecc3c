import { expect, test } from "vitest";
import { firstLevelOf, groupId, index } from "../../base/index.ts";
import { BacklogLimit } from "./backlog-limit.ts";

const [APPEND, HEARTBEAT] = [Uint8Array.of(8, 3), Uint8Array.of(8, 8)];
const LONG = firstLevelOf("keepsLongBacklogs");
const FOLLOWER = { group: groupId(1), applied: index(7), hasBacklog: true, serves: true };

const limitWith = (directoryLevel: number, bytes: number, backlogBytesMax = 1_000): BacklogLimit =>
  new BacklogLimit({
    log: {
      bytesFrom: (_: unknown, from: number) => (from === 8 ? bytes : 0),
      room: { usualBytes: 100, backlogBytesMax },
    },
    upgrade: { levels: { directoryLevel } },
  } as never);

test.each([
  ["the WAL's room", LONG, 1_000, 1_000],
  ["the WAL's usual limit while the last release may still open the directory", LONG - 1, 1_000, 100],
  ["a smaller room then too", LONG - 1, 50, 50],
])("a backlog may fill %s", (_, level, room, bytesMax) => {
  expect(limitWith(level, bytesMax, room).admits(FOLLOWER, APPEND)).toBe(true);
  expect(limitWith(level, bytesMax + 1, room).admits(FOLLOWER, APPEND)).toBe(false);
  expect(limitWith(level, bytesMax + 1, room).admits(FOLLOWER, HEARTBEAT)).toBe(true);
});

test("a replica whose entries fit into its memory takes appends, however much the other groups have written", () => {
  expect(limitWith(LONG, 5_000).admits({ ...FOLLOWER, hasBacklog: false }, APPEND)).toBe(true);
});
