import { expect, test } from "vitest";
import { groupId, LEVEL_NEWEST, META_GROUP, type NodeId, replicaId, utf8 } from "../../base/index.ts";
import { NO_BATCH } from "../../execution/state-machine/index.ts";
import { type ClusterMap, editMap, type MapEdit } from "../../replication/cluster/index.ts";
import {
  decodeMessage,
  encodeStopReports,
  type ReportedStop,
  type StopReport,
} from "../../replication/messages/index.ts";
import { type DeciderDependencies, SkipDecider } from "./skip-decider.ts";
import { planSkip } from "./skip-plan.ts";
import type { ReachableMember } from "./stop-reports.ts";

const ORDER = { group: groupId(1), lsn: 10 * 8192 };
const VOTERS = [1, 2, 3].map(replicaId);
const MAP = {
  version: 7,
  coordinator: 2,
  nodes: new Map(VOTERS.map((id) => [`${id}`, { name: `node-${id}` }])),
  shards: [{ group: 1, replicas: VOTERS.map((replica) => ({ replica, node: `${replica}` })) }],
} as unknown as ClusterMap;

function member(id: number, stop?: Partial<ReportedStop>, changes?: Partial<StopReport>): ReachableMember {
  const replica = replicaId(id);
  const state = { group: ORDER.group, replica, hasRows: true, leads: false, releasable: 9, lastIndex: 12, ...changes };
  const stopped = stop && { lsn: ORDER.lsn, command: "SET", voters: [VOTERS], lastBatch: NO_BATCH, ...stop };
  return { replica, node: `${id}` as NodeId, report: { ...state, stop: stopped } };
}

const QUORUM = [member(1, {}), member(2, {})];
const FENCED = { fencedFor: MAP.version };

test.each([
  ["only 1 of the shard's 3 voters", [member(1, {})]],
  ["only 1 of the shard's 3 voters", [member(1, { voters: [VOTERS, [2, 3, 4].map(replicaId)] }), member(2, {})]],
  ["node-3 has not stopped", [...QUORUM, member(3)]],
  ["node-3 has not stopped", [...QUORUM, member(3, { lsn: ORDER.lsn + 1 })]],
  ["node-3 has not stopped", [...QUORUM, { ...member(3), report: undefined }]],
  ["members have changed", [...QUORUM, member(3, { obstacle: "members have changed" })]],
  ["no reachable replica", [member(1, { lsn: 5 })]],
])("a skip is refused: %s", (reason, members) => {
  expect(planSkip(MAP, ORDER, members)).toContain(reason);
});

function outcomeWith(members: readonly ReachableMember[], waitMs = 0): unknown {
  const map = { current: editMap(MAP, planSkip(MAP, ORDER, QUORUM) as MapEdit, 8, LEVEL_NEWEST) };
  let nowMs = 0;
  const decider = new SkipDecider({
    env: { monotonicMs: () => nowMs },
    map,
    replicas: new Map([[META_GROUP, { leads: true }]]),
    stopReports: { reachableMembersOf: () => members },
    coordinator: { settledCommitOf: () => NO_BATCH },
    mapChanges: { proposeEdit: (edit: MapEdit) => Object.assign(map, { current: editMap(map.current, edit, 9, 4) }) },
  } as unknown as DeciderDependencies);
  decider.tick();
  nowMs += waitMs;
  decider.tick();
  return map.current.skips?.[0];
}

test("a skip is decided only when every kept replica is cut off with an unchanged log", () => {
  const [first, second] = [member(1, FENCED), member(2, FENCED)];
  expect(outcomeWith([first, second])).toMatchObject({ state: "decided", fenced: [3] });
  expect(outcomeWith([first, member(2, {})])).toMatchObject({ state: "fencing" });
  expect(outcomeWith([first, member(2, {})], 16_000)).toMatchObject({ state: "refused", fenced: [] });
  expect(outcomeWith([first, member(2, FENCED, { lastIndex: 13 })])).toMatchObject({ state: "refused" });
  expect(outcomeWith([first, second, member(3)])).toMatchObject({ state: "refused" });
});

test("reports keep their format, and malformed ones are rejected", () => {
  const reports = [member(1, FENCED).report!];
  expect(utf8(encodeStopReports(reports))).toBe(
    'F[{"group":1,"replica":1,"hasRows":true,"leads":false,"releasable":9,"lastIndex":12,"stop":{"lsn":81920,"command":"SET","voters":[[1,2,3]],"lastBatch":{"term":0,"counter":0},"fencedFor":7}}]',
  );
  expect(decodeMessage(encodeStopReports(reports))).toMatchObject({ reports });
  expect(() => decodeMessage(encodeStopReports([member(1, { lsn: -1 }).report!]))).toThrow("invalid reports");
});
