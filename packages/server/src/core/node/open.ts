import { type GroupId, type Index, index, META_GROUP, NO_REPLICA, type ReplicaId, SherdError } from "../base/index.ts";
import { type ClusterMap, isRemoved, membersOf, metaSystemRows } from "../cluster/index.ts";
import type { RecoveredGroup } from "../log/index.ts";
import { AppliedState, initialSystemRows, keptBehind, putVoterRows } from "../machine/index.ts";
import { BOOTSTRAP, type GroupStart } from "../raft/index.ts";
import { positionWithoutRows, recoverGroup } from "../replica/index.ts";
import type { Space } from "../store/index.ts";
import { Node } from "./node.ts";
import type { NodeOptions } from "./options.ts";

export interface OpenNodeOptions extends NodeOptions {
  /** True: this directory was set up before and has begun, so a replica that is not there was lost, not yet to be made. */
  readonly bootstrapped: boolean;
}

interface PlannedReplica {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly rows: () => Map<string, Uint8Array>;
}

/**
 * Brings a node up from its log and store. The first time it makes the replicas that the plan gives it, each durable
 * before the next; interrupted, it continues with those that are missing. Once members have changed, `ReplicaReconciler` makes what is new,
 * and what the map names as removed is cleared here: its log may be gone already. `ready` comes when all replicas are there. New ones
 * begin when others have met the node (`BootstrapBarrier`); the caller records it then (`BootstrapBarrier.whenOpen`). What stands in the way is thrown, or, once something had to be
 * waited for, given to `failed`.
 */
export function openNode(
  options: OpenNodeOptions,
  ready: (node: Node) => void,
  failed: (error: unknown) => void,
): void {
  const { map, self, store } = options;
  const removed = store.spaces.filter(({ group, replica }) => isRemoved(map, self.id, group, replica));
  dropRemoved(options, removed, () => {
    const missing = missingHere(options, new Set(removed.map(({ group }) => group)));
    const start = (): void => {
      try {
        recover(new Node(options), options, ready);
      } catch (error) {
        failed(error);
      }
    };
    if (missing.length === 0) return start();
    // No log of the node says that they were made.
    createMissing(options, missing, () => store.settle(start));
  });
}

/** First the log's records, as `ReplicaReconciler` does it. `done` is called at once when there is nothing to clear. */
function dropRemoved({ log, store }: OpenNodeOptions, removed: readonly Space[], done: () => void): void {
  let left = removed.length;
  if (left === 0) return done();
  for (const space of removed) {
    log.remove(space.group, () =>
      store.dropSpace(space, () => {
        left -= 1;
        if (left === 0) done();
      }),
    );
  }
  log.flush();
}

/** What has to be made before the node begins. Throws if it is not there because it was lost. */
function missingHere(options: OpenNodeOptions, cleared: ReadonlySet<GroupId>): PlannedReplica[] {
  const { map, self, store, log, bootstrapped } = options;
  const present = new Set(store.spaces.map(({ group }) => group));
  const missing = plannedHere(options).filter(({ group }) => !present.has(group));
  // Later replicas are made by `ReplicaReconciler`, and have no part in how their group began.
  const changed = map.membership !== undefined;
  const lost = missing.find(
    ({ group }) => bootstrapped && (!changed || (log.recovered.has(group) && !cleared.has(group))),
  );
  if (lost !== undefined) {
    throw new SherdError("SHERD_STORE_DAMAGED", `Group ${lost.group} has no rows on node ${self.name}.`);
  }
  return changed ? [] : missing;
}

function plannedHere(options: OpenNodeOptions): PlannedReplica[] {
  const { map, self } = options;
  const planned: PlannedReplica[] = [];
  for (const member of map.metaReplicas) {
    if (member.node === self.id) {
      planned.push({ group: META_GROUP, replica: member.replica, rows: () => metaSystemRows(map) });
    }
  }
  for (const shard of map.shards) {
    for (const member of shard.replicas) {
      if (member.node !== self.id) continue;
      const voters = shard.replicas.map((other) => other.replica);
      planned.push({ group: shard.group, replica: member.replica, rows: () => initialSystemRows(voters) });
    }
  }
  return planned;
}

