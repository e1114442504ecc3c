import { encodeCommand } from "@sherd/client/protocol";
import { assert, concatBytes, coverageProbe, latin1Bytes } from "../../base/index.ts";
import {
  type CommandSpec,
  commandNumberOf,
  noEffectError,
  ROUND_LIMIT,
  WHOLE_ROUND,
} from "../../execution/commands/index.ts";
import type { Exchange, Task } from "../client/index.ts";
import type { LaneRequest } from "../lanes/index.ts";
import {
  Command,
  type CommandKind,
  causeOf,
  elementsOf,
  errorFrame,
  errorKindOf,
  type Frame,
  isError,
  isNil,
  lineOf,
} from "../wire/index.ts";
import { Attempts, type Sink, type Verdict } from "./attempts.ts";
import { OK, QUEUED } from "./batch.ts";
import type { Caller } from "./caller.ts";
import { NO_SHARD } from "./shards.ts";
import { commandsOf, isTransaction, type Unit, type WholeTransaction } from "./unit.ts";

/** The options of SHERD.ROUND, in their order. */
const OPTIONS = ["GUARD", "JOINED", "BOUNDED", "SILENT"];
const [GUARD, JOINED, BOUNDED, SILENT] = [1, 2, 4, 8];
/** The command for each set of options. */
const ROUNDS = Array.from({ length: 2 ** OPTIONS.length }, (_, set) =>
  encodeCommand(["SHERD.ROUND", ...OPTIONS.filter((_option, bit) => (set >> bit) % 2 === 1)]),
);
const EXEC = encodeCommand(["EXEC"]);
const READ_LOST = errorFrame(noEffectError("CLUSTERDOWN", "The reply was lost with those of the writes around it"));

/** Returns the number that a refusal with ROUNDLIMIT names. */
const limitOf = (error: Frame): number | undefined =>
  errorKindOf(error) === ROUND_LIMIT ? Number.parseInt(lineOf(error).slice(ROUND_LIMIT.length), 10) : undefined;

/** A request that has all units of its round. If it is refused, the round may be planned again. */
interface WholeRound {
  /** One of its scripts is behind a message, so none may publish. */
  readonly isSilent: boolean;
  /** It uses several shards mostly because of the order of its units. */
  readonly isForOrder: boolean;
}

/** The units of a round that one session covers: all of them, or those of one shard. They are sent as one request. */
export class Part {
  /** The final replies of the first units, with one for each command. It is undefined for one that must follow the round. */
  readonly replies: (Frame | undefined)[] = [];
  /** The shard whose lane the part may use, or NO_SHARD. */
  shard: number;
  /** The commands of the current request, without MULTI and EXEC. */
  commands: Command[] = [];
  /** It is defined only for the first request. If the round must be planned again, the part ends without replies. */
  wholeRound: WholeRound | undefined;
  /** The attempt on a lane, until its reply has been considered. */
  onLane: LaneRequest | undefined;
  readonly #caller: Caller;
  #units: Unit[] = [];
  #attempts: Attempts | undefined;
  /** After the request has failed as a whole, it is sent as smaller ones. These are left, with the next one last. */
  #later: Unit[][] | undefined;

  constructor(caller: Caller, shard: number) {
    this.#caller = caller;
    this.shard = shard;
  }

  /** The caller must add all units before it uses `attempts`. */
  add(unit: Unit): this {
    this.#units.push(unit);
    if (isTransaction(unit)) this.commands.push(...unit.commands);
    else this.commands.push(unit);
    return this;
  }

  has(kind: CommandKind): boolean {
    return this.commands.some((command) => command.kind === kind);
  }

  get isDone(): boolean {
    return this.#units.length === 0;
  }

  /** The first transaction of the current request. Its MULTI opens the request, so that the node checks the permission. */
  get #transaction(): WholeTransaction | undefined {
    return this.#units.find(isTransaction);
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

