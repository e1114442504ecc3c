import {
  ASSEMBLED_BYTES_MAX,
  assert,
  coverageProbe,
  type GroupId,
  META_GROUP,
  type Slot,
  slot as toSlot,
} from "../../base/index.ts";
import { type CommandSpec, type ErrorReply, err, type Reply } from "../../execution/commands/index.ts";
import { type CachedKey, type Shards, setVersions } from "../../execution/cross-shard/index.ts";
import {
  type BatchId,
  compareBatchIds,
  type Decisions,
  FINISH,
  FINISH_CODEC,
  FINISH_REPLY_CODEC,
  NO_BATCH,
  type SlotReport,
  versionOffsetOfEpoch,
} from "../../execution/state-machine/index.ts";
import { allShardsOf, type ClusterMap } from "../cluster/index.ts";
import { SlotTable } from "./slot-table.ts";
import type { Task } from "./tasks.ts";
import type { CoordinatorDependencies } from "./types.ts";

/** After a conflict in a shard, batches lock their keys there before they fetch them, for this long. */
const CONTENDED_MS = 1_000;
/** A shard's report of a nearly full disk is believed for this long. */
const DISK_FULL_MS = 1_000;
const NO_SLOT = toSlot(0);
/** Links and logs take no larger message. The rest is left for headers. */
export const MESSAGE_BYTES_MAX: number = ASSEMBLED_BYTES_MAX - 1024;
const MESSAGE_TOO_LARGE = err(
  `the keys that the request uses in one shard, and its changes there, exceed ${MESSAGE_BYTES_MAX} bytes`,
);

/** Whether a message that has got this reply has had no effect, and would get the same reply again. */
export const isRejection = (reply: Reply): reply is ErrorReply => reply.type === "error" && reply.kind === "ERR";

/** One message to one shard. */
export interface ShardMessage {
  readonly group: GroupId;
  readonly spec: CommandSpec;
  readonly args: readonly Uint8Array[];
  readonly slot?: Slot;
}

class Participant {
  /** The last batch that the shard may hold locks for, until it has acknowledged the `finish`. */
  pendingFinish: BatchId | undefined;
  isFinishInFlight = false;
  isDown = false;
  /** The cached rows that the unfinished batch has committed. They get their version from the shard's reply. */
  written: readonly CachedKey[] = [];
  /** It was down and has acknowledged a `finish`. It counts as up from the next batch on. */
  isReachableAgain = false;
  needsReport = false;
  contendedUntilMs: number = Number.NEGATIVE_INFINITY;
  diskFull: { readonly error: ErrorReply; readonly untilMs: number } | undefined;
}

/**
 * The coordinator's connection to the shards. Shards never ask for an outcome. Instead, every shard that has been sent
 * a lock or a prepare is sent `finish` until it acknowledges that, and gets no other message before. A new coordinator
 * does not know what its predecessor has sent, so it starts with a `finish` to every shard.
 */
export class Participants implements Shards {
  /** These two change only in `refresh`, so that they are stable during a batch. */
  all: readonly GroupId[] = [];
  table: SlotTable = new SlotTable([]);
  /** The latest report of each shard that has sent one. */
  readonly reports: Map<GroupId, SlotReport> = new Map();
  /** Counts the changes of the reports, of the table, and of which shards are down. */
  changeCount = 0;
  readonly #deps: CoordinatorDependencies;
  readonly #decisions: Decisions;
  readonly #onNewTable: () => void;
  readonly #byGroup: Map<GroupId, Participant> = new Map();
  /** The latest batch that has ended. */
  #lastEndedBatch: BatchId;
  #map: ClusterMap;
  #isTableStale = true;

