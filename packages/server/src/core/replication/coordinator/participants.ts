import {
  ASSEMBLED_BYTES_MAX,
  assert,
  coverageProbe,
  type DatabaseSet,
  type GroupId,
  META_GROUP,
  NO_DATABASES,
  type Slot,
  slot as toSlot,
} from "../../base/index.ts";
import {
  type CommandSpec,
  type ErrorReply,
  err,
  isAheadOfClocks,
  type Reply,
  type WriteFence,
} from "../../execution/commands/index.ts";
import { type CachedKey, type Shards, setVersions } from "../../execution/cross-shard/index.ts";
import {
  type BatchId,
  compareBatchIds,
  type Decisions,
  FETCH,
  FETCH_CODEC,
  FINISH,
  FINISH_CODEC,
  FINISH_REPLY_CODEC,
  NO_BATCH,
  type SlotReport,
  versionOffsetOfEpoch,
} from "../../execution/state-machine/index.ts";
import { allShardsOf, type ClusterMap } from "../cluster/index.ts";
import { LevelGate } from "./level-gate.ts";
import { SlotTable } from "./slot-table.ts";
import type { Task } from "./tasks.ts";
import type { CoordinatorDependencies } from "./types.ts";

/** For this long after a conflict in a shard, batches expect another one there. */
const CONTENDED_MS = 1_000;
/** For this long after a shard has reported a nearly full disk, the requests that add data to it fail. */
const DISK_FULL_MS = 1_000;
const NO_SLOT = toSlot(0);
const EMPTY_FETCH = FETCH_CODEC.encode({ keys: [], scripts: [] });
/** The maximum size of a message to a shard. It leaves 1 KiB of the transport's and the log's limit for headers. */
export const MESSAGE_BYTES_MAX: number = ASSEMBLED_BYTES_MAX - 1024;
const MESSAGE_TOO_LARGE = err(
  `the keys that the request uses in one shard, and its changes there, exceed ${MESSAGE_BYTES_MAX} bytes`,
);

/** Whether the reply means that the message has had no effect, and that sending it again would not help. */
export const isRejection = (reply: Reply): reply is ErrorReply => reply.type === "error" && reply.kind === "ERR";

/** One message to one shard. */
export interface ShardMessage {
  readonly group: GroupId;
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly slot?: Slot;
}

/** What the coordinator knows about one shard. */
class Participant {
  /** The batch whose `finish` the shard has not acknowledged yet. Until it does, the shard may hold locks. */
  pendingFinish: BatchId | undefined;
  finishInFlight: BatchId | undefined;
  /** Whether the next batch may begin before the reply to the pending `finish`, because that cannot bring any news. */
  mayOverlap = false;
  /** Whether the shard's leader may defer the `finish`, because the batch has skipped its fetch (`FinishDeferral`). */
  mayDeferFinish = false;
  isDown = false;
  /** The error with which the shard has gone down, if its cause is the clocks. */
  clockError: ErrorReply | undefined;
  /** The cached keys that the last committed batch has written. The reply to its `finish` has their new version. */
  written: { readonly batch: BatchId; readonly keys: readonly CachedKey[] } | undefined;
  /** Whether the shard has acknowledged a `finish` while it counts as down. It counts as up from the next batch on. */
  isReachableAgain = false;
  /** Whether to ask for the shard's `SlotReport`. That is done with a `finish`, whose reply contains the report. */
  needsReport = false;
  /** The databases in which the shard had suspended expiry at its last `finish`. Only a `finish` changes them. */
  suspended: DatabaseSet = NO_DATABASES;
  /** The write fence, also as of the last `finish`. */
  fence: WriteFence | undefined;
  contendedUntilMs: number = Number.NEGATIVE_INFINITY;
  diskFull: { readonly error: ErrorReply; readonly untilMs: number } | undefined;
}