  /** A read-only script needs bounds only in the log, and a long write only if other units take it to the coordinator. */
  get #isBounded(): boolean {
    const isAlone = this.#units.length === 1;
    // A unit that is resent alone has the limits that it would have without the proxy.
    if (isAlone && this.#later !== undefined) return false;
    // Without the option, a node would take these units for one transaction, whose replies it must not limit.
    if (!isAlone && this.#transaction !== undefined) return true;
    if (this.has("boundedRead")) return true;
    if (this.attempts.isNumbered && this.commands.some(({ kind, isBounded }) => kind === "script" && isBounded))
      return true;
    return !isAlone && this.shard === NO_SHARD && this.has("longWrite");
  }

  /**
   * A script needs a transaction, because only there can its own errors be told from those of the node. A blocking
   * command that has no sequence number would block outside one.
   */
  get #needsRound(): boolean {
    const { kind, isOnAllShards } = this.commands[0] as Command;
    if (this.commands.length > 1 || kind === "script" || isOnAllShards || this.#isBounded) return true;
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
    to.send(ROUNDS[this.#options] as Uint8Array);
    for (const { bytes } of this.commands) to.send(bytes);
    attempts.send(to, transaction?.exec.bytes ?? EXEC, 1);
    return replyCount;
  }

  get #options(): number {
    const joined = this.wholeRound?.isForOrder === true ? JOINED : 0;
    const guard = this.#transaction === undefined ? 0 : GUARD + joined;
    return guard + (this.#isBounded ? BOUNDED : 0) + (this.wholeRound?.isSilent === true ? SILENT : 0);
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
      if (isTransaction(unit)) this.#countReplies(unit, elements, at);
      const reply = isTransaction(unit)
        ? concatBytes([latin1Bytes(`*${count}\r\n`), ...elements.slice(at, at + count)])
        : (elements[at] as Frame);
      this.#addReply(unit, reply);
      at += count;
    }
  }

  #countReplies({ commands }: WholeTransaction, elements: readonly Frame[], from: number): void {
    for (const [at, command] of commands.entries())
      this.#caller.costs.onReply(command, (elements[from + at] as Frame).length);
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
    const limit = limitOf(error);
    if (limit === WHOLE_ROUND) this.#caller.costs.onRepliesOverLimit();
    if (errorKindOf(error) === "INDETERMINATE") for (const unit of this.#units) this.#addReply(unit, error);
    else if (limit === WHOLE_ROUND && this.wholeRound !== undefined && this.#units.length > 1)
      coverageProbe("proxy: round planned again");
    else if (this.wholeRound?.isSilent === true) this.#caller.costs.onSilentRoundRefused();
    else if (limit !== undefined) this.#splitAtCommand(limit);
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

  /** The units with the command that has exceeded its limits go alone. The others stay together. */
  #splitAtCommand(number: number): void {
    coverageProbe("proxy: round resent without its large command");
    this.#caller.costs.onOverLimit(number);
    const isLarge = (command: Command): boolean =>
      command.isBounded && commandNumberOf(command.spec as CommandSpec) === number;
    const requests: Unit[][] = [[]];
    for (const unit of this.#units) {
      if (commandsOf(unit).some(isLarge)) requests.push([unit], []);
      else requests.at(-1)?.push(unit);
    }
    // The limit may be that of the whole round, or a node of a later release may bound other commands than this proxy.
    if (requests.length === 1) this.#sendSingly(this.#units);
    else this.#sendLater(requests.filter(({ length }) => length > 0));
  }

  #sendSingly(units: readonly Unit[]): void {
    this.#sendLater(units.map((unit) => [unit]));
  }

  #sendLater(requests: Unit[][]): void {
    this.#later = [...(this.#later ?? []), ...requests.reverse()];
  }

  #nextRequest(): void {
    assert(!this.isDone, "a request has one result");
    this.release();
    this.#units = [];
    this.wholeRound = undefined;
    let next = this.#later?.pop();
    for (; next?.[0] instanceof Command && next[0].kind === "publish"; next = this.#later?.pop())
      this.replies.push(undefined);
    if (next === undefined) return;
    this.commands = [];
    for (const unit of next) this.add(unit);
  }

  /** Asks for the outcome of the current request, if that is in doubt and the client's password has been refused. */
  inquire(): void {
    this.attempts.inquire(this.replyCount === 1 ? undefined : this.commands.length);
  }

  /** Completes the current request if `inquire` shows that it has run. */
  *awaitStoredReply(): Task {
    const isSingle = this.replyCount === 1;
    const reply = yield* this.attempts.awaitStoredReply();
    if (reply === undefined || (!isSingle && isNil(reply))) return;
    if (isSingle) this.replies.push(reply);
    else this.#regroup(elementsOf(reply));
    this.#nextRequest();
  }

  /** Fails the current request. */
  giveUp(): void {
    const { attempts } = this;
    const error = attempts.giveUp();
    for (const unit of this.#units) {
      const mayWrite = commandsOf(unit).some((command) => command.mayWrite);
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
