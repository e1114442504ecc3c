import { expect, test } from "vitest";
import {
  bootCounter,
  clusterId,
  groupId,
  index,
  LSNS_PER_ENTRY,
  nodeId,
  replicaId,
  term,
  utf8,
  utf8Bytes,
} from "../../base/index.ts";
import {
  type ClusterMap,
  decodeMap,
  emptyMap,
  encodeMap,
  isFenced,
  isSkipped,
  membersOf,
  type NodeInfo,
} from "../cluster/index.ts";
import { planRecovery, type RecoveryPlan } from "./plan.ts";
import { recoverCluster } from "./procedure.ts";
import { encodeSurvey, type NodeSurvey, QUORUM_NOT_LOST, type ReplicaSurvey } from "./survey.ts";

const NEW_ID = clusterId("f".repeat(40));
const SHARD = groupId(1);
const addresses = { host: "h", peerPort: 1, respPort: 2, clusterPort: 3, grpcPort: 4, httpPort: 5 };
const NODES: NodeInfo[] = ["a", "b", "c", "d", "e"].map((name) => ({
  id: nodeId(name.repeat(40)),
  name,
  addresses,
  bootCounter: bootCounter(1),
  directory: undefined,
}));

/** Every node has a replica of both groups. Those of group G have the ids 10 G + 1 to 10 G + 5. */
const replicasOf = (group: number) =>
  NODES.map(({ id }, at) => ({ node: id, replica: replicaId(10 * group + at + 1) }));
const MAP: ClusterMap = {
  ...emptyMap(clusterId("1".repeat(40))),
  version: 20,
  nodes: new Map(NODES.map((node) => [node.id, node])),
  metaReplicas: replicasOf(0),
  shards: [{ group: SHARD, slots: [{ from: 0, to: 16_383 }], epoch: 1, replicas: replicasOf(1) }],
};

const at = (inTerm: number, entry: number) => ({ last: { term: term(inTerm), index: index(entry) } });

function survey(node: number, shard: Partial<ReplicaSurvey> = {}, rest: Partial<NodeSurvey> = {}): NodeSurvey {
  const replica = (group: number): ReplicaSurvey => ({
    group: groupId(group),
    replica: replicaId(10 * group + node + 1),
    term: 9,
    ...at(5, 20),
    commit: 20,
    confState: {
      voters: replicasOf(group).map((one) => one.replica),
      learners: [],
      votersOutgoing: [],
      learnersNext: [],
      autoLeave: false,
    },
    hasPendingChange: false,
    hasRows: true,
    canVote: true,
    keys: 0,
    logTimeMs: 0,
  });
  const replicas = [replica(0), { ...replica(1), ...shard }];
  return { self: NODES[node] as NodeInfo, state: "halted", connected: [], map: MAP, replicas, ...rest };
}

const plan = (...surveys: NodeSurvey[]): RecoveryPlan =>
  planRecovery(
    surveys,
    NODES.slice(surveys.length).map(({ name }) => name),
    NEW_ID,
  ) as RecoveryPlan;
const shardPlanText = ({ groups }: RecoveryPlan): string => `${groups[1]?.kind} ${groups[1]?.survivor?.replica}`;

test("the survivor with the highest last term goes on alone, and the other one is removed", () => {
  const made = plan(survey(0, at(5, 90)), survey(1, at(6, 30)));
  expect(shardPlanText(made)).toBe("forced 12");
  const map = decodeMap(encodeMap(made.map), "the test");
  expect(membersOf(map, SHARD)).toEqual([{ node: NODES[1]?.id, replica: 12 }]);
  expect(map.membership?.removed).toEqual(expect.arrayContaining([1, 2, 11]));
  expect(map.membership?.former).toEqual(NODES.slice(2).map(({ id }) => id));
  expect(map).toMatchObject({
    clusterId: NEW_ID,
    coordinator: 2,
    recovery: { number: 1, forced: [12], isRunning: true },
  });
  expect(map.recovery?.term).toBeGreaterThan(1_000_000);
});

test("a corrupt replica is never chosen, and a group without rows starts empty", () => {
  const corrupt = { ...at(6, 99), hasRows: false };
  expect(shardPlanText(plan(survey(0, corrupt), survey(1)))).toBe("forced 12");
  expect(shardPlanText(plan(survey(0, corrupt)))).toBe("empty undefined");
});

const SKIPPED_LSN = 15 * LSNS_PER_ENTRY + 1;
/** The first node's replica was absent when the command was skipped. */
const AFTER_SKIP: Partial<NodeSurvey> = {
  map: {
    ...MAP,
    skips: [{ id: 18, group: SHARD, lsn: SKIPPED_LSN, state: "decided", kept: [], fenced: [replicaId(11)] }],
  },
};

test("a fenced replica does not count towards a quorum", () => {
  expect(shardPlanText(plan(survey(0, { hasRows: false }, AFTER_SKIP), survey(1), survey(2)))).toBe("forced 12");
});

test("a fenced replica is chosen only if no other has rows", () => {
  expect(shardPlanText(plan(survey(0, at(5, 90), AFTER_SKIP), survey(1)))).toBe("forced 12");
});

