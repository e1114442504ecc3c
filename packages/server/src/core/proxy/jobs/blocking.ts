import { encodeCommand } from "@sherd/client/protocol";
import { assert, latin1, latin1Bytes } from "../../base/index.ts";
import { type CommandSpec, mayBeLong } from "../../execution/commands/index.ts";
import type { Task } from "../client/index.ts";
import { PATIENCE_MS } from "../timing.ts";
import { bulkOf, Command, elementsOf, type Frame, isError, isNil, isRetryable } from "../wire/index.ts";
import { deliver } from "./batch.ts";
import type { Caller } from "./caller.ts";
import { Part } from "./part.ts";
import { runParts } from "./round.ts";
import { NO_SHARD, shardOf } from "./shards.ts";

const NIL_BY_PROTOCOL = { 2: latin1Bytes("*-1\r\n"), 3: latin1Bytes("_\r\n") } as const;

/**
 * A blocking command, such as BRPOP. It alternates between a numbered attempt, which does not block, and SHERD.AWAIT,
 * which takes nothing. Either can be repeated through another node, so no element is lost with a reply.
 */
class BlockingJob {
  readonly #caller: Caller;
  readonly #command: Command;
  readonly #spec: CommandSpec;
  readonly #sinceMs: number;
  readonly #untilMs: number;
  /** The client's arguments, in which `$` is replaced once a node has resolved it. */
  #args: readonly Uint8Array[];
  /** What to attempt next, or undefined if the command must wait. */
  #attempt: Command | undefined;
  /** There was nothing to take at some time since the command arrived, so null would be a correct reply. */
  #hasFoundNothing = false;
  /** The home holds an element for this client until it sees the attempt. */
  #hasWaited = false;

  constructor(caller: Caller, command: Command) {
    this.#caller = caller;
    this.#command = command;
    this.#spec = command.spec as CommandSpec;
    this.#args = command.args;
    const blocking = this.#spec.blocks?.(command.args);
    assert(blocking !== undefined, "the command blocks");
    const { timeoutMs, keyConditions, before } = blocking;
    this.#sinceMs = caller.shared.env.monotonicMs();
    this.#untilMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : this.#sinceMs + timeoutMs;
    // An attempt to pop is a write. For an idle worker, SHERD.AWAIT finds out by a read that none is needed.
    if (before === undefined && (caller.isBusyWorker || keyConditions !== undefined)) this.#attempt = command;
  }

  /** Returns undefined if the command would block after the input has ended. As in Redis, those behind it then never run. */
  *run(): Task<Frame | undefined> {
    const caller = this.#caller;
    while (caller.ending === undefined) {
      const reply = yield* this.#attempt === undefined ? this.#wait() : this.#take(this.#attempt);
      if (reply !== undefined) return reply;
    }
    return this.#isOwedAttempt ? yield* this.#take(this.#attempt ?? this.#command) : undefined;
  }

  /**
   * The client has closed its side right behind the command, as `nc -N` does, and may still read. It gets an element that
   * is already there. A client that closes later has given up waiting.
   */
  get #isOwedAttempt(): boolean {
    const { halfClosedMs, output, shared } = this.#caller;
    return halfClosedMs - this.#sinceMs < shared.order.overdueMs && !output.isClosed && !this.#hasFoundNothing;
  }

  get #nil(): Frame {
    return NIL_BY_PROTOCOL[this.#caller.upstream.state?.resp ?? 2];
  }

  *#take(attempt: Command): Task<Frame | undefined> {
    const caller = this.#caller;
    const staysHome = this.#hasWaited || !attempt.mayWrite || mayBeLong(this.#spec, attempt.args);
    const part = new Part(caller, staysHome ? NO_SHARD : shardOf(caller, attempt)).add(attempt);
    // A repetition may be the attempt that pops. That is right while the client is there to get the element.
    const mayAttempt = (): boolean =>
      caller.ending === undefined || (caller.ending === "draining" ? part.attempts.isInDoubt : this.#isOwedAttempt);
    yield* runParts(caller, [part], mayAttempt);
    const [reply] = part.replies;
    if (reply !== undefined && !isNil(reply)) return reply;
    caller.mustFinish = false;
    this.#hasFoundNothing ||= reply !== undefined;
    this.#attempt = undefined;
    return undefined;
  }

  *#wait(): Task<Frame | undefined> {
    const caller = this.#caller;
    const { upstream, shared } = caller;
    const mayTimeOut = this.#hasFoundNothing;
    this.#hasWaited = true;
    caller.isBlocked = true;
    const isConnected = upstream.isCurrent || (yield* upstream.connect(mayTimeOut ? this.#untilMs : undefined));
    caller.isBlocked = false;
    if (!isConnected)
      return mayTimeOut && shared.env.monotonicMs() >= this.#untilMs ? this.#nil : upstream.pause.expire();
    if (caller.ending !== undefined) return undefined;
    const sentMs = shared.env.monotonicMs();
    const header = ["SHERD.AWAIT", `${Math.floor(sentMs - this.#sinceMs)}`, ...(mayTimeOut ? ["RESUME"] : [])];
    upstream.send(encodeCommand([...header, this.#spec.name, ...this.#args]));
    caller.isBlocked = true;
    const [reply] = (yield* upstream.exchange(1)).replies;
    caller.isBlocked = false;
    if (reply === undefined || isRetryable(reply, shared.sites.hasStandby)) {
      // A wait that has lasted was not refused, so a failure after it begins a new pause.
      if (reply === undefined && shared.env.monotonicMs() - sentMs > PATIENCE_MS) upstream.pause.end();
      return caller.ending !== undefined || (yield* upstream.retry(reply)) ? undefined : upstream.pause.expire();
    }
    upstream.pause.end();
    if (isError(reply) || isNil(reply)) return reply;
    const [kind, ...args] = elementsOf(reply).map(bulkOf);
    // Once `$` is resolved, the other streams must still be read.
    if (latin1(kind as Uint8Array) === "command") this.#args = args;
    this.#attempt = new Command("blocking", this.#spec, args, encodeCommand([this.#spec.name, ...args]));
    return undefined;
  }
}

export function* runBlocking(caller: Caller, command: Command): Task {
  const reply = yield* new BlockingJob(caller, command).run();
  if (reply === undefined) return caller.close();
  caller.isBusyWorker = !isNil(reply) && !isError(reply);
  deliver(caller, command, reply);
  caller.upstream.clearCacheIfInDoubt();
}