function createMissing(options: OpenNodeOptions, missing: readonly PlannedReplica[], done: () => void): void {
  const [next, ...rest] = missing;
  if (next === undefined) return done();
  options.store.createSpace(next.group, next.replica, next.rows(), () => createMissing(options, rest, done));
}

function recover(node: Node, options: OpenNodeOptions, ready: (node: Node) => void): void {
  const { log, store } = options;
  const { bootstrapBarrier, host } = node.components;
  let resets = 0;
  let started = false;
  const finish = (): void => {
    if (started && resets === 0) ready(node);
  };
  for (const space of store.spaces) {
    const recovered = log.recovered.get(space.group);
    const applied = openApplied(space, recovered, options.map);
    const plan = recoverGroup(space.group, recovered, applied);
    if (plan.reset) {
      resets += 1;
      log.reset(space.group, plan.truncated.index, plan.truncated.term, plan.hardState, () => {
        resets -= 1;
        finish();
      });
    }
    const start = groupStart(space, applied, plan, options);
    if (!options.bootstrapped && isUntouched(start)) bootstrapBarrier.wait(() => host.open(space, start));
    else host.open(space, start);
    const kept = keptBehind(space);
    if (kept !== undefined && plan.truncated.index > kept) node.replicaOf(space.group)?.stopVoting();
  }
  const { missingNodes } = bootstrapBarrier;
  if (missingNodes.length > 0) {
    const nodes = missingNodes.map((id) => options.map.nodes.get(id)?.name ?? id);
    options.env.log("info", "new replicas begin when these nodes have been met", { nodes });
  }
  log.flush();
  started = true;
  if (resets === 0) ready(node);
}

/**
 * Where the replica stands. If its rows do not say so, or stand before the beginning of the log, entries are missing for
 * ever: they are given up like other damaged ones, and it goes on from what the log says. The only replica's are not given up.
 */
function openApplied(space: Space, log: RecoveredGroup | undefined, map: ClusterMap): AppliedState {
  const read = (): AppliedState => AppliedState.read((name) => space.system(name));
  const lost = space.damage !== undefined && keptBehind(space) === undefined;
  if (log === undefined) {
    // Nothing is left that could tell how it voted.
    if (lost) throw space.damage;
    return read();
  }
  const known = lost ? undefined : read();
  if (known !== undefined && log.truncated.index <= known.index) return known;
  const voters = membersOf(map, space.group).map(({ replica }) => replica);
  const error = known === undefined ? space.damage : logGapError(space, known, log);
  // What can still be read stays where it is.
  if ((known?.confState.voters ?? voters).length === 1) throw error;
  space.giveUp(error as SherdError);
  const position = positionWithoutRows(log);
  const confState = known?.confState ?? {
    voters,
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  putVoterRows(space, position, confState, known?.logTimeMs ?? 0, log.truncated.index);
  space.applied(position.index);
  return read();
}

function logGapError({ group }: Space, known: AppliedState, log: RecoveredGroup): SherdError {
  const detail = `Group ${group}: the store holds index ${known.index}, the log begins behind ${log.truncated.index}.`;
  return new SherdError("SHERD_LOG_GAP", detail);
}

/** It has neither voted nor taken an entry: it is new, or its disk was emptied. */
function isUntouched({ hardState, applied, last }: GroupStart): boolean {
  const { index: first, term } = BOOTSTRAP;
  return last === first && applied === first && hardState.term === term && hardState.vote === NO_REPLICA;
}

function groupStart(
  space: Space,
  applied: AppliedState,
  plan: ReturnType<typeof recoverGroup>,
  options: OpenNodeOptions,
): GroupStart {
  const firstUnapplied: Index = index(applied.index + 1);
  const entries =
    plan.last >= firstUnapplied ? options.log.readNow(space.group, firstUnapplied, index(plan.last + 1)) : [];
  return {
    group: space.group,
    replica: space.replica,
    hardState: plan.hardState,
    confState: applied.confState,
    applied: applied.index,
    truncated: plan.truncated,
    termRuns: plan.termRuns,
    last: plan.last,
    entries,
  };
}
