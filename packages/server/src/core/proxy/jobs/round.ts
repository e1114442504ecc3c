/**
 * A *round* is the writes that a client has sent while its previous job was in flight, with the lookups among them. They
 * are sent as one transaction under one sequence number, so a repetition can neither reorder them nor run a part twice.
 */

import { encodeCommand } from "@sherd/client/protocol";
import { coverageProbe } from "../../base/index.ts";
import { noEffectError, slotOfKey } from "../../execution/commands/index.ts";
import type { Exchange, Task } from "../client/index.ts";
import { type Command, causeOf, elementsOf, errorFrame, errorKindOf, type Frame, isError } from "../wire/index.ts";
import { Attempts, type Verdict } from "./attempts.ts";
import { deliver } from "./batch.ts";
import type { Caller } from "./caller.ts";

const ROUND = encodeCommand(["SHERD.ROUND"]);
const EXEC = encodeCommand(["EXEC"]);
const READ_LOST = errorFrame(noEffectError("CLUSTERDOWN", "The reply was lost with those of the writes around it"));

/** The commands of a round that one session covers: all of them, or those of one shard. */
export class Part {
  /** The final replies of the first commands. */
  readonly replies: Frame[] = [];
  readonly commands: Command[];
  readonly #caller: Caller;
  /** The commands of the current request, and its attempts. */
  #request: readonly Command[] = [];
  #attempts: Attempts | undefined;
  /** A transaction of all commands has failed as a whole, so they are sent one by one. */
  #isSingly = false;

  constructor(caller: Caller, commands: Command[]) {
    this.#caller = caller;
    this.commands = commands;
  }

  get isDone(): boolean {
    return this.replies.length === this.commands.length;
  }

  get attempts(): Attempts {
    if (this.#attempts === undefined) {
      const from = this.replies.length;
      this.#request = this.#isSingly ? this.commands.slice(from, from + 1) : this.commands;
      this.#attempts = new Attempts(this.#caller, this.#request);
    }
    return this.#attempts;
  }

  /**
   * A script needs a transaction, because only there can its own errors be told from those of the node. A blocking
   * command that has no sequence number would block outside one.
   */
  get #isTransaction(): boolean {
    const { kind, isOnAllShards } = this.#request[0] as Command;
    if (this.#request.length > 1 || kind === "script" || isOnAllShards) return true;
    return kind === "blocking" && !this.attempts.isNumbered;
  }

  /** Sends the current request, and returns the number of its replies. */
  send(): number {
    const { attempts } = this;
    const request = this.#request;
    if (!this.#isTransaction) {
      const { bytes, args } = request[0] as Command;
      attempts.send(bytes, args.length + 1);
      return 1;
    }
    this.#caller.upstream.send(ROUND);
    for (const { bytes } of request) this.#caller.upstream.send(bytes);
    attempts.send(EXEC, 1);
    return request.length + 2;
  }

  /** Handles the replies to `send`, which begin at `from`. Some are missing if the connection was lost. */
  settle(exchange: Exchange, from: number): Verdict {
    const { attempts } = this;
    const request = this.#request;
    const isTransaction = this.#isTransaction;
    const at = from + (isTransaction ? request.length + 1 : 0);
    attempts.onExchangeEnd(exchange, at);
    const reply = exchange.replies[at];
    const queueReplies = reply !== undefined && isError(reply) ? exchange.replies.slice(from, at) : [];
    const refused = queueReplies.filter(isError);
    // The node has discarded the transaction for a passing reason, such as a change of the user's rules.
    const isReadOnly = reply !== undefined && causeOf(refused[0] ?? reply) === "READONLY";
    if (reply !== undefined && errorKindOf(reply) === "EXECABORT" && refused.length === 0 && !isReadOnly)
      return "repeat";
    const verdict = attempts.judge(reply, queueReplies);
    if (verdict !== "final" || reply === undefined) return verdict;
    if (!isTransaction) this.replies.push(reply);
    else if (!isError(reply)) this.replies.push(...elementsOf(reply));
    else if (request.length > 1 && errorKindOf(reply) !== "INDETERMINATE") {
      coverageProbe("proxy: round sent singly");
      this.#isSingly = true;
    } else if (isReadOnly && attempts.isNumbered) {
      // A read-only cluster runs a script that only reads, but not in a session.
      attempts.sendUnnumbered();
      return "final";
    } else this.replies.push(...request.map(() => refused[0] ?? reply));
    this.release();
    return "final";
  }