/**
 * The coordinator's view of the shards, which are the participants of two-phase commit. It sends them messages, and
 * tracks which of them are down and which slots they own.
 *
 * A shard never asks for the outcome of a batch. Instead, the coordinator repeats `finish` until the shard acknowledges
 * it, and sends the shard no `lock` or fetch of a later batch before that. A `prepare` may follow the `finish` at once,
 * because the shard votes no if it arrives first. A new coordinator does not know which locks its predecessor has left,
 * so it starts with a `finish` to every shard.
 */
export class Participants implements Shards {
  /** `all`, `table`, `suspended` and `fence` change only in `refresh`, so they are stable during a batch. */
  all: readonly GroupId[] = [];
  table: SlotTable = new SlotTable([]);
  suspended: DatabaseSet = NO_DATABASES;
  fence: WriteFence | undefined;
  /** Each shard's latest report of the slots that it owns. */
  readonly reports: Map<GroupId, SlotReport> = new Map();
  /** Increases whenever a report or the table changes, or a shard goes down or comes back. */
  changeCount = 0;
  readonly #deps: CoordinatorDependencies;
  readonly #gate: LevelGate;
  readonly #decisions: Decisions;
  readonly #onNewTable: () => void;
  readonly #byGroup: Map<GroupId, Participant> = new Map();
  /** The latest batch that has been committed or aborted. */
  #lastEndedBatch: BatchId;
  #map: ClusterMap;
  #isTableStale = true;
  /** Whether a shard has gone down since the last `refresh`. */
  #hasLostShard = false;

