import { encodeCommand } from "@sherd/client/protocol";
import { assert, concatBytes, coverageProbe, latin1Bytes } from "../../base/index.ts";
import { noEffectError } from "../../execution/commands/index.ts";
import type { Exchange } from "../client/index.ts";
import type { LaneRequest } from "../lanes/index.ts";
import {
  type Command,
  causeOf,
  elementsOf,
  errorFrame,
  errorKindOf,
  type Frame,
  isError,
  isNil,
} from "../wire/index.ts";
import { Attempts, type Sink, type Verdict } from "./attempts.ts";
import type { Caller } from "./caller.ts";
import { GUARD, OK, QUEUED } from "./transaction.ts";
import { isTransaction, type Unit, type WholeTransaction } from "./unit.ts";

const ROUND = encodeCommand(["SHERD.ROUND"]);
const JOINED = encodeCommand(["SHERD.ROUND", "GUARD", "JOINED"]);
const EXEC = encodeCommand(["EXEC"]);
const READ_LOST = errorFrame(noEffectError("CLUSTERDOWN", "The reply was lost with those of the writes around it"));

/** The units of a round that one session covers: all of them, or those of one shard. They are sent as one request. */
export class Part {
  /** The final replies of the first units, with one for each command that the client has sent. */
  readonly replies: Frame[] = [];
  /** The shard whose lane the part may use, or NO_SHARD. */
  shard: number;
  /** The commands of the current request, without MULTI and EXEC. */
  commands: Command[] = [];
  bytes = 0;
  hasLongWrite = false;
  hasScript = false;
  /** The part uses several shards mostly because of the order of its units. */
  isForOrder = false;
  /** The attempt on a lane, until its reply has been considered. */
  onLane: LaneRequest | undefined;
  readonly #caller: Caller;
  #units: Unit[] = [];
  /** The first transaction of the current request. Its MULTI opens the request, so that the node checks the permission. */
  #transaction: WholeTransaction | undefined;
  #attempts: Attempts | undefined;
  /** After the request has failed as a whole, its units are sent one by one. These are left, with the next one last. */
  #later: Unit[] | undefined;

  constructor(caller: Caller, shard: number) {
    this.#caller = caller;
    this.shard = shard;
  }

  /** The caller must add all units before it uses `attempts`. */
  add(unit: Unit): this {
    this.#units.push(unit);
    if (isTransaction(unit)) {
      this.#transaction ??= unit;
      for (const command of unit.commands) this.#addCommand(command);
    } else this.#addCommand(unit);
    return this;
  }

