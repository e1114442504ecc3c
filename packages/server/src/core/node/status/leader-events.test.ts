import { expect, test } from "vitest";
import { clusterId, groupId, TICK_MS, term } from "../../base/index.ts";
import { emptyMap } from "../../replication/cluster/index.ts";
import { GROUP_EVENT_INTERVAL_MS } from "./group-events.ts";
import { LeaderEvents } from "./leader-events.ts";

test("constant elections in hundreds of shards give one event per interval, and a steady leader gives none", () => {
  const replicas = new Map(
    Array.from({ length: 500 }, (_, at) => [groupId(at + 1), { leads: at < 300, term: term(1) }]),
  );
  const texts: string[] = [];
  const map = { current: emptyMap(clusterId("f".repeat(40))) };
  const events = new LeaderEvents({ name: "a", replicas, map, env: { log: (_, text) => void texts.push(text) } });
  for (let nowMs = 0; nowMs < 6 * GROUP_EVENT_INTERVAL_MS; nowMs += TICK_MS) {
    for (const [group, replica] of replicas) {
      if (nowMs < 2 * GROUP_EVENT_INTERVAL_MS) replica.term = term(replica.term + 1);
      events.onLeaderChange(group);
    }
    events.tick(nowMs);
  }
  expect(texts).toEqual(Array(3).fill("a has become the leader of shards 1, 2, 3, 4, 5, 6, 7, 8 and 292 more"));
});
