import { assert, type GroupId, hashSlotOf, mark, type Slot, slot as toSlot } from "../../base/index.ts";
import type { CommandSpec, ErrorReply, Reply } from "../../execution/commands/index.ts";
import { type CachedKey, type Shards, setVersions } from "../../execution/cross-shard/index.ts";
import {
  type BatchId,
  compareBatchIds,
  type Decisions,
  FINISH,
  FINISH_CODEC,
  FINISH_REPLY_CODEC,
} from "../../execution/state-machine/index.ts";
import type { CoordinatorDependencies, Task } from "./types.ts";

/** After a conflict in a shard, batches lock their keys there before they fetch them, for this long. */
const CONTENDED_MS = 1_000;
/** A shard's report of a nearly full disk is believed for this long. */
const DISK_FULL_MS = 1_000;
const NO_SLOT = toSlot(0);

/** One message to one shard. */
export interface Call {
  readonly group: GroupId;
  readonly spec: CommandSpec;
  readonly bytes: Uint8Array;
}

class Participant {
  /** The last batch that the shard may hold locks for, until it has acknowledged the `finish`. */
  unfinished: BatchId | undefined;
  isFinishInFlight = false;
  isDown = false;
  /** The cached rows that the unfinished batch has committed. They get their version from the shard's reply. */
  written: readonly CachedKey[] = [];
  seeds: readonly [number, number] = [0, 0];
  contendedUntilMs: number = Number.NEGATIVE_INFINITY;
  diskFull: { readonly error: ErrorReply; readonly untilMs: number } | undefined;
}

/**
 * The coordinator's connection to the shards. Shards never ask for an outcome. Instead, every shard that has been sent
 * a lock or a prepare is sent `finish` until it acknowledges that, and gets no other message before. A new coordinator
 * does not know what its predecessor has sent, so it starts with a `finish` to every shard.
 */
export class Participants implements Shards {
  readonly all: readonly GroupId[];
  readonly #deps: CoordinatorDependencies;
  readonly #decisions: Decisions;
  readonly #byGroup: Map<GroupId, Participant> = new Map();

  /** `start` must be higher than the batches of earlier terms, and lower than those of this one. */
  constructor(deps: CoordinatorDependencies, decisions: Decisions, start: BatchId) {
    this.#deps = deps;
    this.#decisions = decisions;
    this.all = deps.map.current.shards.map(({ group }) => group);
    for (const group of this.all) this.#byGroup.set(group, new Participant());
    this.finish(this.all, start);
  }

  #of(group: GroupId): Participant {
    const participant = this.#byGroup.get(group);
    assert(participant !== undefined, "the coordinator knows every shard that owns slots");
    return participant;
  }

  shardOf(slot: Slot): GroupId {
    const group = this.#deps.map.shardOf(hashSlotOf(slot));
    assert(group !== undefined, "every slot has a shard");
    return group;
  }

  isDown(group: GroupId): boolean {
    return this.#of(group).isDown;
  }

  seedsOf(group: GroupId): readonly [number, number] {
    return this.#of(group).seeds;
  }

  diskFullError(group: GroupId): ErrorReply | undefined {
    const { diskFull } = this.#of(group);
    return diskFull !== undefined && this.#deps.env.monotonicMs() < diskFull.untilMs ? diskFull.error : undefined;
  }

  isContended(group: GroupId): boolean {
    return this.#deps.env.monotonicMs() < this.#of(group).contendedUntilMs;
  }

  /** Another writer has changed a key in the shard while a batch was using it. */
  markContended(group: GroupId): void {
    this.#of(group).contendedUntilMs = this.#deps.env.monotonicMs() + CONTENDED_MS;
  }

  /** Whether the next batch may begin: every shard has finished the previous one, or is down. */
  get areReady(): boolean {
    for (const { unfinished, isDown } of this.#byGroup.values()) if (unfinished !== undefined && !isDown) return false;
    return true;
  }

  /**
   * Sends the calls together and waits for all replies. A reply is undefined if the call has failed. The router bounds
   * the wait: it gives up on a shard that has had no leader for LEADERLESS_HOLD_MS.
   */
  *call(calls: readonly Call[]): Task<(Uint8Array | undefined)[]> {
    const replies = new Array<Uint8Array | undefined>(calls.length).fill(undefined);
    let open = calls.length;
    for (const [at, call] of calls.entries()) {
      this.#send(call, (reply) => {
        if (reply.type === "bulk") replies[at] = reply.bytes;
        else this.#onFailure(call, reply);
        open -= 1;
      });
    }
    if (open > 0) yield () => open === 0;
    return replies;
  }

  #onFailure({ group, spec }: Call, reply: Reply): void {
    const { env, warnings } = this.#deps;
    const participant = this.#of(group);
    const error = reply.type === "error" ? reply : undefined;
    if (error?.kind === "MISCONF") participant.diskFull = { error, untilMs: env.monotonicMs() + DISK_FULL_MS };
    // The next `finish` that succeeds ends this state.
    else if (error?.kind === "CLUSTERDOWN" || spec === FINISH) participant.isDown = true;
    const fields = { group, message: spec.name, error: error?.text };
    warnings.log(env.monotonicMs(), "warn", `coordinator ${group}`, "a shard has failed a cross-shard batch", fields);
  }

  /**
   * Ends the batch in these shards, and in those that are down. They apply it if its commit record has been applied.
   */
  finish(groups: Iterable<GroupId>, batch: BatchId, written?: ReadonlyMap<GroupId, readonly CachedKey[]>): void {
    for (const group of groups) {
      const participant = this.#of(group);
      participant.unfinished = batch;
      participant.written = written?.get(group) ?? [];
    }
    for (const participant of this.#byGroup.values()) if (participant.isDown) participant.unfinished ??= batch;
    this.resendFinishes();
  }

  /** Call this on every tick, to reach the shards that have been down. */
  resendFinishes(): void {
    for (const [group, participant] of this.#byGroup) {
      const upTo = participant.unfinished;
      if (upTo === undefined || participant.isFinishInFlight) continue;
      participant.isFinishInFlight = true;
      const committed = this.#decisions.lastCommitOf(group);
      const call = { group, spec: FINISH, bytes: FINISH_CODEC.encode({ upTo, committed }) };
      this.#send(call, (reply) => {
        participant.isFinishInFlight = false;
        if (reply.type === "bulk") this.#onFinished(participant, upTo, reply.bytes);
        else this.#onFailure(call, reply);
      });
    }
  }

  #onFinished(participant: Participant, upTo: BatchId, bytes: Uint8Array): void {
    const { applied, version, seeds } = FINISH_REPLY_CODEC.decode(bytes);
    if (participant.isDown) mark("coordinator: shard is back");
    if (compareBatchIds(applied, upTo) === 0) setVersions(participant.written, version);
    participant.written = [];
    participant.seeds = seeds;
    participant.unfinished = undefined;
    participant.isDown = false;
  }

  #send({ group, spec, bytes }: Call, onReply: (reply: Reply) => void): void {
    const { env } = this.#deps;
    const args = [bytes];
    const complete = (reply: Reply): void => {
      onReply(reply);
      env.requestIteration();
    };
    this.#deps.requests().route(group, { spec, args, slot: NO_SLOT, redirect: false, stale: false, complete }, args);
  }
}
