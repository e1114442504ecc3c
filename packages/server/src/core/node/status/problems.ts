import { describeDatabases, type GroupId, MIB, NO_DATABASES } from "../../base/index.ts";
import { Role } from "../../raft/index.ts";
import { type ClusterMap, coordinatorOf, membersOf, placementsOf } from "../../replication/cluster/index.ts";
import { mismatchProblems } from "./checks.ts";
import { diskHealthProblems } from "./disk-health.ts";
import { indexProblems } from "./indexes.ts";
import type { NodeObservations, Problem, ReplicaState } from "./model.ts";
import { describeGroups, listed } from "./names.ts";
import { networkHealthProblems } from "./network-health.ts";
import { waitingLearnerProblems, waitsForSecondLearner } from "./waiting-learners.ts";

/**
 * A disk with less free space than this gets a warning, because the write-ahead log can grow by this much while it
 * retains entries for an unreachable node.
 */
const DISK_LOW_BYTES = 1_024 * MIB;

/** A cross-shard batch holds its locks for milliseconds, and for a few seconds if it is huge or a leader changes. */
const BATCH_STUCK_MS = 10_000;

/** A move is stuck if it has stalled for longer than a few elections take, or has had to start again this often. */
const MOVE_STUCK_MS = 30_000;
const MOVE_FAILURES_MAX = 10;

/** This is 2 minutes, plus the 30 s by which the time in the cluster map may trail the follower's reports. */
const STANDBY_BEHIND_MS = 150_000;

/** Derives a node's problems from its observed state, roughly in order of severity. */
export function findProblems(node: NodeObservations): Problem[] {
  const problems: Problem[] = [];
  const add = (kind: Problem["kind"], unready: boolean, text: string): void => {
    problems.push({ kind, unready, text });
  };

  if (node.shuttingDown)
    add("stopping", true, "the node is shutting down and is transferring leadership to other nodes");
  if (node.recovering !== undefined) add("recovering", true, node.recovering);
  // The replicas have not started, which explains all other problems.
  if (node.waitsForOldNodes !== undefined && node.recovering === undefined)
    return [...problems, { kind: "old-format", unready: true, text: node.waitsForOldNodes }];
  if (node.bootstrapWaitsFor.length > 0) {
    const names = node.bootstrapWaitsFor.map((id) => node.map.nodes.get(id)?.name ?? id);
    add("not-met", true, `new replicas are waiting for a first connection to ${listed(names)}`);
  }
  if (!node.mapIsCurrent) {
    add(
      "map-unknown",
      true,
      "the current cluster map is not known yet: a majority of the nodes that replicate it must be reachable",
    );
  }
  problems.push(...diskHealthProblems(node), ...networkHealthProblems(node), ...failedCommandProblems(node));
  const leaderless = node.leaderlessGroups.filter((group) => node.stoppedShards?.has(group) !== true);
  if (leaderless.length > 0) {
    const unready = leaderless.some((group) => affectsReadiness(node.map, group));
    add("no-leader", unready, `no leader can be reached for ${describeGroups(node.map, leaderless)}`);
  }
  if (!node.isOpen && !problems.some(({ unready }) => unready)) {
    add("no-coordinator", true, "the cluster is still raising its format level, or creating its coordinator");
  }
  for (const replica of node.replicas) {
    const { group, stopped, damaged } = replica;
    if (stopped !== undefined) {
      const kind = replica.hasDiverged === true ? "replica-diverged" : "replica-stopped";
      add(kind, true, `the replica of ${describeGroups(node.map, [group])} has stopped: ${stopped}`);
    } else if (damaged !== undefined) {
      const what = `the replica of ${describeGroups(node.map, [group])} is corrupt, so it votes but serves no requests`;
      add("replica-damaged", false, `${what}; it ${rebuildOutlook(node, replica)}: ${damaged}`);
    }
  }
  problems.push(...stallProblems(node));
  problems.push(...mismatchProblems(node.map), ...standbyProblems(node));
  problems.push(...lagProblems(node), ...stuckBatchProblems(node), ...stuckMoveProblems(node), ...expiryProblems(node));
  problems.push(...indexProblems(node));
  const unreachable = node.peers.filter(({ up }) => !up).map(({ name }) => name);
  if (unreachable.length > 0) add("node-unreachable", false, `not connected to ${listed(unreachable)}`);
  problems.push(...timeProblems(node));
  if (node.dataSize.isFull)
    add("data-full", false, "the cluster's data exceeds `max-data-size`, so writes that add data fail with OOM");
  return [...problems, ...diskProblems(node.disk)];
}