  /** `start` must be higher than the batches of earlier terms, and lower than those of this one. */
  constructor(deps: CoordinatorDependencies, decisions: Decisions, start: BatchId, onNewTable: () => void) {
    this.#deps = deps;
    this.#decisions = decisions;
    this.#onNewTable = onNewTable;
    this.#lastEndedBatch = start;
    this.#map = deps.map.current;
    for (const group of groupsOf(this.#map)) this.#byGroup.set(group, new Participant());
    this.finish(this.#byGroup.keys(), start);
  }

  /** Waits until the next batch may begin, and takes in what has changed. The caller must hold the mutex of batches. */
  *refresh(): Task<void> {
    this.#updateFromMap();
    for (const participant of this.#byGroup.values()) {
      if (participant.needsReport) participant.pendingFinish ??= this.#lastEndedBatch;
      participant.needsReport = false;
    }
    this.resendFinishes();
    if (!this.#haveAllFinished()) yield () => this.#haveAllFinished();
    for (const participant of this.#byGroup.values()) {
      if (!participant.isReachableAgain || participant.pendingFinish !== undefined) continue;
      coverageProbe("coordinator: shard is back");
      participant.isReachableAgain = false;
      participant.isDown = false;
      this.#isTableStale = true;
    }
    if (this.#isTableStale) this.#rebuildTable();
  }

  /** A shard that has just been created has no leader yet, so batches do not wait for it. */
  #updateFromMap(): void {
    if (this.#map === this.#deps.map.current) return;
    this.#map = this.#deps.map.current;
    const groups = groupsOf(this.#map);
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
    const unknown = this.table.hasGaps
      ? [META_GROUP, ...[...this.#byGroup.keys()].filter((group) => this.isDown(group))]
      : [];
    this.all = [...new Set([...this.table.claims.map(({ group }) => group), ...unknown])];
    this.#onNewTable();
  }

  recordReport(group: GroupId, report: SlotReport): void {
    if (report.version <= (this.reports.get(group)?.version ?? -1)) return;
    this.reports.set(group, report);
    this.#isTableStale = true;
    this.changeCount += 1;
  }

  /** The shard's report may have changed unseen. The next `refresh` asks for it. */
  requestReport(group: GroupId): void {
    const participant = this.#byGroup.get(group);
    if (participant !== undefined) participant.needsReport = true;
  }

  /** Every shard answers, so that the table and the reports are complete. */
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
    const listed = this.#deps.map.shardOf(slot) ?? META_GROUP;
    return this.all.includes(listed) && this.isDown(listed) ? listed : META_GROUP;
  }

  isDown(group: GroupId): boolean {
    return this.#byGroup.get(group)?.isDown ?? true;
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

  /** Another writer has changed a key in the shard while a batch was using it. */
  markContended(group: GroupId): void {
    this.#participantOf(group).contendedUntilMs = this.#deps.env.monotonicMs() + CONTENDED_MS;
  }

  /** Whether every shard has finished the previous batch, or is down. */
  #haveAllFinished(): boolean {
    for (const { pendingFinish, isDown } of this.#byGroup.values())
      if (pendingFinish !== undefined && !isDown) return false;
    return true;
  }

  /**
   * Sends the calls together and waits for all replies. A reply is undefined if the call has failed. The router bounds
   * the wait: it gives up on a shard that has had no leader for LEADERLESS_HOLD_MS.
   */
  *sendAll(
    calls: readonly ShardMessage[],
    onRejection?: (error: ErrorReply) => void,
  ): Task<(Uint8Array | undefined)[]> {
    const replies = new Array<Uint8Array | undefined>(calls.length).fill(undefined);
    let open = calls.length;
    for (const [at, call] of calls.entries()) {
      this.#send(call, (reply) => {
        if (reply.type === "bulk") replies[at] = reply.bytes;
        else this.#onFailure(call, this.#participantOf(call.group), reply);
        if (isRejection(reply)) onRejection?.(reply);
        open -= 1;
      });
    }
    if (open > 0) yield () => open === 0;
    return replies;
  }

  /** Like `call`, for a message outside of batches. Its failure does not affect them. */
  *sendOutsideBatch(call: ShardMessage): Task<Uint8Array | undefined> {
    let result: Reply | undefined;
    this.#send(call, (reply) => {
      result = reply;
    });
    yield () => result !== undefined;
    const reply = result as unknown as Reply;
    if (reply.type === "bulk") return reply.bytes;
    this.#warn(call, reply);
    return undefined;
  }

  #onFailure(call: ShardMessage, participant: Participant, reply: Reply): void {
    const error = reply.type === "error" ? reply : undefined;
    const untilMs = this.#deps.env.monotonicMs() + DISK_FULL_MS;
    if (error?.kind === "MISCONF") participant.diskFull = { error, untilMs };
    else if (error?.kind === "CLUSTERDOWN" || call.spec === FINISH) {
      if (!participant.isDown) this.changeCount += 1;
      participant.isDown = true;
      participant.isReachableAgain = false;
    }
    this.#warn(call, reply);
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
   * Ends the batch in these shards, and in those that are down. They apply it if its commit record has been applied.
   */
  finish(groups: Iterable<GroupId>, batch: BatchId, written?: ReadonlyMap<GroupId, readonly CachedKey[]>): void {
    this.#lastEndedBatch = batch;
    for (const group of groups) {
      const participant = this.#participantOf(group);
      participant.pendingFinish = batch;
      participant.written = written?.get(group) ?? [];
    }
    for (const participant of this.#byGroup.values())
      if (participant.isDown && !participant.isReachableAgain) participant.pendingFinish ??= batch;
    this.resendFinishes();
  }

  /** Call this on every tick, to reach the shards that have been down. */
  resendFinishes(): void {
    let unfinishedCommits: readonly BatchId[] | undefined;
    for (const [group, participant] of this.#byGroup) {
      const upTo = participant.pendingFinish;
      if (upTo === undefined || participant.isFinishInFlight) continue;
      participant.isFinishInFlight = true;
      const committed = this.#decisions.lastCommitOf(group);
      unfinishedCommits ??= this.#unfinishedCommits();
      const otherCommits = unfinishedCommits.filter((batch) => compareBatchIds(batch, committed) !== 0);
      const call = { group, spec: FINISH, args: [FINISH_CODEC.encode({ upTo, committed, otherCommits })] };
      this.#send(call, (reply) => {
        participant.isFinishInFlight = false;
        if (reply.type === "bulk") this.#onFinished(group, participant, upTo, reply.bytes);
        else this.#onFailure(call, participant, reply);
      });
    }
  }

  /** The committed batches that a shard may not have applied. That is only the latest one, unless a shard is down. */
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
    const { applied, version, slots } = FINISH_REPLY_CODEC.decode(bytes);
    const versionOf = (slot: Slot): number => version + versionOffsetOfEpoch(this.table.claimOf(slot)?.epoch ?? 1);
    if (compareBatchIds(applied, upTo) === 0) setVersions(participant.written, versionOf);
    participant.written = [];
    if (participant.pendingFinish === upTo) participant.pendingFinish = undefined;
    if (participant.isDown) this.changeCount += 1;
    participant.isReachableAgain = participant.isDown;
    if (this.#byGroup.has(group)) this.recordReport(group, slots);
  }

  #send({ group, spec, args, slot = NO_SLOT }: ShardMessage, onReply: (reply: Reply) => void): void {
    const { env } = this.#deps;
    const complete = (reply: Reply): void => {
      onReply(reply);
      env.requestIteration();
    };
    if (args.some(({ length }) => length > MESSAGE_BYTES_MAX)) return complete(MESSAGE_TOO_LARGE);
    this.#deps.requests().route(group, { spec, args, slot, redirect: false, stale: false, complete }, args);
  }
}

const groupsOf = (map: ClusterMap): GroupId[] =>
  allShardsOf(map).flatMap(({ group }) => (group === map.coordinator ? [] : [group]));
