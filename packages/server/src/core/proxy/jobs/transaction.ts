import { encodeCommand } from "@sherd/client/protocol";
import { coverageProbe, latin1Bytes } from "../../base/index.ts";
import type { Task } from "../client/index.ts";
import {
  type Command,
  errorKindOf,
  type Frame,
  isError,
  isRetryable,
  type Link,
  REFUSED_BYTES,
} from "../wire/index.ts";
import { Attempts, type Verdict } from "./attempts.ts";
import { BATCH_BYTES_MAX, BATCH_COMMANDS_MAX, deliver, OK, QUEUED } from "./batch.ts";
import type { Caller } from "./caller.ts";

const GUARD: Uint8Array = encodeCommand(["SHERD.ROUND", "GUARD"]);
const ABORTED = latin1Bytes("-EXECABORT Transaction discarded because of previous errors.\r\n");

const nameOf = (command: Command | undefined): string | undefined => command?.spec?.name;
/** These commands run at once inside a transaction, and end it. */
const interrupts = (command: Command): boolean => command.kind === "last" || nameOf(command) === "reset";
const changesState = ({ kind }: Command): boolean => kind === "setting" || kind === "subscription";

/**
 * A client's transaction that cannot join a round. Its commands go to the node as they arrive, so the client gets the
 * node's errors when it would from Redis. They are also kept, to queue them again on another connection.
 */
class Transaction {
  readonly #caller: Caller;
  readonly #multi: Command;
  /** The commands that have been queued. */
  #queued: Command[] = [];
  /** The client has been told that a command was refused, so EXEC must fail on any node. */
  #isAborted = false;
  /** The connection on which the transaction is open. */
  #link: Link | undefined;
  #attempts: Attempts | undefined;
  #isOver = false;

  constructor(caller: Caller, multi: Command) {
    this.#caller = caller;
    this.#multi = multi;
  }

  *run(): Task {
    const caller = this.#caller;
    try {
      for (let batch = this.#gather([this.#multi]); ; batch = this.#gather([])) {
        if (batch.length > 0) yield* this.#send(batch);
        else if (caller.input.peek() !== undefined || caller.ending !== undefined) return;
        else yield caller.awaitInput();
        if (this.#isOver) return caller.upstream.clearCacheIfInDoubt();
        while (caller.output.isBackedUp) yield;
      }
    } finally {
      this.#attempts?.release();
    }
  }

  /** Adds the commands that have arrived, up to one that may end the transaction. */
  #gather(batch: Command[]): Command[] {
    const { input } = this.#caller;
    for (let bytes = 0; batch.length < BATCH_COMMANDS_MAX && bytes < BATCH_BYTES_MAX; ) {
      const next = input.peek();
      if (next === undefined || interrupts(next)) break;
      batch.push(input.take());
      bytes += next.bytes.length;
      if (nameOf(next) === "exec" || nameOf(next) === "discard") break;
    }
    return batch;
  }