/**
 * A shard without slots serves no client, unless it is the coordinator's. Resharding creates such shards on all nodes
 * at once, and a load balancer would drop every node if their first elections made the nodes unready.
 */
function affectsReadiness(map: ClusterMap, group: GroupId): boolean {
  return group === coordinatorOf(map) || map.slotlessShards?.some((shard) => shard.group === group) !== true;
}

/**
 * A stopped shard makes no node unready. It affects all nodes alike, so a load balancer would drop them all, and a rolling
 * restart could not install the fix.
 */
function failedCommandProblems({ map, replicas, stoppedShards }: NodeObservations): Problem[] {
  const errors = [...(stoppedShards?.values() ?? [])];
  const problems = errors.map(({ text }): Problem => ({ kind: "shard-stopped", unready: false, text }));
  for (const { group, failedCommand, holdsWal } of replicas) {
    if (failedCommand === undefined) continue;
    const { command, lsn, error } = failedCommand;
    const isShardStopped = stoppedShards?.has(group) === true;
    const outlook = isShardStopped ? "keeps its data" : "is rebuilt once a leader has applied the command";
    const growth =
      holdsWal === true ? "; its entries keep the write-ahead log from being truncated, so the disk fills up" : "";
    const text = `the replica of ${describeGroups(map, [group])} has stopped before ${command} at LSN ${lsn} (${error}), and ${outlook}${growth}`;
    // A rolling restart must wait for the rebuild, or it could stop the only replica that serves.
    problems.push({ kind: "command-failed", unready: !isShardStopped, text });
  }
  return problems;
}

/** Replicas that are stopped or have no leader are left out, because they are reported as such. */
function lagProblems(node: NodeObservations): Problem[] {
  const leaderless = new Set([...node.leaderlessGroups, ...(node.stoppedShards?.keys() ?? [])]);
  const running = node.replicas.filter(({ group, stopped }) => stopped === undefined && !leaderless.has(group));
  const entries = running.reduce((sum, { behind }) => sum + behind, 0);
  const lag = entries === 0 ? "" : `: ${entries} ${entries === 1 ? "entry" : "entries"} behind`;
  const waiting = running.filter((replica) => waitsForSecondLearner(node, replica));
  const problems = [...applyLagProblems(node), ...waitingLearnerProblems(node, waiting)];
  const catchingUp = [
    ...(node.bootstrapWaitsFor.length > 0 ? [] : groupsNotCreated(node)),
    ...running
      .filter((one) => one.isCatchingUp || (one.isLearner === true && !waiting.includes(one)))
      .map(({ group }) => group),
  ];
  if (catchingUp.length > 0) {
    const unready = catchingUp.some((group) => affectsReadiness(node.map, group));
    const text = `catching up in ${describeGroups(node.map, catchingUp)}${lag}`;
    return [{ kind: "catching-up", unready, text }, ...problems];
  }
  const lagging = running.filter(({ behind }) => behind > 0).map(({ group }) => group);
  if (lagging.length === 0) return problems;
  return [
    { kind: "behind", unready: false, text: `behind in ${describeGroups(node.map, lagging)}${lag}` },
    ...problems,
  ];
}

