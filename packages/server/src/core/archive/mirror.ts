/** Replays a timeline without an end, in rounds that have whole transactions. docs/inside/archive.md explains the rules. */

import { assert, entryIndexOf, type GroupId, LSN_END, type Lsn, lsnAt, minLsn } from "../base/index.ts";
import {
  type BatchId,
  compareBatchIds,
  type Decisions,
  FINISH_CODEC,
  NO_BATCH,
  Opcode,
  tryDecode,
} from "../execution/state-machine/index.ts";
import { BOOTSTRAP, type Entry } from "../raft/index.ts";
import { type ClusterMap, shardInfoOf } from "../replication/cluster/index.ts";
import { MirrorChanges } from "./mirror-changes.ts";
import { MirrorLog } from "./mirror-log.ts";
import { RoundChanges } from "./mirror-round.ts";
import { MirrorView } from "./mirror-view.ts";
import { type LoggedOperation, OperationReader } from "./operation-reader.ts";
import { checkOwners, type Replay } from "./replay.ts";
import { cannotReplay } from "./replay-error.ts";
import type { ReplayedGroup } from "./replayed-group.ts";
import type { RoundsState } from "./rounds.ts";
import { type StoreTask, waitFor } from "./store-task.ts";
import type { LogRun } from "./types.ts";

/** Beyond this much unapplied log, only groups without entries take a segment. The others read it again later. */
const UNAPPLIED_BYTES_MAX: number = 64 * 1024 * 1024;
/** A round also ends at this many changed pages, because a small command can write many. */
const ROUND_PAGES_MAX = 16_384;
const firstLsn = (): Lsn => lsnAt(BOOTSTRAP.index + 1);
const NO_END = Number.POSITIVE_INFINITY;

/** A round ends with the command or cross-shard batch that reaches a limit. */
export interface RoundLimits {
  readonly keysMax: number;
  readonly logBytesMax: number;
}

export interface MirrorPoint {
  /** Each group, with the LSN of its first command that the state lacks. */
  readonly lsns: readonly (readonly [group: number, lsn: Lsn])[];
  /** A group up to this id that has no LSN has been removed. */
  readonly lastGroup: number;
  /** The state has all writes that the source had acknowledged at this time, by the source's clocks. */
  readonly timeMs: number;
}

/**
 * A goal with limits and a time is reached at the first of them. `point` must be one that a mirror of the same timeline
 * has had while it was whole.
 */
export type MirrorGoal =
  | { readonly limits: RoundLimits }
  | { readonly toMs: number; readonly limits?: RoundLimits }
  | { readonly point: MirrorPoint };

export interface MirroredSegment {
  readonly number: number;
  readonly state: RoundsState;
  readonly map: ClusterMap;
  readonly runs: readonly LogRun[];
}

const isBefore = (one: BatchId, other: BatchId): boolean => compareBatchIds(one, other) < 0;
const limitsOf = (goal: MirrorGoal): RoundLimits | undefined => ("limits" in goal ? goal.limits : undefined);
const earliestOf = (logs: readonly MirrorLog[]): MirrorLog | undefined =>
  logs.reduce((first, log) => (log.nextMs < (first as MirrorLog).nextMs ? log : first), logs[0]);

/** Returns the LSN before which the group stops at the point. */
export const endLsnOf = ({ lsns, lastGroup }: MirrorPoint, group: GroupId): Lsn =>
  lsns.find(([id]) => id === group)?.[1] ?? (group <= lastGroup ? LSN_END : firstLsn());

/**
 * The caller loads a base into the replay, and calls `advance` and `add` in turns. While the mirror `isWhole`, the
 * caller may call `pin` once, and from then on `endRound`. Only one task may run at a time.
 */
export class Mirror {
  readonly #replay: Replay;
  readonly #unappliedBytesMax: number;
  readonly #logs: Map<GroupId, MirrorLog> = new Map();
  /** The shards whose next command applies a cross-shard batch. */
  readonly #waiting: Set<MirrorLog> = new Set();
  readonly #finishes: WeakMap<Entry, readonly LoggedOperation[]> = new WeakMap();
  /** The first segment that no group has read, and the state of the one before it. */
  #unreadSegment: number;
  #newest: Pick<RoundsState, "positions" | "lastGroup"> = { positions: [], lastGroup: 0 };
  #timeMs = 0;
  #runningMs = 0;
  #changes: MirrorChanges | undefined;
  #roundBytes = 0;
  #hasApplied = false;
  #view: MirrorView | undefined;
  #previousView: MirrorView | undefined;

