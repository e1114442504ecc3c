import { coverageProbe, type GroupId, slot as toSlot } from "../../base/index.ts";
import { type CommandSpec, noEffectError, OK, type Reply } from "../../execution/commands/index.ts";
import {
  type BatchId,
  DESCRIBE_SHARD,
  type Decisions,
  END_RECOVERY,
  FINISH,
  FINISH_CODEC,
  NO_BATCH,
  REASSIGN_SLOTS,
  REASSIGNMENT_CODEC,
  RECOVERY_END_CODEC,
  SHARD_DESCRIPTION_CODEC,
  type ShardDescription,
} from "../../execution/state-machine/index.ts";
import { allShardsOf, layoutOf, MAP_CONFLICT, type MapEdit } from "../cluster/index.ts";
import { batchesToCommit, type Descriptions, repairSlots } from "../recovery/index.ts";
import type { Replica } from "../replica/index.ts";
import { type Task, TaskRunner } from "./tasks.ts";
import type { CoordinatorDependencies } from "./types.ts";

/** The delay after a failed attempt. Most failures mean that a group has not elected its leader yet. */
const RETRY_MS = 200;

/** A request that has not been sent yet. */
type Send = (complete: (reply: Reply) => void) => void;

/** Aborts the current attempt of the repair. */
class RepairFailure extends Error {}

/**
 * The last step of the recovery from a lost quorum (docs/inside/recovery.md). The surviving replicas may have lost the
 * ends of their logs, so the shards can disagree. The repair commits or discards each prepared batch, gives each slot
 * exactly one owner, and brings the function libraries up to date.
 *
 * The coordinator runs the repair instead of batches while the cluster map shows a recovery. Every attempt starts from
 * what the shards report, so the next leader simply continues.
 */
export class RecoveryRepair {
  readonly replica: Replica;
  readonly term: number;
  readonly #deps: CoordinatorDependencies;
  readonly #decisions: Decisions;
  readonly #recoveryNumber: number;
  /** This id is above the ids of all batches of earlier terms, and below those of this term. */
  readonly #finishUpTo: BatchId;
  readonly #runner: TaskRunner;

  /** The replica must have applied an entry of its own term, so that `decisions` has all commit records. */
  constructor(deps: CoordinatorDependencies, replica: Replica, decisions: Decisions, number: number) {
    this.replica = replica;
    this.term = replica.term;
    this.#deps = deps;
    this.#decisions = decisions;
    this.#recoveryNumber = number;
    this.#finishUpTo = { term: this.term, counter: 0 };
    this.#runner = new TaskRunner(deps.env, this.#run());
  }

  step(): void {
    this.#runner.step();
  }

  /** The coordinator drops this object when its map shows the end of the recovery. */
  *#run(): Task<never> {
    const { env, warnings } = this.#deps;
    for (;;) {
      try {
        // This node's map may be stale, so the coordinator's own log decides whether the repair is already complete. It
        // must not run again then, because clients may have written since.
        if (this.#decisions.recoveries < this.#recoveryNumber) yield* this.#repair();
        yield* this.#editMap({ recovery: { number: this.#recoveryNumber, isOver: true, emptied: [] } });
      } catch (error) {
        if (!(error instanceof RepairFailure)) throw error;
        coverageProbe("recovery: repair attempted again");
        warnings.log(env.monotonicMs(), "warn", "repair", "the recovery is waiting", { reason: error.message });
      }
      const untilMs = env.monotonicMs() + RETRY_MS;
      yield () => env.monotonicMs() >= untilMs;
    }
  }