/** Such a replica could not take over from its leader, so a rolling restart must wait for it. */
function applyLagProblems({ map, replicas }: NodeObservations): Problem[] {
  const lagging = replicas.filter(({ applyLagMs = 0 }) => applyLagMs > 0);
  if (lagging.length === 0) return [];
  const groups = lagging.map(({ group }) => group);
  const seconds = Math.ceil(Math.max(...lagging.map(({ applyLagMs = 0 }) => applyLagMs)) / 1_000);
  const isFull = lagging.some(({ refusesAppends }) => refusesAppends === true);
  const full = isFull ? ", and the write-ahead log has no room for more" : "";
  const text = `lags in applying in ${describeGroups(map, groups)}: the stored entries need about ${seconds} s${full}`;
  return [{ kind: "apply-lag", unready: groups.some((group) => affectsReadiness(map, group)), text }];
}

/**
 * A stall makes no node unready, or a load balancer would drop all nodes of an overloaded cluster. A group without a leader
 * is reported as such. The text has no duration, so that the reports of several nodes are equal and are shown once.
 */
function stallProblems({ map, stalledGroups, leaderlessGroups, stoppedShards }: NodeObservations): Problem[] {
  const explained = new Set([...leaderlessGroups, ...(stoppedShards?.keys() ?? [])]);
  const stalled = stalledGroups.filter((group) => !explained.has(group));
  if (stalled.length === 0) return [];
  const text = `requests to ${describeGroups(map, stalled)} keep waiting or timing out`;
  return [{ kind: "requests-stalled", unready: false, text }];
}

/** Only a shard's leader reports this. A follower that still has old locks is merely behind. */
function stuckBatchProblems({ map, replicas, leaderlessGroups }: NodeObservations): Problem[] {
  const stuck = replicas.filter(({ role, locksHeldMs }) => role === Role.leader && locksHeldMs >= BATCH_STUCK_MS);
  if (stuck.length === 0) return [];
  const seconds = Math.floor(Math.max(...stuck.map(({ locksHeldMs }) => locksHeldMs)) / 1_000);
  const shards = describeGroups(
    map,
    stuck.map(({ group }) => group),
  );
  const advice = leaderlessGroups.some((group) => group === coordinatorOf(map))
    ? "the coordinator has no leader that could finish it; start a majority of the coordinator's replicas"
    : "check that the coordinator's leader can reach this node, and see its diagnostic log";
  const text = `a cross-shard transaction has locked keys in ${shards} for ${seconds} s, so commands on them wait or fail: ${advice}`;
  return [{ kind: "batch-stuck", unready: false, text }];
}

function stuckMoveProblems({ map, move, leaderlessGroups }: NodeObservations): Problem[] {
  if (move === undefined || (move.stalledMs < MOVE_STUCK_MS && move.failures < MOVE_FAILURES_MAX)) return [];
  const what =
    move.stalledMs < MOVE_STUCK_MS
      ? `has had to start again ${move.failures} times`
      : `has made no progress for ${Math.floor(move.stalledMs / 1_000)} s`;
  const advice =
    leaderlessGroups.length > 0
      ? `start a majority of the replicas of ${describeGroups(map, leaderlessGroups)}`
      : "check for a full disk, for frequent elections, FLUSHALL, FLUSHDB or SWAPDB, and see this node's diagnostic log";
  const text = `the move of slots ${what}: ${advice}. \`sherd cluster reshard --cancel\` ends the move`;
  return [{ kind: "move-stuck", unready: false, text }];
}

/**
 * Returns the groups in which the map assigns this node a replica that does not exist yet. Until that replica votes,
 * its group may be unable to tolerate a failure.
 */
function groupsNotCreated({ id, map, replicas }: NodeObservations): GroupId[] {
  const hosted = new Set(replicas.map(({ group }) => group));
  return placementsOf(map)
    .filter((placement) => placement.replicas.some(({ node, leaves }) => node === id && leaves === undefined))
    .map(({ group }) => group)
    .filter((group) => !hosted.has(group));
}