  #addCommand(command: Command): void {
    this.commands.push(command);
    this.bytes += command.bytes.length;
    this.hasLongWrite ||= command.kind === "longWrite";
    this.hasScript ||= command.kind === "script";
  }

  get isDone(): boolean {
    return this.#units.length === 0;
  }

  get attempts(): Attempts {
    this.#attempts ??= new Attempts(this.#caller, this.commands);
    return this.#attempts;
  }

  /** The number of replies to the current request. */
  get replyCount(): number {
    if (this.#transaction !== undefined) return this.commands.length + 3;
    return this.#needsRound ? this.commands.length + 2 : 1;
  }

  /**
   * A script needs a transaction, because only there can its own errors be told from those of the node. A blocking
   * command that has no sequence number would block outside one.
   */
  get #needsRound(): boolean {
    const { kind, isOnAllShards } = this.commands[0] as Command;
    if (this.commands.length > 1 || kind === "script" || isOnAllShards) return true;
    return kind === "blocking" && !this.attempts.isNumbered;
  }

  /** Sends the current request, and returns the number of its replies. */
  send(to: Sink): number {
    const { attempts, replyCount } = this;
    const transaction = this.#transaction;
    if (replyCount === 1) {
      const { bytes, args } = this.commands[0] as Command;
      attempts.send(to, bytes, args.length + 1);
      return replyCount;
    }
    if (transaction !== undefined) to.send(transaction.multi.bytes);
    // Only a node that has lanes knows JOINED.
    const guard = this.isForOrder && this.#caller.upstream.laneState !== undefined ? JOINED : GUARD;
    to.send(transaction === undefined ? ROUND : guard);
    for (const { bytes } of this.commands) to.send(bytes);
    attempts.send(to, transaction?.exec.bytes ?? EXEC, 1);
    return replyCount;
  }

  /** Handles the replies to `send`, which begin at `from`. Some are missing if the connection was lost. */
  settle(replies: readonly Frame[], from: number, otherAttempts?: Exchange["otherAttempts"]): Verdict {
    const { attempts } = this;
    const at = from + this.replyCount - 1;
    attempts.onExchangeEnd(at, otherAttempts);
    const reply = replies[at];
    if (reply !== undefined && isError(reply) && at > from) return this.#settleRefusal(reply, replies.slice(from, at));
    const verdict = attempts.judge(reply);
    if (verdict === "final") this.onLane = undefined;
    if (verdict !== "final" || reply === undefined) return verdict;
    if (at === from) this.replies.push(reply);
    // The node had a WATCH that the client no longer has. Nothing has run, and that WATCH is now gone.
    else if (isNil(reply)) return "repeat";
    else this.#regroup(elementsOf(reply));
    this.#nextRequest();
    return "final";
  }

  /** Gives each unit its elements of the request's reply. */
  #regroup(elements: readonly Frame[]): void {
    let at = 0;
    for (const unit of this.#units) {
      const count = isTransaction(unit) ? unit.commands.length : 1;
      if (isTransaction(unit)) this.#countLookups(unit, elements, at);
      const reply = isTransaction(unit)
        ? concatBytes([latin1Bytes(`*${count}\r\n`), ...elements.slice(at, at + count)])
        : (elements[at] as Frame);
      this.#addReply(unit, reply);
      at += count;
    }
  }

  #countLookups({ commands }: WholeTransaction, elements: readonly Frame[], from: number): void {
    for (const [at, { kind }] of commands.entries())
      if (kind === "lookup") this.#caller.costs.onLookupReply((elements[from + at] as Frame).length);
  }

  #addReply(unit: Unit, reply: Frame): void {
    if (isTransaction(unit)) this.replies.push(OK, ...unit.commands.map(() => QUEUED));
    this.replies.push(reply);
  }

  /** Handles an error of EXEC. */
  #settleRefusal(error: Frame, queueReplies: readonly Frame[]): Verdict {
    const { attempts } = this;
    const transaction = this.#transaction;
    const cause = queueReplies.find(isError) ?? error;
    const isReadOnly = causeOf(cause) === "READONLY";
    // The node has discarded a round for a passing reason, such as a change of the user's rules.
    if (errorKindOf(cause) === "EXECABORT" && transaction === undefined && !isReadOnly) return "repeat";
    const verdict = attempts.judge(error, queueReplies);
    if (verdict !== "final") return verdict;
    if (errorKindOf(error) === "INDETERMINATE") for (const unit of this.#units) this.#addReply(unit, error);
    else if (this.#units.length > 1) {
      coverageProbe("proxy: round sent singly");
      this.#sendSingly(this.#units);
    } else if (transaction !== undefined) {
      const [opened, , ...queued] = queueReplies as [Frame, Frame, ...Frame[]];
      this.replies.push(opened);
      // As in Redis, the commands after a refused MULTI run one by one. The guard has kept them from running so far.
      if (isError(opened)) this.#sendSingly([...transaction.commands, transaction.exec]);
      else this.replies.push(...queued, error);
    } else if (isReadOnly && attempts.isNumbered) {
      // A read-only cluster runs a script that only reads, but not in a session.
      attempts.sendUnnumbered();
      return "final";
    } else this.replies.push(cause);
    this.#nextRequest();
    return "final";
  }

  #sendSingly(units: Unit[]): void {
    this.#later = [...(this.#later ?? []), ...units.reverse()];
  }

  #nextRequest(): void {
    assert(!this.isDone, "a request has one result");
    this.release();
    this.#units = [];
    this.isForOrder = false;
    const next = this.#later?.pop();
    if (next === undefined) return;
    this.commands = [];
    this.#transaction = undefined;
    this.add(next);
  }

  /** Fails the current request. */
  giveUp(): void {
    const { attempts } = this;
    const error = attempts.giveUp();
    for (const unit of this.#units) {
      const mayWrite = isTransaction(unit) ? unit.commands.some((command) => command.mayWrite) : unit.mayWrite;
      this.#addReply(unit, attempts.isInDoubt && !mayWrite ? READ_LOST : error);
    }
    this.#nextRequest();
  }

  release(): void {
    this.#attempts?.release();
    this.#attempts = undefined;
    this.onLane = undefined;
  }
}