  /** Fails the current request. */
  giveUp(): void {
    const { attempts } = this;
    const error = attempts.giveUp();
    for (const { mayWrite } of this.#request) this.replies.push(attempts.isInDoubt && !mayWrite ? READ_LOST : error);
    this.release();
  }

  release(): void {
    this.#attempts?.release();
    this.#attempts = undefined;
  }
}

/**
 * Sends the parts together until each has its replies. Before each attempt it asks `mayAttempt`, and stops if that
 * returns false.
 */
export function* runParts(caller: Caller, parts: readonly Part[], mayAttempt?: () => boolean): Task {
  const { upstream, writes } = caller;
  try {
    for (let open = parts; open.length > 0; open = open.filter(({ isDone }) => !isDone)) {
      const mayHaveToWait = writes.mayHaveToWait && !open.some(({ attempts }) => attempts.isInDoubt);
      let mayContinue = !mayHaveToWait || (yield* writes.awaitTurn(upstream));
      mayContinue &&= upstream.isCurrent || (yield* upstream.connect());
      if (mayAttempt?.() === false) return;
      const failed = mayContinue ? yield* attempt(caller, open, mayAttempt) : undefined;
      if (failed !== undefined) mayContinue = yield* upstream.retry(failed.attempts.error);
      else if (mayContinue) upstream.pause.end();
      if (!mayContinue) for (const part of open) while (!part.isDone) part.giveUp();
    }
  } finally {
    for (const part of parts) part.release();
  }
}

/** Makes one attempt for each part. Returns a part that has to be repeated, if there is one. */
function* attempt({ upstream }: Caller, parts: readonly Part[], mayAttempt?: () => boolean): Task<Part | undefined> {
  for (const part of parts) {
    const verdict = part.attempts.borrow() ? undefined : yield* part.attempts.prepare();
    if (verdict === "unknown") part.giveUp();
    if (verdict !== undefined) return verdict === "repeat" ? part : undefined;
  }
  if (mayAttempt?.() === false) return undefined;
  const counts = parts.map((part) => part.send());
  const hedging = parts.every(({ attempts }) => attempts.hedging !== undefined)
    ? parts[0]?.attempts.hedging
    : undefined;
  const exchange = yield* upstream.exchange(
    counts.reduce((sum, count) => sum + count),
    { hedging },
  );
  let failed: Part | undefined;
  let from = 0;
  for (const [at, part] of parts.entries()) {
    const verdict = part.settle(exchange, from);
    from += counts[at] as number;
    if (verdict === "repeat") failed = part;
    if (verdict !== "unknown") continue;
    yield* part.attempts.fence();
    part.giveUp();
  }
  return failed;
}

export function* runRound(caller: Caller, commands: Command[]): Task {
  const partOf = splitByShard(caller, commands);
  const parts = partOf === undefined ? [new Part(caller, commands)] : [...new Set(partOf)];
  yield* runParts(caller, parts);
  for (const { replies } of parts) replies.reverse();
  for (const [at, command] of commands.entries())
    deliver(caller, command, (partOf?.[at] ?? parts[0])?.replies.pop() as Frame);
  caller.upstream.clearCacheIfInDoubt();
}

/**
 * Returns the part of each command, or undefined if the round must stay whole. One transaction on several shards needs
 * the coordinator, which costs far more than one for each shard. But only the whole keeps an order between shards.
 */
function splitByShard(caller: Caller, commands: readonly Command[]): Part[] | undefined {
  const { state } = caller.upstream;
  const site = caller.shared.sites.active;
  if (commands.length === 1 || site === undefined || !site.sessions.hasSeveralShards) return undefined;
  // An invalidation must not overtake a reply that waits for the other parts.
  if (state === undefined || state.isTracking || (state.isOrdered ?? site.view?.isOrdered) !== false) return undefined;
  const parts = new Map<number, Part>();
  const partOf: Part[] = [];
  for (const command of commands) {
    const [shard, ...others] = command.keys?.map((key) => site.sessions.shardOf(slotOfKey(key))) ?? [];
    if (shard === undefined || others.some((other) => other !== shard)) return undefined;
    const part = parts.get(shard) ?? new Part(caller, []);
    parts.set(shard, part);
    part.commands.push(command);
    partOf.push(part);
  }
  if (parts.size > 1) coverageProbe("proxy: round split by shard");
  return partOf;
}
