import { coverageProbe, entryIndexOf, type GroupId, NO_REPLICA, type NodeId, SherdError } from "../../base/index.ts";
import { type Disk, type Env, recordEvent } from "../../env/index.ts";
import { isClientCommand, NO_BATCH } from "../../execution/state-machine/index.ts";
import { type RaftCore, Role } from "../../raft/index.ts";
import { type CurrentMap, isFenced, isSkipped, membersOf, pendingSkipOf } from "../../replication/cluster/index.ts";
import type { LeaderHints } from "../../replication/leadership/index.ts";
import type { ReportedStop, StopReport } from "../../replication/messages/index.ts";
import { type CommandStop, commandAt, FAILURES_BEFORE_STOP, type Replica } from "../../replication/replica/index.ts";
import type { Store } from "../../storage/store/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import type { SkipOrder } from "./skip-plan.ts";
import { encodeSkippedCommand, skippedFileOf } from "./skipped-file.ts";
import { mayPass, type StopReports } from "./stop-reports.ts";

/** A rebuild waits this long, because `sherd cluster resume` retries on one replica just before it does on the others. */
const REBUILD_AFTER_MS = 5_000;
/** A stopped replica campaigns if its group has had no leader for this long. */
const CAMPAIGN_AFTER_MS = 3_000;
/**
 * Deaths may have been kills from outside, so the replica tries again after this time. Each further death multiplies
 * it by RETRY_FACTOR. The replicas of a group take turns, so that their nodes do not die together.
 */
const RETRY_AFTER_MS = 60_000;
const RETRY_FACTOR = 4;
/**
 * A stopped replica no longer follows a leader once this much waits to be applied. The WAL must be able to copy the
 * entries in order to free its old segments.
 */
const BACKLOG_BYTES_MAX = 4 * 1024 * 1024;

const WAY_OUT = "install a fixed release and run `sherd cluster resume`, or export the data";

export interface StoppedDependencies {
  readonly env: Env;
  readonly disk: Pick<Disk, "writeFile">;
  readonly raft: Pick<RaftCore, "setVoteOnly" | "wake">;
  readonly log: Pick<Log, "last">;
  readonly store: Pick<Store, "flushToTables">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "isVoteOnly" | "hasActiveLeader" | "reachableLeader">;
  readonly stopReports: StopReports;
}

/** What this process has observed since a replica stopped. */
interface StopState {
  readonly sinceMs: number;
  readonly isClientCommand: boolean;
  leaderSeenMs: number;
  mayLead?: boolean;
  /** When a leader was first known to have applied the command, with no other rebuild to wait for. */
  passedSinceMs?: number | undefined;
  /** The pending skip at the previous tick, and the same once the Raft core has processed all earlier messages. */
  pendingSkip?: number | undefined;
  fencedFor?: number | undefined;
}

/** Reports, resumes and rebuilds this node's replicas that have stopped before a command, and enforces the fences. */
export class StoppedReplicas {
  readonly #deps: StoppedDependencies;
  readonly #states: WeakMap<CommandStop, StopState> = new WeakMap();
  #isFlushing = false;

  constructor(deps: StoppedDependencies) {
    this.#deps = deps;
  }

  /** Whether the replica must ignore the Raft messages and snapshots of that node. */
  ignores(replica: Replica, from: NodeId): boolean {
    const { map, hints } = this.#deps;
    const isFull = replica.backlogBytes > BACKLOG_BYTES_MAX && replica.commandStop !== undefined;
    if (isFull && hints.hasActiveLeader(replica.group)) return true;
    return map.current.skips !== undefined && this.#isCutOff(replica, from);
  }