  constructor(replay: Replay, firstSegment: number, unappliedBytesMax: number = UNAPPLIED_BYTES_MAX) {
    this.#replay = replay;
    this.#unreadSegment = firstSegment;
    this.#unappliedBytesMax = unappliedBytesMax;
    for (const [group, { machine }] of replay.groups)
      this.#logs.set(group, new MirrorLog(group, machine.applied.index, firstSegment));
  }

  get point(): MirrorPoint {
    const lsns = Array.from(this.#logs.keys(), (group) => [group, this.#lsnOf(group)] as const);
    return { lsns, lastGroup: this.#newest.lastGroup, timeMs: this.#timeMs };
  }

  /** Tells an observer of rows the archive's time of the running command. Its entry's timestamp can be earlier. */
  get runningMs(): number {
    return this.#runningMs;
  }

  /** `advance` never asks for an earlier segment than this one. */
  get oldestSegment(): number {
    return Math.min(this.#unreadSegment, ...Array.from(this.#logs.values(), ({ nextSegment }) => nextSegment));
  }

  /** Whether a command has been applied since the last round. */
  get hasApplied(): boolean {
    return this.#hasApplied;
  }

  /** Whether each cross-shard batch is applied in all of its shards or in none. */
  get isWhole(): boolean {
    const last = this.#decisions?.lastCommit ?? NO_BATCH;
    const applied = Array.from(this.#replay.groups.values(), ({ machine }) => machine.lastAppliedBatch);
    const unfinished = [...this.#logs.keys()].flatMap((group) => this.unfinishedBatchOf(group) ?? []);
    if (unfinished.length === 0 && !this.#lacksParticipant) return applied.every((batch) => !isBefore(last, batch));
    return applied.every((batch) => isBefore(batch, last)) && unfinished.every((batch) => !isBefore(batch, last));
  }

  /** Takes the segment that `advance` has asked for. */
  add({ number, state, map, runs }: MirroredSegment): void {
    if (number === this.#unreadSegment) {
      const starts = [
        ...runs.map(({ group, entries }) => ({ group, index: (entries[0] as Entry).index - 1 })),
        ...state.positions,
      ];
      // Any other group that the base lacks is an empty shard that was removed while the base was copied.
      for (const { group, index } of starts) {
        if (index === BOOTSTRAP.index && !this.#logs.has(group))
          this.#logs.set(group, new MirrorLog(group, index, number));
      }
      this.#replay.deps = { ...this.#replay.deps, map };
      this.#newest = state;
      this.#unreadSegment += 1;
    }
    const logs = [...this.#logs.values()];
    const hasRoom = logs.reduce((sum, { bytes }) => sum + bytes, 0) < this.#unappliedBytesMax;
    for (const log of logs) if (log.nextSegment === number && (hasRoom || log.isEmpty)) log.add(runs, state);
  }

  /** Takes the time from the archive's head, which says that no entry up to `toMs` follows this segment. */
  extend(segment: number, toMs: number): void {
    for (const log of this.#logs.values()) if (log.nextSegment > segment) log.confirm(toMs);
  }

  /** Returns the number of the segment that it needs next, or undefined once it has reached the goal and is whole. */
  *advance(goal: MirrorGoal): StoreTask<number | undefined> {
    const ends = new Map(
      "point" in goal ? Array.from(this.#logs.keys(), (group) => [group, endLsnOf(goal.point, group)]) : [],
    );
    for (;;) {
      this.#forgetRemoved();
      const logs = [...this.#logs.values()].filter(({ group }) => this.#lsnOf(group) < (ends.get(group) ?? LSN_END));
      if ("point" in goal && logs.length === 0) return this.#arriveAt(goal.point);
      if (this.#lacksParticipant && !("point" in goal && goal.point.lastGroup <= this.#newest.lastGroup))
        return this.#unreadSegment;
      const unfinished = logs.filter(({ group }) => this.unfinishedBatchOf(group) !== undefined);
      const readable = logs.filter((log) => !(log.hasEnded && log.isEmpty));
      if (unfinished.length === 0 && !("point" in goal)) this.noteTime((earliestOf(readable)?.nextMs ?? 0) - 1);
      if (this.#hasReached(goal) && this.isWhole) return undefined;
      const running = unfinished.filter((log) => !this.#waiting.has(log) && readable.includes(log));
      if (unfinished.length > 0 && running.length === 0) {
        for (const log of unfinished) yield* this.#finish(log);
        continue;
      }
      const candidates = running.length > 0 ? running : readable;
      const first = earliestOf(candidates);
      // A shard whose clock is behind reaches a batch before the time of its commit record.
      const log =
        first && this.#waiting.has(first)
          ? logs.find(({ group }) => group === this.#replay.deps.map.coordinator)
          : first;
      if (log === undefined) throw cannotReplay("its logs do not lead to the position of the standby");
      if (log.isEmpty) return log.nextSegment;
      if (!this.#replay.groups.has(log.group) && !(yield* this.#create(log.group))) return this.#unreadSegment;
      const toMs = earliestOf(candidates.filter((other) => other !== log))?.nextMs ?? NO_END;
      yield* this.#step(log, goal, Math.min(toMs, "toMs" in goal ? goal.toMs : NO_END), ends.get(log.group) ?? LSN_END);
    }
  }

  noteTime(timeMs: number): void {
    this.#timeMs = Math.max(this.#timeMs, timeMs);
  }

  /** Returns the last batch whose commit record names the shard, unless the shard has applied its `finish`. */
  unfinishedBatchOf(group: GroupId): BatchId | undefined {
    const batch = this.#decisions?.lastCommitOf(group) ?? NO_BATCH;
    const machine = this.#replay.groups.get(group)?.machine;
    const order = compareBatchIds(machine?.lastBatch ?? NO_BATCH, batch);
    return order < 0 || (order === 0 && machine?.lockingBatch?.prepared !== undefined) ? batch : undefined;
  }

  /** Whether the shard's next command, which is in this entry, applies a prepared batch. */
  appliesBatch({ group, machine }: ReplayedGroup, entry: Entry): boolean {
    const batch = machine.lockingBatch?.prepared?.batch;
    if (batch === undefined) return false;
    const finishes = this.#finishes.get(entry) ?? new OperationReader(group, [Opcode.finish]).read(entry);
    this.#finishes.set(entry, finishes);
    const next = finishes.find(({ lsn }) => lsn === machine.applied.lsn);
    const finish = next && tryDecode(FINISH_CODEC, next.args[0] as Uint8Array);
    return finish !== undefined && compareBatchIds(finish.committed, batch) === 0;
  }

  /** Returns the present state, and begins a round. */
  *pin(): StoreTask<MirrorView> {
    assert(this.isWhole, "a round ends between two cross-shard batches");
    const { groups, deps } = this.#replay;
    const shards = [...groups.values()].filter(({ group, slots }) => this.#logs.has(group) && slots.length > 0);
    checkOwners(shards);
    this.#previousView?.close();
    this.#previousView = this.#view;
    for (const [group, shard] of groups) {
      if (this.#logs.has(group) || this.#previousView?.shards.includes(shard) === true) continue;
      groups.delete(group);
      yield* waitFor((done) => deps.store.dropKeyspace(shard.keyspace, done));
    }
    this.#view = yield* MirrorView.pin(deps.store, shards);
    this.#changes = new MirrorChanges(deps.env);
    for (const shard of groups.values()) this.#changes.observe(shard);
    this.#roundBytes = 0;
    this.#hasApplied = false;
    return this.#view;
  }

  *endRound(): StoreTask<RoundChanges> {
    const [changes, before] = [this.#changes, this.#view];
    assert(changes !== undefined && before !== undefined, "the first round begins with a pin");
    return new RoundChanges(changes, before, this.#hasApplied ? yield* this.pin() : before);
  }

  get #decisions(): Decisions | undefined {
    return this.#replay.groups.get(this.#replay.deps.map.coordinator as GroupId)?.machine.decisions;
  }

  /** A commit record can name a shard that is so new that only a later segment lists it. */
  get #lacksParticipant(): boolean {
    return (this.#decisions?.highestParticipant ?? 0) > this.#newest.lastGroup;
  }

  #lsnOf(group: GroupId): Lsn {
    return this.#replay.groups.get(group)?.machine.applied.lsn ?? firstLsn();
  }

  #hasReached(goal: MirrorGoal): boolean {
    if ("toMs" in goal && this.#timeMs >= goal.toMs) return true;
    const limits = limitsOf(goal);
    if (limits === undefined) return false;
    const { keyCount, pageCount } = this.#changes as MirrorChanges;
    return keyCount >= limits.keysMax || pageCount >= ROUND_PAGES_MAX || this.#roundBytes >= limits.logBytesMax;
  }

  #arriveAt(point: MirrorPoint): number | undefined {
    if (this.#newest.lastGroup < point.lastGroup) return this.#unreadSegment;
    if (!this.isWhole || [...this.#logs.keys()].some((group) => this.#lsnOf(group) !== endLsnOf(point, group)))
      throw cannotReplay("its base does not lead to the position of the standby");
    this.noteTime(point.timeMs);
    return undefined;
  }

  #forgetRemoved(): void {
    for (const { group, hasEnded, isEmpty } of this.#logs.values())
      if (hasEnded && isEmpty && (this.#replay.groups.get(group)?.slots.length ?? 0) === 0) this.#logs.delete(group);
  }

  /** A segment's map can be older than its entries. A new shard waits for a map with the level at which it began. */
  *#create(group: GroupId): StoreTask<boolean> {
    const exists = this.#newest.positions.some((position) => position.group === group);
    if (exists && shardInfoOf(this.#replay.deps.map, group) === undefined) return false;
    const shard = yield* this.#replay.create(group);
    this.#changes?.observe(shard);
    return true;
  }

  /** Applies at least one command, unless that would apply a batch. It stops after a commit record. */
  *#step(log: MirrorLog, goal: MirrorGoal, toMs: number, goalLsn: Lsn): StoreTask {
    const { entries, endLsn } = log.peek(toMs, (limitsOf(goal)?.logBytesMax ?? NO_END) - this.#roundBytes);
    const [startLsn, lastCommit] = [this.#lsnOf(log.group), this.#decisions?.lastCommit];
    const isUnfinished = this.unfinishedBatchOf(log.group) !== undefined;
    yield* this.#apply(log, entries, isUnfinished, (shard, lsn) => {
      if (lsn >= minLsn(endLsn, goalLsn) || this.#decisions?.lastCommit !== lastCommit) return false;
      if (lsn > startLsn && this.#hasReached(goal)) return false;
      if (isUnfinished && this.unfinishedBatchOf(log.group) === undefined) return false;
      const entry = entries[shard.machine.applied.index + 1 - (entries[0] as Entry).index] as Entry;
      if (!this.appliesBatch(shard, entry)) return true;
      this.#waiting.add(log);
      return false;
    });
  }

  *#finish(log: MirrorLog): StoreTask {
    const startLsn = this.#lsnOf(log.group);
    // A shard may be removed before the `finish` of its last handover is archived. `pin` checks the owners.
    if (!this.#waiting.delete(log)) this.#logs.delete(log.group);
    else yield* this.#apply(log, log.peek(0, 0).entries, true, (_shard, lsn) => lsn === startLsn);
  }

  /** A shard that `runsAhead` of the others, for a batch, applies entries that a restore includes before their time. */
  *#apply(
    log: MirrorLog,
    entries: readonly Entry[],
    runsAhead: boolean,
    includes: (shard: ReplayedGroup, lsn: Lsn) => boolean,
  ): StoreTask {
    const { group } = log;
    const startLsn = this.#lsnOf(group);
    const timed = (shard: ReplayedGroup, lsn: Lsn): boolean => {
      if (!includes(shard, lsn)) return false;
      const timeMs = log.timeOf(entryIndexOf(lsn));
      this.#runningMs = timeMs;
      this.#changes?.setTimes(runsAhead ? this.#timeMs : timeMs - 1, timeMs);
      return true;
    };
    yield* this.#replay.apply({ group, entries }, { includes: timed });
    this.#hasApplied ||= this.#lsnOf(group) > startLsn;
    this.#roundBytes += log.dropThrough(entryIndexOf(this.#lsnOf(group)) - 1);
  }
}
