import type { User } from "../../access/index.ts";
import type { GroupId, Slot } from "../../base/index.ts";
import {
  type CommandSpec,
  errorReply,
  type Reply,
  scriptCallsOf,
  transactions,
  withScriptCalls,
} from "../../command/index.ts";
import type { Gate, Turn } from "../../gate/index.ts";
import { type CommandStatistics, recordReply } from "../../statistics/index.ts";
import { OpenRequest, type RequestOwner } from "../requests/index.ts";
import { isHere, type Queued } from "./queued.ts";

/** The shard's replies were thrown away, and it does not give them again. */
const ONLY_HERE = errorReply(
  "INDETERMINATE",
  "the transaction was run (PUBLISH, ...), but its reads had to be repeated for the reply and could not be",
);

/** EXEC on its way: what the shard does not answer is put between what it does. */
export class ExecRequest extends OpenRequest implements Turn {
  readonly #user: User;
  readonly #queue: readonly Queued[];
  /** Undefined when what the node answers itself costs little. */
  readonly #gate: Pick<Gate, "run"> | undefined;
  /** The client has another database when it is answered. */
  selects = false;
  #here: readonly Reply[] | undefined;
  /** Waits for the turn of what is answered here. */
  #ofShard: Reply | undefined;

  constructor(
    owner: RequestOwner,
    user: User,
    spec: CommandSpec,
    argument: Uint8Array,
    slot: Slot,
    group: GroupId,
    arrivedUs: number,
    queue: readonly Queued[],
    gate: Pick<Gate, "run"> | undefined,
  ) {
    super(owner, spec, [argument], slot, group, spec !== transactions.read, arrivedUs);
    this.#user = user;
    this.#queue = queue;
    this.#gate = gate;
  }

  override get checkedFor(): User {
    return this.#user;
  }

  /** May happen again: reads that were overtaken are read again. What is answered here, PUBLISH perhaps, has run by then. */
  override complete(reply: Reply): void {
    // An error that clients retry would make them publish twice.
    if (reply.type !== "array" || !this.#isItsOwn(reply.items))
      return super.complete(this.#here?.length ? ONLY_HERE : reply);
    // A shard answers many transactions at once: each does its part here in a turn of its own.
    if (this.#gate === undefined) this.#here ??= answersHere(this.#queue);
    else this.#here ??= this.#gate.run(this, () => answersHere(this.#queue));
    if (this.#here === undefined) {
      this.#ofShard = reply;
      return;
    }
    const calls = this.traced ? scriptCallsOf(reply) : undefined;
    super.complete(withScriptCalls(merged(this.#queue, reply.items, this.#here), calls));
  }

  /** Behind SHERD.ONCE the number may be one under which the shard has run another transaction: then it gives that one's replies. */
  #isItsOwn(ofShard: readonly Reply[]): boolean {
    return ofShard.length === this.#queue.filter((queued) => !isHere(queued)).length;
  }

  takeTurn(): boolean {
    this.complete(this.#ofShard as Reply);
    return true;
  }

  /** A queued command took as long as its transaction. */
  override count(statistics: CommandStatistics, durationUs: number): void {
    super.count(statistics, durationUs);
    if (this.reply?.type !== "array" || this.reply.items.length !== this.#queue.length) return;
    for (const [at, queued] of this.#queue.entries()) {
      if (!isHere(queued)) recordReply(statistics, queued, this.reply.items[at] as Reply, durationUs);
    }
  }
}

/** The replies of a transaction in the order of its commands. */
export const merge = (queue: readonly Queued[], ofShard: readonly Reply[]): Reply =>
  merged(queue, ofShard, answersHere(queue));

function merged(queue: readonly Queued[], ofShard: readonly Reply[], here: readonly Reply[]): Reply {
  let [nextOfShard, nextHere] = [0, 0];
  const items = queue.map((queued) => {
    if (isHere(queued)) nextHere += 1;
    else nextOfShard += 1;
    return (isHere(queued) ? here[nextHere - 1] : ofShard[nextOfShard - 1]) as Reply;
  });
  return { type: "array", items };
}

/** Runs what is answered here. */
const answersHere = (queue: readonly Queued[]): Reply[] => queue.filter(isHere).map(({ answer }) => answer());