/** Describes when a corrupt replica will be rebuilt. */
function rebuildOutlook({ map, peers }: NodeObservations, { group }: ReplicaState): string {
  const members = new Set(membersOf(map, group).map(({ node }) => node));
  const unreachable = peers.filter(({ node, up }) => !up && members.has(node)).map(({ name }) => name);
  if (unreachable.length > 0) return `will be rebuilt when ${listed(unreachable)} can be reached`;
  return "is being rebuilt from the other replicas, or is queued behind other rebuilds";
}

/** These make no node unready, because the follower may need a load balancer to reach the cluster. */
function standbyProblems({ map, standby }: NodeObservations): Problem[] {
  if (standby === undefined) return [];
  const problems: Problem[] = [];
  if (standby.isLoading) {
    const text =
      "the standby is incomplete, so reads fail with LOADING: check that `sherd restore --follow` makes progress";
    problems.push({ kind: "standby-loading", unready: false, text });
  } else if (standby.lagMs > STANDBY_BEHIND_MS) {
    const text =
      "the standby is more than 2 minutes behind: check `sherd restore --follow` and the source's `sherd backup --follow`";
    problems.push({ kind: "standby-behind", unready: false, text });
  }
  if (map.standby?.isDoubtful === true) {
    const text =
      "the standby's values came from a doubtful base, and may be wrong: once the archive has a new base, load it again with `sherd restore --follow --start-over`, which deletes its keys";
    problems.push({ kind: "standby-doubtful", unready: false, text });
  }
  return problems;
}

function expiryProblems({ expirySuspended, standby }: NodeObservations): Problem[] {
  if (expirySuspended === NO_DATABASES || standby !== undefined) return [];
  const text = `expiry is suspended in ${describeDatabases(expirySuspended)} for a migration, so no key expires there until \`sherd copy --finish\`, the end of \`sherd import\`, or SHERD.EXPIRY RESUME`;
  return [{ kind: "expiry-suspended", unready: false, text }];
}

const secondsOf = (ms: number): string => `${Math.abs(ms / 1_000).toFixed(1)} s`;

function timeProblems({ clock, map, logTimesAhead }: NodeObservations): Problem[] {
  const problems: Problem[] = [];
  if (clock.isSkewed) {
    const skew = `${secondsOf(clock.offsetMs)} ${clock.offsetMs > 0 ? "ahead of" : "behind"}`;
    const text = `the clock is ${skew} the cluster's time: this node ignores it until it is corrected`;
    problems.push({ kind: "clock-off", unready: false, text });
  }
  if (clock.disagreeing.length > 0) {
    const clocks = clock.disagreeing.map(
      ({ node, offsetMs }) =>
        `${map.nodes.get(node)?.name ?? node} is ${secondsOf(offsetMs)} ${offsetMs > 0 ? "ahead" : "behind"}`,
    );
    const text = `no majority of the clocks agrees (compared with this node, ${listed(clocks)}): where this node leads, keys do not expire, and relative TTLs and scripts are refused; correct the clocks`;
    problems.push({ kind: "time-unknown", unready: false, text });
  }
  if (logTimesAhead.length > 0) {
    const groups = describeGroups(
      map,
      logTimesAhead.map(({ group }) => group),
    );
    const ahead = secondsOf(Math.max(...logTimesAhead.map(({ aheadMs }) => aheadMs)));
    const text = `the time of ${groups} is ${ahead} ahead of the clocks: TTLs, scripts and cross-shard requests are refused there until the expired keys are deleted and the time is set back`;
    problems.push({ kind: "log-time-ahead", unready: false, text });
  }
  return problems;
}

function diskProblems({ full, freeBytes }: NodeObservations["disk"]): Problem[] {
  const free = freeBytes === undefined ? "" : ` (${Math.floor(freeBytes / MIB)} MiB are free)`;
  if (full) {
    const text = `the disk is full${free}: writes that add data are rejected, and leadership moves to other nodes where possible`;
    return [{ kind: "disk-full", unready: false, text }];
  }
  if (freeBytes === undefined || freeBytes >= DISK_LOW_BYTES) return [];
  return [{ kind: "disk-low", unready: false, text: `the disk is nearly full${free}` }];
}
