import type { GroupId, Slot } from "../../../base/index.ts";
import type { AdmissionControl, ScheduledWork } from "../../../execution/admission/index.ts";
import {
  type CommandSpec,
  databaseChangesOf,
  errorReply,
  type QueuedCommand,
  type Reply,
  scriptCallsOf,
  transactions,
  withScriptCalls,
} from "../../../execution/commands/index.ts";
import type { NodeApi } from "../../../node/index.ts";
import { type TransactionEvents } from "../../event-log/index.ts";
import { NOT_CONFIRMED } from "../../pubsub/index.ts";
import { type CommandStatistics, recordReply } from "../../statistics/index.ts";
import { InFlightRequest, type RequestOwner } from "../requests/index.ts";
import { isLocal, type Queued } from "./queued.ts";

/**
 * The error for a read-only transaction that was repeated and then failed, after its local commands had already run.
 */
const ONLY_LOCAL_RAN = errorReply(
  "INDETERMINATE",
  "the transaction's server commands, such as PUBLISH, have run, but its reads had to be repeated and failed",
);

/** An EXEC in flight. It runs the transaction's local commands, and merges their replies with those of the shard. */
export class ExecRequest extends InFlightRequest implements ScheduledWork {
  readonly #queue: readonly Queued[];
  /** Admission control. Undefined if the local commands are cheap. */
  readonly #admission: Pick<AdmissionControl, "runIfAdmitted"> | undefined;
  /** A proxy has made this transaction of its client's commands. The statistics and logs show those, and no EXEC. */
  isRound = false;
  /** A proxy has combined commands for different shards, none of which uses several. */
  combinesShards = false;
  /** The transaction contains SELECT, so the client's database changes when the request completes. */
  selects = false;
  /** The queued commands that the event log records. */
  events: TransactionEvents | undefined;
  /** Set if the transaction has a PUBLISH, until the confirmation of its messages has begun. */
  pubsub: NodeApi["pubsub"] | undefined;
  #areMessagesSafe = true;
  #localReplies: readonly Reply[] | undefined;
  /** The shard's reply, while the local commands wait for admission control. */
  #shardReply: Reply | undefined;

  constructor(
    owner: RequestOwner,
    spec: CommandSpec,
    argument: Uint8Array,
    slot: Slot,
    group: GroupId,
    arrivedUs: number,
    queue: readonly Queued[],
    admission: Pick<AdmissionControl, "runIfAdmitted"> | undefined,
  ) {
    super(owner, spec, [argument], slot, group, spec !== transactions.read, arrivedUs);
    this.#queue = queue;
    this.#admission = admission;
  }

  override get clientSpec(): CommandSpec {
    return this.#onlyCommand?.spec ?? super.clientSpec;
  }

  override get clientArgs(): readonly Uint8Array[] {
    return this.#onlyCommand?.args ?? super.clientArgs;
  }

  get queuedCount(): number {
    return this.#queue.length;
  }

  /** A client's own transaction also has MULTI and EXEC. */
  override get commandCount(): number {
    return this.#queue.length + (this.isRound ? 0 : 2);
  }

  override get spansShardsForOrder(): boolean {
    return this.combinesShards;
  }

  override get isProxyRound(): boolean {
    return this.isRound;
  }

  get #onlyCommand(): QueuedCommand | undefined {
    if (!this.isRound || this.#queue.length > 1) return undefined;
    const [command] = this.spec.commandsIn?.(this.args) ?? [];
    // Commands on all shards are queued as internal commands, whose arguments differ from those that the client sent.
    return command?.spec.family === "internal" && command.spec.hasUndeclaredKeys !== true ? undefined : command;
  }

  /** The commands were checked when they were queued. */
  override get isBoundToRules(): boolean {
    return true;
  }

  /**
   * May be called again if a read-only transaction is repeated. The local commands, such as PUBLISH, run only the first
   * time.
   */
  protected override replyForClient(reply: Reply): Reply | undefined {
    // Once the local commands have run, an error that clients retry would make them publish twice.
    if (reply.type !== "array" || !this.#matchesQueue(reply.items))
      return this.#localReplies?.length ? ONLY_LOCAL_RAN : reply;
    // Each transaction's expensive local commands pass admission control separately, because a shard may complete many
    // transactions in one iteration.
    if (this.#admission === undefined) this.#localReplies ??= runLocalCommands(this.#queue);
    else this.#localReplies ??= this.#admission.runIfAdmitted(this, () => runLocalCommands(this.#queue));
    if (this.#localReplies === undefined) {
      this.#shardReply = reply;
      return undefined;
    }
    const { pubsub } = this;
    this.pubsub = undefined;
    if (pubsub?.confirms === true) {
      pubsub.confirm((isSafe) => {
        this.#areMessagesSafe = isSafe;
        this.complete(reply);
      });
      return undefined;
    }
    if (!this.#areMessagesSafe) return NOT_CONFIRMED;
    const calls = this.traced || databaseChangesOf(reply) !== undefined ? scriptCallsOf(reply) : undefined;
    return withScriptCalls(mergeReplies(this.#queue, reply.items, this.#localReplies), calls);
  }

  /**
   * Whether the shard has sent one reply for each queued command. It may not have if the client has reused a sequence
   * number of SHERD.ONCE, because the shard then returns the stored replies of another transaction.
   */
  #matchesQueue(shardReplies: readonly Reply[]): boolean {
    return shardReplies.length === this.#queue.filter((queued) => !isLocal(queued)).length;
  }

  runTimeSlice(): boolean {
    this.complete(this.#shardReply as Reply);
    return true;
  }

  /** Each queued command is recorded with the duration of the whole transaction. */
  override recordStatistics(statistics: CommandStatistics, durationUs: number): void {
    if (!this.isRound) super.recordStatistics(statistics, durationUs);
    if (this.reply?.type !== "array" || this.reply.items.length !== this.#queue.length) return;
    for (const [at, queued] of this.#queue.entries()) {
      if (!isLocal(queued)) recordReply(statistics, queued, this.reply.items[at] as Reply, durationUs);
    }
  }
}

/** Runs the local commands, and merges their replies with the shard's in the order of the transaction. */
export const runLocalAndMerge = (queue: readonly Queued[], shardReplies: readonly Reply[]): Reply =>
  mergeReplies(queue, shardReplies, runLocalCommands(queue));

function mergeReplies(queue: readonly Queued[], shardReplies: readonly Reply[], localReplies: readonly Reply[]): Reply {
  let [nextShard, nextLocal] = [0, 0];
  const items = queue.map((queued) => {
    if (isLocal(queued)) nextLocal += 1;
    else nextShard += 1;
    return (isLocal(queued) ? localReplies[nextLocal - 1] : shardReplies[nextShard - 1]) as Reply;
  });
  return { type: "array", items };
}

/** Runs the local commands. */
const runLocalCommands = (queue: readonly Queued[]): Reply[] =>
  queue.filter(isLocal).map(({ runLocally }) => runLocally());
