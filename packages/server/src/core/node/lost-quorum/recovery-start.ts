/** The part of a recovery that each survivor carries out when it starts with the new map (docs/inside/recovery.md). */

import { coverageProbe, type GroupId, index, META_GROUP, NO_REPLICA, type ReplicaId, term } from "../../base/index.ts";
import {
  AppliedState,
  forcedTermOf,
  makeOnlyVoter,
  newShardRows,
  SlotOwnership,
} from "../../execution/state-machine/index.ts";
import { placementsOf, type Recovery, waitingMetaRows } from "../../replication/cluster/index.ts";
import type { RecoveredReplica } from "../../replication/replica/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";
import type { RecoveredGroup } from "../../storage/wal/index.ts";
import type { NodeOptions } from "../options.ts";

type Options = Pick<NodeOptions, "self" | "map" | "log" | "store" | "levels">;

/**
 * Makes the replicas that the plan has chosen the only voters of their groups, and creates this node's replicas of the
 * groups that start empty. Both steps are idempotent, so they are safe to repeat after a crash. `done` gets the log
 * state of every group.
 *
 * The caller must first delete the replicas that the map lists as removed.
 */
export function startRecovery(options: Options, done: (logs: ReadonlyMap<GroupId, RecoveredGroup>) => void): void {
  const { self, map, log, store } = options;
  const { recovery } = map;
  if (recovery?.isRunning !== true) return done(log.recovered);
  for (const keyspace of store.keyspaces) {
    if (!recovery.forced.includes(keyspace.replica) || keyspace.corruption !== undefined) continue;
    if (forcedTermOf(keyspace) >= recovery.term) continue;
    coverageProbe("recovery: replica becomes the only voter");
    makeOnlyVoter(keyspace, term(recovery.term));
  }
  const missing = placementsOf(map).flatMap(({ group, replicas }) =>
    replicas
      .filter(({ node, replica }) => node === self.id && recovery.recreated.includes(replica))
      .filter(({ replica }) => !store.keyspaces.some((keyspace) => keyspace.replica === replica))
      .map(({ replica }) => ({ group, replica })),
  );
  const logs = new Map(log.recovered);
  const createFrom = (at: number): void => {
    const next = missing[at];
    // The write-ahead log cannot replay these changes, so they must be in SSTables before the replicas start.
    if (next === undefined) return store.flushToTables(() => done(logs));
    const { group, replica } = next;
    const truncated = { index: index(recovery.version), term: term(recovery.term) };
    const hardState = { term: truncated.term, vote: NO_REPLICA, commit: truncated.index };
    logs.set(group, { group, hardState, truncated, termRuns: [], last: truncated.index });
    log.reset(group, truncated.index, truncated.term, hardState, () =>
      store.createKeyspace(group, replica, firstRows(options, recovery, group, replica), () => createFrom(at + 1)),
    );
    log.startWrite();
  };
  createFrom(0);
}

/**
 * Returns the rows of a recreated replica. Its log begins at the map's version, because the meta group uses log indexes
 * as map versions, and those must keep increasing.
 */
function firstRows(
  { map, levels }: Options,
  recovery: Recovery,
  group: GroupId,
  replica: ReplicaId,
): Map<string, Uint8Array> {
  const rows = new Map([
    ...(group === META_GROUP ? waitingMetaRows(map) : []),
    ...newShardRows([replica], levels.minPeerLevel),
  ]);
  const put = (name: string, bytes: Uint8Array): void => void rows.set(name, bytes);
  const applied = AppliedState.read((name) => rows.get(name));
  applied.index = index(recovery.version);
  applied.term = term(recovery.term);
  applied.write(put);
  // Record that the shard owns no slots. Otherwise it would claim the slots that it had when the cluster was created,
  // although they may have moved to a shard that still has their rows.
  if (group !== META_GROUP && group !== map.coordinator) SlotOwnership.writeEmpty(put);
  return rows;
}

/**
 * Adjusts the start of a replica that a recovery has made the only voter. It continues in a term above those of the
 * lost nodes.
 */
export function withForcedTerm(keyspace: Keyspace, start: RecoveredReplica): RecoveredReplica {
  const forced = forcedTermOf(keyspace);
  const { hardState } = start;
  return hardState.term >= forced ? start : { ...start, hardState: { ...hardState, term: forced, vote: NO_REPLICA } };
}
