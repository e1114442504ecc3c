import { expect, test } from "vitest";
import { groupId, index, type NodeId, replicaId } from "../../base/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import { type CommandStop, FailureTracker, type Replica } from "../../replication/replica/index.ts";
import { StoppedReplicas } from "./stopped-replicas.ts";

const NAME = { group: groupId(1), replica: replicaId(1) };
const STOP = { failed: { lsn: 10 * 8192, command: "SET" }, record: {}, entry: { index: 10 } } as CommandStop;
const CONF_CHANGE = Object.values(EntryKind).find((kind) => kind !== EntryKind.normal);

function stoppedReplica(entries: readonly Entry[], backlogBytes = 0): Replica {
  const failures = new FailureTracker({ disk: { readFile: () => undefined } } as never, {
    ...NAME,
    applied: index(0),
    last: index(11),
  });
  for (const entry of entries) failures.onAppended(entry);
  const stateMachine = { commandAt: () => ({ opcode: 1 }) };
  return { ...NAME, failures, stateMachine, commandStop: STOP, backlogBytes } as unknown as Replica;
}

const subject = (hasLeader = false, report?: object): StoppedReplicas =>
  new StoppedReplicas({
    env: { log: () => {}, monotonicMs: () => 0 },
    map: { current: {} },
    hints: { hasActiveLeader: () => hasLeader },
    stopReports: { reachableMembersOf: () => [{ report }] },
  } as never);

test("a configuration change forbids a skip only if it follows the command", () => {
  const obstacleWith = (at: number): string | undefined =>
    subject().obstacleToSkip(stoppedReplica([{ index: at, kind: CONF_CHANGE } as Entry]), STOP);
  expect(obstacleWith(9)).toBeUndefined();
  expect(obstacleWith(11)).toContain("a change of the shard's members follows");
});

test("a replica with a full backlog stops following its leader, but still takes part in elections", () => {
  const ignores = (hasLeader: boolean, bytes: number): boolean =>
    subject(hasLeader).ignores(stoppedReplica([], bytes), "b" as NodeId);
  expect([ignores(true, 1_000), ignores(true, 5_000_000), ignores(false, 5_000_000)]).toEqual([false, true, false]);
});

test("a rebuild needs a leader that will not replay the command", () => {
  const mayRebuild = (leads: boolean, releasable: number): boolean =>
    subject(true, { leads, releasable }).hasLeaderApplied(stoppedReplica([]), STOP);
  expect([mayRebuild(true, 9), mayRebuild(false, 10), mayRebuild(true, 10)]).toEqual([false, false, true]);
});