  /** The id `start` must be above the ids of all batches of earlier terms, and below those of this term. */
  constructor(deps: CoordinatorDependencies, decisions: Decisions, start: BatchId, onNewTable: () => void) {
    this.#deps = deps;
    this.#gate = new LevelGate(deps);
    this.#decisions = decisions;
    this.#onNewTable = onNewTable;
    this.#lastEndedBatch = start;
    this.#map = deps.map.current;
    for (const group of participantsIn(this.#map)) this.#byGroup.set(group, new Participant());
    this.finish(this.#byGroup.keys(), start);
  }

  /**
   * Call this before each batch, with the `BatchLoop`'s mutex held. It waits until every shard that is up has finished
   * the previous batch, and then updates `all` and `table`. With `overlaps`, it is enough that the `finish` of an
   * ordinary batch has been sent. The caller must then call `awaitFinishes` before it locks or fetches.
   */
  *refresh(overlaps = false): Task<void> {
    this.#updateFromMap();
    for (const participant of this.#byGroup.values()) {
      if (!participant.needsReport) continue;
      participant.pendingFinish ??= this.#lastEndedBatch;
      participant.mayOverlap = false;
      participant.needsReport = false;
    }
    this.resendFinishes();
    if (!this.#haveAllFinished(overlaps)) yield* this.#demandFinishes(overlaps);
    this.#hasLostShard = false;
    for (const participant of this.#byGroup.values()) {
      if (!participant.isReachableAgain || participant.pendingFinish !== undefined) continue;
      coverageProbe("coordinator: shard is back");
      participant.isReachableAgain = false;
      participant.isDown = false;
      this.#isTableStale = true;
    }
    if (this.#isTableStale) this.#rebuildTable();
    // A shard that is down may not have applied the latest change. The others agree, except after a lost quorum.
    this.suspended = NO_DATABASES;
    for (const group of this.all) if (!this.isDown(group)) this.suspended |= this.suspendedIn(group);
    for (const { fence } of this.#byGroup.values())
      if (fence !== undefined && fence.version > (this.fence?.version ?? -1)) this.fence = fence;
  }

  /** Waits until every shard that is up has finished the previous batch. Returns false if one has gone down instead. */
  *awaitFinishes(): Task<boolean> {
    if (!this.#haveAllFinished(false)) yield* this.#demandFinishes(false);
    return !this.#hasLostShard;
  }

  /** Waits for the pending finishes. Any request makes a leader propose a deferred one, and an empty fetch costs least. */
  *#demandFinishes(overlaps: boolean): Task<void> {
    for (const [group, participant] of this.#byGroup) {
      if (!participant.mayDeferFinish || participant.finishInFlight === undefined) continue;
      participant.mayDeferFinish = false;
      this.#send({ group, spec: FETCH, args: [EMPTY_FETCH] }, () => {});
    }
    yield () => this.#haveAllFinished(overlaps);
  }

  notePrepare(group: GroupId, isUnfetched: boolean): void {
    this.#participantOf(group).mayDeferFinish = isUnfetched;
  }

  lastCommitOf(group: GroupId): BatchId {
    return this.#decisions.lastCommitOf(group);
  }

  fenceOf(group: GroupId): WriteFence | undefined {
    return this.#participantOf(group).fence;
  }

  suspendedIn(group: GroupId): DatabaseSet {
    return this.#participantOf(group).suspended;
  }

  /**
   * Adds and removes shards. A new shard may have no leader yet, so it starts as down, and batches do not wait for it.
   */
  #updateFromMap(): void {
    if (this.#map === this.#deps.map.current) return;
    this.#map = this.#deps.map.current;
    const groups = participantsIn(this.#map);
    for (const group of groups) {
      if (this.#byGroup.has(group)) continue;
      this.#byGroup.set(group, Object.assign(new Participant(), { isDown: true, needsReport: true }));
    }
    for (const group of this.#byGroup.keys()) {
      if (groups.includes(group)) continue;
      this.#byGroup.delete(group);
      this.reports.delete(group);
    }
  }

  #rebuildTable(): void {
    this.#isTableStale = false;
    this.changeCount += 1;
    this.table = new SlotTable(this.reports);
    // A slot without a known owner counts as owned by a shard that is down (see `shardOf`).
    const possibleOwners = this.table.hasGaps
      ? [META_GROUP, ...[...this.#byGroup.keys()].filter((group) => this.isDown(group))]
      : [];
    this.all = [...new Set([...this.table.claims.map(({ group }) => group), ...possibleOwners])];
    this.#onNewTable();
  }

  recordReport(group: GroupId, report: SlotReport): void {
    if (report.version <= (this.reports.get(group)?.version ?? -1)) return;
    this.reports.set(group, report);
    this.#isTableStale = true;
    this.changeCount += 1;
  }

  /**
   * Makes the next `refresh` ask for the shard's report. Call this if a reply that contained the report may be lost.
   */
  requestReport(group: GroupId): void {
    const participant = this.#byGroup.get(group);
    if (participant !== undefined) participant.needsReport = true;
  }

  /** Whether every shard is up and every slot has a known owner. */
  get isEveryShardUp(): boolean {
    return !this.table.hasGaps && [...this.#byGroup.values()].every(({ isDown }) => !isDown);
  }

  #participantOf(group: GroupId): Participant {
    const participant = this.#byGroup.get(group);
    assert(participant !== undefined, "the coordinator knows every shard that it has sent a message");
    return participant;
  }

  shardOf(slot: Slot): GroupId {
    const claim = this.table.claimOf(slot);
    if (claim !== undefined) return claim.group;
    const ownerInMap = this.#deps.map.shardOf(slot) ?? META_GROUP;
    return this.all.includes(ownerInMap) && this.isDown(ownerInMap) ? ownerInMap : META_GROUP;
  }

  isDown(group: GroupId): boolean {
    return this.#byGroup.get(group)?.isDown ?? true;
  }

  downErrorOf(group: GroupId): ErrorReply | undefined {
    const { stoppedShards } = this.#deps;
    // The meta group stands for the unknown owner of a slot, and a stopped shard cannot report its slots.
    if (group === META_GROUP) return stoppedShards?.values().next().value;
    return stoppedShards?.get(group) ?? this.#byGroup.get(group)?.clockError;
  }

  /** The error for a request that needs every shard, if one of them is down for a known cause. */
  get anyDownError(): ErrorReply | undefined {
    return this.all.flatMap((group) => (this.isDown(group) ? (this.downErrorOf(group) ?? []) : []))[0];
  }

  /** A request fails if it needs a slot without a known owner, so the seeds do not matter then. */
  seedsOf(slot: Slot): readonly [number, number] {
    return this.table.claimOf(slot)?.seeds ?? [0, 0];
  }

  diskFullError(group: GroupId): ErrorReply | undefined {
    const diskFull = this.#byGroup.get(group)?.diskFull;
    return diskFull !== undefined && this.#deps.env.monotonicMs() < diskFull.untilMs ? diskFull.error : undefined;
  }

  isContended(group: GroupId): boolean {
    return this.#deps.env.monotonicMs() < this.#participantOf(group).contendedUntilMs;
  }

  /**
   * Whether even a first attempt locks its keys before it fetches them. If this node leads the shard, the `prepare`
   * follows the fetch so closely that a conflict is unlikely.
   */
  needsEarlyLocks(group: GroupId): boolean {
    return this.isContended(group) && this.#deps.replicas.get(group)?.leads !== true;
  }

  /** Call this when another writer has changed a key in the shard while a batch was using that key. */
  markContended(group: GroupId): void {
    this.#participantOf(group).contendedUntilMs = this.#deps.env.monotonicMs() + CONTENDED_MS;
  }

  /** Whether every shard has finished the previous batch, or is down. */
  #haveAllFinished(overlaps: boolean): boolean {
    for (const { pendingFinish, finishInFlight, mayOverlap, isDown } of this.#byGroup.values()) {
      if (pendingFinish === undefined || isDown) continue;
      if (!overlaps || !mayOverlap || finishInFlight !== pendingFinish) return false;
    }
    return true;
  }

  /**
   * Sends the messages concurrently and waits for all replies. The reply to a failed message is undefined. The wait is
   * bounded, because the router gives up on a shard that has had no leader for LEADER_WAIT_MS.
   */
  *sendAll(
    messages: readonly ShardMessage[],
    onRejection?: (error: ErrorReply) => void,
  ): Task<(Uint8Array | undefined)[]> {
    const replies = new Array<Uint8Array | undefined>(messages.length).fill(undefined);
    let outstanding = messages.length;
    for (const [at, message] of messages.entries()) {
      this.#send(message, (reply) => {
        if (reply.type === "bulk") replies[at] = reply.bytes;
        else this.#onFailure(message, this.#participantOf(message.group), reply);
        if (isRejection(reply)) onRejection?.(reply);
        outstanding -= 1;
      });
    }
    if (outstanding > 0) yield () => outstanding === 0;
    return replies;
  }

  /**
   * Sends one message that belongs to no batch. Unlike in `sendAll`, a failure does not mark the shard as down or full.
   */
  *sendOutsideBatch(message: ShardMessage): Task<Uint8Array | undefined> {
    let result: Reply | undefined;
    this.#send(message, (reply) => {
      result = reply;
    });
    yield () => result !== undefined;
    const reply = result as unknown as Reply;
    if (reply.type === "bulk") return reply.bytes;
    this.#warn(message, reply);
    return undefined;
  }

  #onFailure(message: ShardMessage, participant: Participant, reply: Reply): void {
    const error = reply.type === "error" ? reply : undefined;
    const untilMs = this.#deps.env.monotonicMs() + DISK_FULL_MS;
    if (error?.kind === "MISCONF") participant.diskFull = { error, untilMs };
    else if (error?.kind === "CLUSTERDOWN" || message.spec === FINISH) {
      if (!participant.isDown) this.changeCount += 1;
      this.#hasLostShard ||= !participant.isDown;
      participant.isDown = true;
      participant.clockError = error !== undefined && isAheadOfClocks(error) ? error : undefined;
      participant.isReachableAgain = false;
    }
    this.#warn(message, reply);
  }

  #warn({ group, spec }: ShardMessage, reply: Reply): void {
    const { env, warnings } = this.#deps;
    const fields = { group, operation: spec.name, error: reply.type === "error" ? reply.text : reply.type };
    warnings.log(
      env.monotonicMs(),
      "warn",
      `coordinator ${group}`,
      "a shard has failed a request of the coordinator",
      fields,
    );
  }

  /**
   * Sends `finish` for the batch to `groups`, and also to the shards that are down, to find out when they are back. The
   * shards apply the batch if its commit record has been applied here, and discard it otherwise. `written` is the
   * result of `cacheWrites`. `mayOverlap` promises that the batch changes neither slots nor the suspension of expiry.
   */
  finish(
    groups: Iterable<GroupId>,
    batch: BatchId,
    written?: ReadonlyMap<GroupId, readonly CachedKey[]>,
    mayOverlap = false,
  ): void {
    this.#lastEndedBatch = batch;
    for (const group of groups) {
      const participant = this.#participantOf(group);
      participant.pendingFinish = batch;
      participant.mayOverlap = mayOverlap;
      if (written !== undefined) participant.written = { batch, keys: written.get(group) ?? [] };
    }
    for (const participant of this.#byGroup.values())
      if (participant.isDown && !participant.isReachableAgain) participant.pendingFinish ??= batch;
    this.resendFinishes();
  }

  tick(): void {
    this.#gate.release();
    this.resendFinishes();
  }

  /** Sends every pending `finish` that is not in flight, which retries those that have failed. */
  resendFinishes(): void {
    let unfinishedCommits: readonly BatchId[] | undefined;
    for (const [group, participant] of this.#byGroup) {
      const upTo = participant.pendingFinish;
      if (upTo === undefined || participant.finishInFlight !== undefined) continue;
      participant.finishInFlight = upTo;
      const committed = this.#decisions.lastCommitOf(group);
      unfinishedCommits ??= this.#unfinishedCommits();
      const otherCommits = unfinishedCommits.filter((batch) => compareBatchIds(batch, committed) !== 0);
      const message = { group, spec: FINISH, args: [FINISH_CODEC.encode({ upTo, committed, otherCommits })] };
      this.#send(message, (reply) => {
        participant.finishInFlight = undefined;
        if (reply.type === "bulk") this.#onFinished(group, participant, upTo, reply.bytes);
        else this.#onFailure(message, participant, reply);
      });
    }
  }

  /** The committed batches that a shard may not have applied. Each shard has at most one. */
  #unfinishedCommits(): BatchId[] {
    const batches: BatchId[] = [];
    for (const [group, { pendingFinish }] of this.#byGroup) {
      const batch = pendingFinish === undefined ? NO_BATCH : this.#decisions.lastCommitOf(group);
      const isSame = (other: BatchId): boolean => compareBatchIds(batch, other) === 0;
      if (!isSame(NO_BATCH) && !batches.some(isSame)) batches.push(batch);
    }
    return batches;
  }