  *#repair(): Task<void> {
    const { env, map } = this.#deps;
    const groups = allShardsOf(map.current).flatMap(({ group }) => (group === this.replica.group ? [] : [group]));
    yield* this.#finishBatches(yield* this.#describe(groups));
    const shards = yield* this.#describe(groups);
    const { claims, changed, emptied } = repairSlots(shards, layoutOf(map.current));
    if (emptied.length > 0) {
      coverageProbe("recovery: slots without a copy");
      env.log("warn", "no complete copy of these slots has survived, so they start empty", { slots: emptied });
      // The map records the loss before the slots are reassigned, because a later attempt would not notice it.
      yield* this.#editMap({ recovery: { number: this.#recoveryNumber, isOver: false, emptied } });
    }
    const { libraries, outdated } = yield* this.#newestLibraries(shards, claims);
    const reassign = (group: GroupId): Send => {
      const { version } = (shards.get(group) as ShardDescription).slots;
      const owned = claims.filter((claim) => claim.group === group);
      const message = {
        finished: this.#finishUpTo,
        version,
        owned,
        libraries: outdated.includes(group) ? libraries : undefined,
      };
      return this.#requestTo(group, REASSIGN_SLOTS, REASSIGNMENT_CODEC.encode(message));
    };
    yield* this.#sendAll([...new Set([...changed, ...outdated])].map(reassign));
    const moved = claims.map(({ from, to, group, epoch }) => ({ from, to, group, epoch }));
    if (changed.length > 0) yield* this.#editMap({ moved });
    yield* this.#logEndOfRecovery(Math.max(0, ...Array.from(shards.values(), (one) => one.highestValueId ?? 0)));
  }

  /** Returns the shards whose function libraries are outdated and, if there are any, the newest libraries. */
  *#newestLibraries(
    shards: Descriptions,
    claims: readonly { readonly group: GroupId }[],
  ): Task<{ readonly libraries: ShardDescription["libraries"]; readonly outdated: readonly GroupId[] }> {
    const versionOf = (group: GroupId): number => shards.get(group)?.libraryVersion ?? 0;
    const newest = [...shards.keys()].reduce((one, other) => (versionOf(other) > versionOf(one) ? other : one));
    const outdated = claims.map(({ group }) => group).filter((group) => versionOf(group) < versionOf(newest));
    if (outdated.length === 0) return { libraries: undefined, outdated };
    return { libraries: (yield* this.#describe([newest], true)).get(newest)?.libraries, outdated };
  }

  *#describe(groups: readonly GroupId[], withLibraries = false): Task<Descriptions> {
    const argument = Uint8Array.of(Number(withLibraries));
    const replies = yield* this.#sendAll(groups.map((group) => this.#requestTo(group, DESCRIBE_SHARD, argument)));
    const decode = (reply: Reply | undefined): ShardDescription =>
      SHARD_DESCRIPTION_CODEC.decode((reply as Reply & { type: "bulk" }).bytes);
    return new Map(groups.map((group, at) => [group, decode(replies[at])]));
  }

  /**
   * Commits or discards the prepared batch of each shard. If the attempt is interrupted, the next one must make the
   * same decisions. The commits are therefore sent first. Each of them also lists the other committed batches, because
   * a shard remembers only its latest `finish`, which may be the only evidence that a batch was committed.
   */
  *#finishBatches(shards: Descriptions): Task<void> {
    const groups = [...shards.keys()];
    const committing = this.shardsThatCommit(shards);
    const otherCommits = committing.flatMap((group) => shards.get(group)?.prepared?.id ?? []);
    const finish = (group: GroupId, committed: BatchId = NO_BATCH): Send =>
      this.#requestTo(group, FINISH, FINISH_CODEC.encode({ upTo: this.#finishUpTo, committed, otherCommits }));
    if (committing.length > 0) coverageProbe("recovery: prepared cross-shard batch committed");
    if (groups.some((group) => shards.get(group)?.prepared !== undefined && !committing.includes(group)))
      coverageProbe("recovery: prepared cross-shard batch discarded");
    yield* this.#sendAll(committing.map((group) => finish(group, shards.get(group)?.prepared?.id)));
    yield* this.#sendAll(groups.filter((group) => !committing.includes(group)).map((group) => finish(group)));
  }

  shardsThatCommit(shards: Descriptions): GroupId[] {
    return batchesToCommit(
      shards,
      [...shards.keys()].map((group) => this.#decisions.lastCommitOf(group)),
    );
  }

  *#logEndOfRecovery(highestValueId: number): Task<void> {
    const args = [RECOVERY_END_CODEC.encode({ number: this.#recoveryNumber, highestValueId })];
    const request = { spec: END_RECOVERY, args, slot: toSlot(0), redirect: false, allowStale: false };
    yield* this.#sendAll([
      (complete) => {
        const returnToSender = (): void => complete(noEffectError("TRYAGAIN", "the leader has changed"));
        this.replica.requests.submitWrite({ ...request, complete, returnToSender }, args);
      },
    ]);
  }

  /**
   * Edits the cluster map. The meta group replies with a conflict if the edit changes nothing, which counts as success.
   */
  *#editMap(edit: MapEdit): Task<void> {
    yield* this.#sendAll([
      (complete) =>
        this.#deps.proposeEdit(edit, (reply) =>
          complete(reply.type === "error" && reply.kind === MAP_CONFLICT ? OK : reply),
        ),
    ]);
  }

  #requestTo(group: GroupId, spec: CommandSpec, argument: Uint8Array): Send {
    const request = { spec, args: [argument], slot: toSlot(0), redirect: false, allowStale: false };
    return (complete) => this.#deps.requests().route(group, { ...request, complete }, request.args);
  }

  /** Sends the requests concurrently and waits for all replies. Throws `RepairFailure` if a reply is an error. */
  *#sendAll(requests: readonly Send[]): Task<Reply[]> {
    const replies: Reply[] = [];
    let outstanding = requests.length;
    for (const [at, send] of requests.entries()) {
      send((reply) => {
        replies[at] = reply;
        outstanding -= 1;
        this.#deps.env.requestIteration();
      });
    }
    if (outstanding > 0) yield () => outstanding === 0;
    for (const reply of replies) if (reply.type === "error") throw new RepairFailure(`${reply.kind} ${reply.text}`);
    return replies;
  }
}