  /** Sends the batch until it has final replies, or has failed for too long. */
  *#send(batch: readonly Command[]): Task {
    const { upstream, writes } = this.#caller;
    const isExec = nameOf(batch.at(-1)) === "exec";
    const runs = isExec && !this.#isAborted;
    const attempts = new Attempts(this.#caller, runs ? [...this.#queued, ...batch] : [], upstream.watchedKey);
    this.#attempts?.release();
    this.#attempts = attempts;
    const hasTurn = !runs || !writes.mayHaveToWait || (yield* writes.awaitTurn(upstream));
    while (hasTurn && (upstream.isCurrent || (yield* upstream.connect()))) {
      const verdict = yield* this.#attempt(batch, attempts);
      if (verdict === "final") return upstream.pause.end();
      if (verdict === "unknown" || !(yield* upstream.retry(attempts.error))) break;
    }
    attempts.inquire(this.#queued.length + batch.filter((command) => command !== this.#multi).length - 1);
    const reply = (yield* attempts.awaitStoredReply()) ?? attempts.giveUp();
    for (const command of batch) {
      // An error for MULTI alone would let the following commands run one by one.
      if (command === this.#multi) deliver(this.#caller, command, OK);
      else if (isExec && command !== batch.at(-1)) deliver(this.#caller, command, QUEUED);
      else deliver(this.#caller, command, isExec && this.#isAborted ? ABORTED : reply);
    }
    if (this.#link !== undefined || upstream.watchedKey !== undefined) upstream.drop();
    if (batch.at(-1) !== this.#multi) this.#abort();
    if (isExec || nameOf(batch.at(-1)) === "discard") this.#end(true);
  }

  *#attempt(batch: readonly Command[], attempts: Attempts): Task<Verdict> {
    const { upstream, shared } = this.#caller;
    const last = batch.at(-1) as Command;
    const isExec = nameOf(last) === "exec";
    const all = isExec ? [...this.#queued, ...batch] : [];
    const failure = attempts.borrow() ? undefined : yield* attempts.prepare();
    if (failure !== undefined) return failure;
    const opening = this.#link === upstream.link ? [] : this.#opening();
    const fresh = batch[0] === this.#multi ? batch.slice(1) : batch;
    for (const bytes of opening) upstream.send(bytes);
    for (const command of fresh) {
      if (isExec && command === last) attempts.send(upstream, last.bytes, last.args.length + 1);
      else upstream.send(command.bytes);
    }
    const count = opening.length + fresh.length;
    const exchange = yield* upstream.exchange(count, {
      readsState: all.some(changesState),
      hedging: attempts.hedging,
      prelude: opening.length === 0 ? () => this.#opening() : undefined,
    });
    attempts.onExchangeEnd(count - 1, exchange.otherAttempts);
    const { replies } = exchange;
    const reply = exchange.isComplete ? replies.at(-1) : undefined;
    this.#link = isExec ? undefined : upstream.link;
    if (isExec) {
      // The node has forgotten the watched keys, so a repetition must not commit.
      upstream.isWatchLost = upstream.watchedKey !== undefined;
      if (all.some(({ isAdministrative }) => isAdministrative)) shared.sites.active?.onAdministration();
      const verdict = attempts.judge(reply, replies);
      if (verdict === "unknown") yield* attempts.fence();
      if (verdict !== "final") return verdict;
    } else {
      attempts.error = replies.find((each) => isRetryable(each, shared.sites.hasStandby));
      if (reply === undefined || attempts.error !== undefined) {
        upstream.drop();
        return "repeat";
      }
    }
    this.#finish(batch, replies, opening.length);
    if (exchange.state !== undefined) upstream.adopt(exchange.state);
    for (const frame of exchange.extras) this.#caller.output.push(frame);
    return "final";
  }

  /** The commands that open the transaction on a connection, and queue what the client has sent so far. */
  #opening(): Uint8Array[] {
    const { isWatchLost, watchedKey } = this.#caller.upstream;
    if (isWatchLost) coverageProbe("proxy: watch lost");
    const guard = isWatchLost ? encodeCommand(["SHERD.ROUND", "GUARD", "WATCH-LOST", watchedKey as Uint8Array]) : GUARD;
    return [this.#multi.bytes, guard, ...(this.#isAborted ? [REFUSED_BYTES] : this.#queued.map(({ bytes }) => bytes))];
  }

  /** Delivers the final replies, which follow those of the opening. */
  #finish(batch: readonly Command[], replies: readonly Frame[], openingCount: number): void {
    const caller = this.#caller;
    const isFirst = batch[0] === this.#multi;
    const fresh = isFirst ? batch.slice(1) : batch;
    if (isFirst) deliver(caller, this.#multi, replies[0] as Frame);
    if (isFirst && isError(replies[0] as Frame)) {
      // As in Redis, the commands after a refused MULTI run one by one. The guard has kept them from running so far.
      caller.input.putBack(fresh);
      caller.upstream.drop();
      return this.#end(false);
    }
    for (const [at, command] of fresh.entries()) {
      const reply = replies[openingCount + at] as Frame;
      const name = nameOf(command);
      deliver(caller, command, reply);
      if (name === "exec" || (name === "discard" && !isError(reply))) this.#end(true);
      else if (!isError(reply)) this.#queued.push(command);
      // A nested MULTI or WATCH is refused without aborting the transaction, unless the user may not run it.
      else if ((name !== "multi" && name !== "watch") || errorKindOf(reply) !== "ERR") this.#abort();
    }
    if (this.#isAborted) this.#abort();
  }

  #abort(): void {
    this.#isAborted = true;
    this.#queued = [];
    this.#caller.input.forgetTaken();
  }

  #end(endsWatches: boolean): void {
    this.#isOver = true;
    if (endsWatches) this.#caller.upstream.forgetWatches();
  }
}

export const runTransaction = (caller: Caller, multi: Command): Task => new Transaction(caller, multi).run();