  #isCutOff({ group, id }: Replica, from: NodeId): boolean {
    const map = this.#deps.map.current;
    if (pendingSkipOf(map, id) !== undefined) return true;
    return membersOf(map, group).some(({ node, replica }) => node === from && isFenced(map, replica));
  }

  /** Makes the local replica try its command again. Returns the reason if it cannot. */
  retry({ group, lsn }: SkipOrder): string | undefined {
    const replica = this.#deps.replicas.get(group);
    const stop = replica?.commandStop;
    if (replica === undefined || stop?.failed.lsn !== lsn)
      return `this node has no replica of shard ${group} that has stopped at LSN ${lsn}`;
    if (pendingSkipOf(this.#deps.map.current, replica.id) !== undefined)
      return "a request to skip the command is being decided; try again";
    this.#resume(replica, stop, "on an operator's request");
    this.#publish();
    return undefined;
  }

  /** Call this twice a second. */
  tick(): void {
    const { map, replicas, stopReports } = this.#deps;
    for (const replica of replicas.values()) {
      if (!hasRows(replica) || replica.transfers.installing) continue;
      const stop = replica.commandStop;
      if (isFenced(map.current, replica.id)) this.#discard(replica, "a command was skipped without this replica");
      else if (stop !== undefined) this.#tickStopped(replica, stop, this.#stateOf(replica, stop));
      // A stopped replica's flush lets the WAL drop its older entries. A leader's flush lets the others be rebuilt.
      const lsn = stopReports.stops.get(replica.group)?.lsn;
      if (lsn === undefined || !(replica.leads || replica.commandStop !== undefined)) continue;
      if (replica.releasable < Math.min(replica.applied, entryIndexOf(lsn))) this.#flush();
    }
    this.#publish();
  }

  #stateOf(replica: Replica, stop: CommandStop): StopState {
    const known = this.#states.get(stop);
    if (known !== undefined) return known;
    const { env } = this.#deps;
    const { group, stateMachine } = replica;
    const text = `The replica of shard ${group} has stopped before ${describe(stop)}, which has failed ${stop.failed.failures} times.`;
    const details = { code: "SHERD_APPLY_FAILED", detail: stop.failed.error, stack: stop.record.stack };
    recordEvent(env, { kind: "replica-stopped", group, text }, details);
    const opcode = commandAt(stateMachine, stop.entry, stop.failed.lsn)?.opcode;
    const sinceMs = env.monotonicMs();
    const state = { sinceMs, leaderSeenMs: sinceMs, isClientCommand: opcode !== undefined && isClientCommand(opcode) };
    this.#states.set(stop, state);
    return state;
  }

  #tickStopped(replica: Replica, stop: CommandStop, state: StopState): void {
    const { env, raft, map } = this.#deps;
    const { group } = replica;
    const nowMs = env.monotonicMs();
    const pending = pendingSkipOf(map.current, replica.id)?.id;
    const isSettled = pending === state.pendingSkip && replica.leader === NO_REPLICA && !replica.transfers.running;
    state.fencedFor = isSettled ? pending : undefined;
    state.pendingSkip = pending;
    if (replica.leader !== NO_REPLICA) state.leaderSeenMs = nowMs;
    const isNeeded = replica.role === Role.leader || nowMs - state.leaderSeenMs >= CAMPAIGN_AFTER_MS;
    const mayLead = pending === undefined && isNeeded && this.hasSuccessor(replica);
    // Repeating the call would restart the time after which a vote-only leader steps down.
    if (mayLead !== (state.mayLead ?? false)) raft.setVoteOnly(group, !mayLead);
    state.mayLead = mayLead;
    raft.wake(group);
    if (pending !== undefined) return;
    if (isSkipped(map.current, group, stop.failed.lsn) && stop.record.isSkipTried !== true)
      return this.#skip(replica, stop);
    const hasPassed = this.hasLeaderApplied(replica, stop);
    if (this.#awaitsOtherRebuild(replica, stop)) state.passedSinceMs = undefined;
    else if (hasPassed) state.passedSinceMs ??= nowMs;
    // A replica with a full backlog cannot wait for its turn, because the other rebuild may need it for a quorum.
    const isDue =
      nowMs - (state.passedSinceMs ?? nowMs) >= REBUILD_AFTER_MS || replica.backlogBytes > BACKLOG_BYTES_MAX;
    if (hasPassed && isDue)
      return this.#discard(replica, `${describe(stop)} failed here, but the leader has applied it`);
    if (stop.failed.cause === "death" && nowMs - state.sinceMs >= this.#retryAfterMs(replica, stop))
      this.#resume(replica, stop, "because the process may have been killed from outside");
  }

  /**
   * Whether a reachable replica could lead. Its log may be too short to win an election. The stopped replica then has to
   * win, replicate its log, and transfer the leadership, which `Leadership` does for every leader that does not serve.
   */
  hasSuccessor({ group }: Replica): boolean {
    const { hints, stopReports } = this.#deps;
    return stopReports.reachableMembersOf(group).some(({ node }) => !hints.isVoteOnly(node, group));
  }

  /** The command must be in the leader's SSTables, because a command that fails only on replay would stop the leader too. */
  hasLeaderApplied({ group }: Replica, { entry }: CommandStop): boolean {
    return this.#deps.stopReports
      .reachableMembersOf(group)
      .some(({ report }) => report?.leads === true && report.releasable >= entry.index);
  }

  /** Stopped replicas are rebuilt in the order of their ids, so that the leader does not have the only copy. */
  #awaitsOtherRebuild({ group, id }: Replica, { failed }: CommandStop): boolean {
    return this.#deps.stopReports
      .reachableMembersOf(group)
      .some((member) => (member.report?.stop === undefined ? !mayPass(member, failed.lsn) : member.replica < id));
  }

  #retryAfterMs({ group, id }: Replica, { failed }: CommandStop): number {
    const members = membersOf(this.#deps.map.current, group);
    const turn = members.findIndex(({ replica }) => replica === id) / members.length;
    return RETRY_AFTER_MS * (RETRY_FACTOR ** (failed.failures - FAILURES_BEFORE_STOP) + turn);
  }

  #resume(replica: Replica, stop: CommandStop, why: string): void {
    const { group } = replica;
    const text = `The replica of shard ${group} tries ${describe(stop)} again, ${why}.`;
    recordEvent(this.#deps.env, { kind: "replica-resumed", group, text });
    replica.resume(stop);
  }

  #skip(replica: Replica, stop: CommandStop): void {
    const { env, disk } = this.#deps;
    const { group, stateMachine } = replica;
    coverageProbe("failed command: skipped");
    const command = commandAt(stateMachine, stop.entry, stop.failed.lsn);
    const file = skippedFileOf(group, stop.failed.lsn);
    if (command !== undefined) disk.writeFile(file, encodeSkippedCommand(command));
    const text = `Shard ${group} skips ${describe(stop)}. The command is saved in ${file} in the data directory.`;
    recordEvent(env, { kind: "command-skipped", group, text });
    replica.resume(stop);
  }

  /** The replica becomes vote-only, and the `MembershipController` replaces it like a corrupt one. */
  #discard(replica: Replica, why: string): void {
    coverageProbe("failed command: rows discarded");
    replica.keyspace.discardRows(new SherdError("SHERD_REPLICA_DISCARDED", `Shard ${replica.group}: ${why}.`));
    replica.wake();
  }

  #flush(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    this.#deps.store.flushToTables(() => {
      this.#isFlushing = false;
    });
  }

  #publish(): void {
    const { replicas, log, stopReports } = this.#deps;
    const reports: StopReport[] = [];
    for (const replica of replicas.values()) {
      const { group, id, leads, releasable, commandStop } = replica;
      if (commandStop === undefined && !stopReports.stops.has(group)) continue;
      const stop = commandStop && this.#reportOf(replica, commandStop);
      reports.push({
        group,
        replica: id,
        hasRows: hasRows(replica),
        leads,
        releasable,
        lastIndex: log.last(group),
        stop,
      });
    }
    stopReports.publish(reports);
  }

  #reportOf(replica: Replica, stop: CommandStop): ReportedStop {
    const { applied, lastBatch = NO_BATCH } = replica.stateMachine;
    const { lsn, command } = stop.failed;
    const voters = [applied.confState.voters, applied.confState.votersOutgoing].filter(({ length }) => length > 0);
    const { fencedFor } = this.#stateOf(replica, stop);
    return { lsn, command, voters, lastBatch, fencedFor, obstacle: this.obstacleToSkip(replica, stop) };
  }

  obstacleToSkip(replica: Replica, stop: CommandStop): string | undefined {
    if (!this.#stateOf(replica, stop).isClientCommand)
      return `${describe(stop)} is an internal operation, such as a step of a cross-shard transaction, on which other state depends; ${WAY_OUT}`;
    if (replica.failures.lastConfChange > stop.entry.index)
      return `a change of the shard's members follows the command in the log, so other replicas may form a quorum; start all nodes, ${WAY_OUT}`;
    return undefined;
  }
}

const hasRows = ({ stopped, corruption }: Replica): boolean => stopped === undefined && corruption === undefined;

const describe = ({ failed }: CommandStop): string => `${failed.command} at LSN ${failed.lsn}`;