test("a fenced replica that was chosen is not fenced again by the next recovery", () => {
  const { map } = plan(survey(0, {}, AFTER_SKIP));
  const confState = { ...(survey(0).replicas[1] as ReplicaSurvey).confState, voters: [replicaId(11)] };
  const next = plan(survey(0, { confState }, { map }));
  expect(shardPlanText(next)).toBe("intact 11");
  expect([map, next.map].map((one) => isFenced(one, replicaId(11)))).toEqual([false, false]);
});

test("a skip is dropped if its LSN will be used for another command", () => {
  const maps = [at(5, 15), at(5, 14), { hasRows: false }].map((shard) => plan(survey(0, shard, AFTER_SKIP)).map);
  expect(maps.map((map) => isSkipped(map, SHARD, SKIPPED_LSN))).toEqual([true, false, false]);
});

test("a group keeps its members if the survivors can elect a leader", () => {
  const made = plan(survey(0), survey(1), survey(2, { hasRows: false }));
  expect(shardPlanText(made)).toBe("intact 11");
  expect(membersOf(made.map, SHARD)).toEqual(replicasOf(1));
});

test("a majority is not enough if a corrupt replica would refuse its vote, or the configuration is about to change", () => {
  expect(shardPlanText(plan(survey(0), survey(1), survey(2, { ...at(5, 21), hasRows: false })))).toBe("forced 11");
  expect(shardPlanText(plan(survey(0), survey(1), survey(2, { hasPendingChange: true })))).toBe("forced 11");
});

test("the meta group's uncommitted entries count only if they continue the newest map", () => {
  const first = survey(0, {}, { loggedMap: { ...MAP, version: 30 } });
  expect(plan(first, survey(1)).before.version).toBe(30);
  expect(plan(first, survey(1, {}, { map: { ...MAP, version: 25 } })).before.version).toBe(25);
});

test.each([
  [["b", "c", "d", "x"], "no node of the cluster is called x"],
  [["a", "b", "c", "d", "e"], "a is running"],
  [["b", "c"], "d,e cannot be reached"],
])("the lost nodes %j are refused", (names, reason) => {
  expect(planRecovery([survey(0)], names, NEW_ID)).toContain(reason);
});

test.each<[string, (map: ClusterMap) => object]>([
  ["a recovery", () => ({ recovery: null })],
  ["a recovery", ({ recovery }) => ({ recovery: { ...recovery, forced: undefined } })],
  ["a recovery", ({ recovery }) => ({ recovery: { ...recovery, term: "9" } })],
  ["a recovery", ({ recovery }) => ({ recovery: { ...recovery, emptied: [{ from: 5, to: 16_384 }] } })],
  ["a recovery", ({ version }) => ({ version: version - 1 })],
  ["a recovery", () => ({ coordinator: undefined })],
  ["shards", ({ shards }) => ({ shards: [{ ...shards[0], replicas: [null] }] })],
  ["shards", () => ({ metaReplicas: undefined })],
  ["shards", ({ shards }) => ({ shards: [...shards, ...shards] })],
  ["slots", ({ shards }) => ({ shards: [{ ...shards[0], slots: [{ from: 1, to: 16_383 }] }] })],
  ["slots", () => ({ layout: [{ from: 0, to: 16_383, group: 9, epoch: 1 }] })],
  ["nodes", () => ({ nodes: [{ ...NODES[0], addresses: undefined }] })],
])("a plan with %s that cannot be read is rejected (%#)", (part, changes) => {
  const { map } = plan(survey(0));
  const text = JSON.stringify({ ...JSON.parse(utf8(encodeMap(map))), ...changes(map) });
  expect(() => decodeMap(utf8Bytes(text), "the test")).toThrow(`has ${part} that cannot be read`);
});

test("the command repeats its order to halt until the last leader has stepped down", () => {
  const steps = recoverCluster({ reachable: NODES.slice(0, 1), lost: ["b", "c", "d", "e"], newId: NEW_ID });
  const done: string[] = [];
  for (let next = steps.next(); next.done !== true && !done.includes("APPLY"); next = steps.next()) {
    const step = next.value;
    done.push(step.kind === "send" ? (step.args[0] as string) : step.kind);
    if (step.kind !== "send") step.result = true;
    else if (step.args[0] === "HALT" && !done.includes("wait")) step.result = [{ refusal: QUORUM_NOT_LOST }];
    else step.result = [{ text: utf8(encodeSurvey(survey(0))) }];
  }
  expect(done).toEqual(["SURVEY", "confirm", "HALT", "wait", "HALT", "SURVEY", "APPLY"]);
});

test("a restarting node's connection error is reported only if the command gives up", () => {
  const steps = recoverCluster({ reachable: NODES.slice(0, 1), lost: ["b", "c", "d", "e"], newId: NEW_ID });
  const notices: string[] = [];
  let isApplied = false;
  let next = steps.next();
  for (; next.done !== true; next = steps.next()) {
    const step = next.value;
    if (step.kind === "wait") notices.push(step.reason);
    if (step.kind === "send") {
      step.result = [isApplied ? { refusal: "ECONNREFUSED" } : { text: utf8(encodeSurvey(survey(0))) }];
      isApplied ||= step.args[0] === "APPLY";
    } else step.result = step.kind === "confirm";
  }
  expect(notices).toEqual(["waiting for a to restart and to complete the recovery"]);
  expect(next.value).toEqual({ kind: "interrupted", reason: "a: ECONNREFUSED" });
});