  #onFinished(group: GroupId, participant: Participant, upTo: BatchId, bytes: Uint8Array): void {
    const { applied, version, slots, suspended = NO_DATABASES, fence } = FINISH_REPLY_CODEC.decode(bytes);
    const versionOf = (slot: Slot): number => version + versionOffsetOfEpoch(this.table.claimOf(slot)?.epoch ?? 1);
    const { written } = participant;
    if (written !== undefined && compareBatchIds(applied, written.batch) === 0) {
      setVersions(written.keys, versionOf);
      participant.written = undefined;
    }
    participant.suspended = suspended;
    participant.fence = fence;
    if (participant.pendingFinish === upTo) participant.pendingFinish = undefined;
    if (participant.isDown) this.changeCount += 1;
    participant.isReachableAgain = participant.isDown;
    if (this.#byGroup.has(group)) this.recordReport(group, slots);
    // The next batch may have ended meanwhile. Reads wait for its `finish`, so that must not wait for a tick.
    if (participant.pendingFinish !== undefined && !participant.isDown) this.resendFinishes();
  }

  #send({ group, spec, args, slot = NO_SLOT }: ShardMessage, onReply: (reply: Reply) => void): void {
    const { env } = this.#deps;
    const complete = (reply: Reply): void => {
      onReply(reply);
      env.requestIteration();
    };
    if (args.some(({ length }) => length > MESSAGE_BYTES_MAX)) return complete(MESSAGE_TOO_LARGE);
    this.#gate.send(group, { spec, args, slot, redirect: false, allowStale: false, complete });
  }
}

const participantsIn = (map: ClusterMap): GroupId[] =>
  allShardsOf(map).flatMap(({ group }) => (group === map.coordinator ? [] : [group]));
