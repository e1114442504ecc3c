import type { User } from "../../access/index.ts";
import {
  databaseOf,
  type GroupId,
  hashSlotOf,
  inAnySlots,
  type Slot,
  saysAnySlots,
  TRANSACTION_BYTES_MAX,
  TRANSACTION_COMMANDS_MAX,
} from "../../base/index.ts";
import {
  apart,
  type CommandSpec,
  CostsTogether,
  type ErrorReply,
  err,
  type Reply,
  type ShardOf,
  TransactionEncoder,
  transactions,
} from "../../command/index.ts";
import type { InputBudget } from "../../resp/index.ts";
import { CostlyAnswers, type Queued } from "./queued.ts";

/** What a queued argument that the node keeps itself takes beyond its bytes. */
export const TRANSACTION_ARGUMENT_OVERHEAD_BYTES = 100;

export const NO_ROOM: ErrorReply = err("the node holds too much unfinished input; try again");
export const TOO_LARGE: ErrorReply = err(
  `the transaction is too large: at most ${TRANSACTION_COMMANDS_MAX} commands and ${TRANSACTION_BYTES_MAX} bytes are allowed`,
);

/** Of a command's first key; without one: a script that runs wherever the other keys are. */
interface Place {
  readonly key: Uint8Array | undefined;
  readonly slot: Slot;
  readonly group: GroupId;
}

/** The commands that one client has queued since MULTI. */
export class Multi {
  /** Who queues; another object when the user's rules have changed. */
  readonly user: User | undefined;
  /** That of the next command: SELECT may be queued. */
  database: number;
  encoder: TransactionEncoder = new TransactionEncoder();
  /** Of what it has. */
  costs: CostsTogether = new CostsTogether(true);
  queue: Queued[] = [];
  readonly costly: CostlyAnswers;
  /** SELECT is among the queued commands. */
  selects = false;
  /** What the queued commands take of the memory that all clients share for input. */
  takenBytes = 0;
  /** Commands whose answers may be large whatever was sent. */
  limited = 0;
  /** A command could not be queued: EXEC will run none. */
  aborted = false;
  /** The command that all of them become on the shard. */
  spec: CommandSpec = transactions.read;
  at: Place | undefined;
  /** What EXEC answers when the keys are too far apart. */
  crossing: Reply | undefined;
  readonly #input: InputBudget;
  readonly #shardOf: ShardOf | undefined;

  /** `shardOf`: how far apart the keys may lie. `nowMs`: a monotonic clock. */
  constructor(
    { user, database }: { readonly user: User | undefined; readonly database: number },
    input: InputBudget,
    shardOf: ShardOf | undefined,
    nowMs: () => number,
  ) {
    this.user = user;
    this.database = database;
    this.#shardOf = shardOf;
    this.#input = input;
    this.costly = new CostlyAnswers(nowMs);
  }

  /** What was queued is of no use any more. */
  abort(): void {
    this.end();
    this.aborted = true;
    this.encoder = new TransactionEncoder();
    this.costs = new CostsTogether(true);
    this.queue = [];
    this.limited = 0;
  }

  /** Gives back the memory. */
  end(): void {
    this.#input.give(this.takenBytes);
    this.takenBytes = 0;
  }

  /** Queues a command for the shard; or why not. */
  add(spec: CommandSpec, args: readonly Uint8Array[], place: Place): ErrorReply | undefined {
    const refusal = this.#take(args, 0, spec);
    if (refusal !== undefined || this.aborted) return refusal;
    if (spec.flags.includes("denyoom")) this.spec = transactions.grow;
    else if (spec.flags.includes("write") && this.spec === transactions.read) this.spec = transactions.write;
    if (!this.encoder.add(spec.opcode, args, databaseOf(place.slot))) return TOO_LARGE;
    this.costs.add(spec, args);
    this.place(place);
    return undefined;
  }

  /** Queues a command that the node answers itself, when EXEC comes; or why not. */
  addHere(args: readonly Uint8Array[], answer: () => Reply): ErrorReply | undefined {
    return this.#take(args, TRANSACTION_ARGUMENT_OVERHEAD_BYTES, { answer });
  }

  /** Keys of the transaction lie here, too. It goes with the database of the first; the others stand in it. */
  place(place: Place): void {
    const { at } = this;
    if (at?.key === undefined) this.at = place;
    if (at?.key === undefined || place.key === undefined) return;
    if (hashSlotOf(place.slot) === hashSlotOf(at.slot) && !saysAnySlots(place.slot)) return;
    this.crossing ??= apart({ key: at.key, slot: at.slot }, { key: place.key, slot: place.slot }, this.#shardOf);
    this.at = { ...at, slot: inAnySlots(at.slot) };
  }

  #take(args: readonly Uint8Array[], overheadBytes: number, queued: Queued): ErrorReply | undefined {
    // Behind an error nothing is kept: EXEC will not run it.
    if (this.aborted) return undefined;
    let bytes = overheadBytes * args.length;
    for (const arg of args) bytes += arg.length;
    if (this.takenBytes + bytes > TRANSACTION_BYTES_MAX || this.queue.length >= TRANSACTION_COMMANDS_MAX) {
      return TOO_LARGE;
    }
    if (!this.#input.take(bytes)) return NO_ROOM;
    this.takenBytes += bytes;
    this.queue.push(queued);
    return undefined;
  }
}
