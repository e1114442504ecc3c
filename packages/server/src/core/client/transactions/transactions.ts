import { assert, LEVEL_NEWEST, TRANSACTION_BYTES_MAX } from "../../base/index.ts";
import {
  arityFits,
  type CommandSpec,
  checkArguments,
  err,
  errorReply,
  findSubcommand,
  isWrite,
  keysOf,
  OK,
  type Reply,
  type ShardOf,
  SLOT_NOT_SERVED,
  transactions,
  wrongArity,
} from "../../command/index.ts";
import { withAclRules } from "../../dispatch/index.ts";
import { movedTo } from "../../node/index.ts";
import type { LocalAnswers } from "../answers/index.ts";
import {
  databaseWanted,
  discardedBecauseOf,
  LOADED_SINCE,
  misnamed,
  RULES_CHANGED,
  unknownOrRefused,
} from "../refusals/index.ts";
import { LateReply, type OpenRequest } from "../requests/index.ts";
import { type Client, type HeldTransaction, isCostly, type Shared } from "../state/index.ts";
import { ExecRequest, merge } from "./exec-request.ts";
import { Multi, TOO_LARGE } from "./multi.ts";
import { isHere } from "./queued.ts";
import { Watches } from "./watches.ts";

/**
 * Commands of one transaction that the node answers itself and that are not fast (INFO, COMMAND, CLUSTER SLOTS, ...): EXEC
 * runs them in one go, and nothing else meanwhile. Applications send one or two.
 */
export const TRANSACTION_NODE_ANSWERS_MAX = 128;

const QUEUED: Reply = { type: "simple", text: "QUEUED" };
const ABORTED = errorReply("EXECABORT", "Transaction discarded because of previous errors.");
const NOT_INSIDE = err("Command not allowed inside a transaction");
/** Redis' answer: SUBSCRIBE may be queued, and SSUBSCRIBE may not. */
const SSUBSCRIBE_INSIDE = err("SSUBSCRIBE isn't allowed for a DENY BLOCKING client");
const TOO_MANY_FOR_NODE = err(
  `the transaction is too large: at most ${TRANSACTION_NODE_ANSWERS_MAX} commands that the node answers itself are allowed, ` +
    "beside fast ones such as PING",
);
const GIVEN_UP = errorReply(
  "EXECABORT",
  "Transaction discarded: the node needed the memory of what was queued and watched for other clients. Try again",
);
/** Commands that end the connection or its state do so at once. */
const AT_ONCE: ReadonlySet<string> = new Set(["quit", "reset"]);

/**
 * MULTI, EXEC, DISCARD, WATCH and UNWATCH of one connection. What is queued goes to its shard as one command when EXEC
 * comes; until then nothing has happened anywhere.
 */
export class Transactions implements HeldTransaction {
  readonly #client: Client;
  readonly #shared: Shared;
  readonly #answers: LocalAnswers;
  readonly #shardOf: ShardOf | undefined;
  readonly #watches: Watches;
  #multi: Multi | undefined;
  /** What was queued or watched is forgotten, and the client does not know. */
  #givenUp = false;

  constructor(client: Client, shared: Shared, answers: LocalAnswers) {
    this.#client = client;
    this.#shared = shared;
    this.#answers = answers;
    this.#shardOf = shared.dispatcher.shardLookupFor(client);
    this.#watches = new Watches(shared.input, this.#shardOf);
  }

  /** Forgets what is queued and watched: DISCARD, UNWATCH, RESET, the end of the connection. */
  end(): void {
    this.#watches.end();
    this.#multi?.end();
    this.#multi = undefined;
    this.#givenUp = false;
  }

  /** Forgets what is queued and watched because the node needs the memory: EXEC will say so. */
  giveUp(): void {
    this.abort();
    this.#watches.end();
    this.#givenUp = true;
  }

  /** Commands behind MULTI; -1: there was none. */
  get queued(): number {
    return this.#multi === undefined ? -1 : this.#multi.queue.length;
  }

  /** Some of them are answered by the node itself and may cost much: EXEC takes turns. */
  get isCostlyHere(): boolean {
    const multi = this.#multi;
    if (multi === undefined) return false;
    return multi.limited > 0 || (this.#shared.pubsub.publishIsSlow && multi.queue.some(isHere));
  }

  /** What is queued and watched. */
  get heldBytes(): number {
    return this.#watches.bytes + (this.#multi?.takenBytes ?? 0);
  }

  /** EXEC will be a request, and answered later. */
  get asksShard(): boolean {
    return this.#multi?.at !== undefined || this.#watches.first !== undefined;
  }

  get watched(): number {
    return this.#watches.keys;
  }

  /** EXEC will run nothing; false: there was no MULTI. */
  abort(): boolean {
    this.#multi?.abort();
    return this.#multi !== undefined;
  }

  /** A command of the family itself. Undefined: it must wait until a WATCH before it is answered. */
  take(spec: CommandSpec, args: readonly Uint8Array[]): Reply | OpenRequest | undefined {
    if (spec.name === "exec") return this.#exec(spec, args);
    if (!arityFits(spec, args.length)) return this.#refuse(wrongArity(spec.name));
    switch (spec.name) {
      case "multi":
        if (this.#multi !== undefined) return err("MULTI calls can not be nested");
        this.#multi = new Multi(this.#client, this.#shared.input, this.#shardOf, () => this.#shared.facts.uptimeMs());
        return OK;
      case "discard":
        if (this.#multi === undefined) return err("DISCARD without MULTI");
        this.end();
        return OK;
      case "watch":
        return this.#watch(args);
      default:
        this.end();
        return OK;
    }
  }

  /** The answer to a command behind MULTI. Undefined: it is not one that is queued. */
  queue(spec: CommandSpec | undefined, name: Uint8Array, args: readonly Uint8Array[]): Reply | undefined {
    const multi = this.#multi;
    if (multi === undefined) return undefined;
    if (spec === undefined) return this.#refuse(unknownOrRefused(name, args));
    if (AT_ONCE.has(spec.name)) return undefined;
    if (spec.family === "transactions" && spec.name !== "unwatch") return undefined;
    if (!arityFits(spec, args.length)) return this.#refuse(wrongArity(spec.name));
    const refusal = spec.opcode === 0 ? this.#queueLocal(multi, spec, args) : this.#queueForShard(multi, spec, args);
    return refusal === undefined ? QUEUED : this.#refuse(refusal);
  }

  #refuse(reply: Reply): Reply {
    this.abort();
    return reply;
  }

  #queueLocal(multi: Multi, spec: CommandSpec, args: readonly Uint8Array[]): Reply | undefined {
    const own = args.map((arg) => arg.slice());
    // What was watched has been judged by then.
    if (spec.name === "unwatch") return multi.addHere(own, () => OK);
    // Commands behind a SELECT that EXEC refuses would be run, on another database's keys than they are meant for.
    const wanted = spec.name === "select" ? databaseWanted(own[0] as Uint8Array) : undefined;
    const refusal = misnamed(spec, own) ?? (typeof wanted === "number" ? undefined : wanted);
    if (refusal !== undefined) return this.#shared.refused(spec, refusal);
    if (typeof wanted === "number") {
      multi.database = wanted;
      multi.selects = true;
    }
    // Such commands change how the connection speaks, which must not happen between the replies of an array.
    const named = own[0] === undefined ? undefined : findSubcommand(spec, own[0]);
    const { flags, waits } = named ?? spec;
    if (spec.name === "ssubscribe") return multi.addHere(own, () => SSUBSCRIBE_INSIDE);
    if ((flags.includes("noscript") && spec.family !== "pubsub") || waits === true) return NOT_INSIDE;
    const limited = !flags.includes("fast");
    if (limited && multi.limited >= TRANSACTION_NODE_ANSWERS_MAX) return TOO_MANY_FOR_NODE;
    const { costly } = multi;
    const answer = (): Reply => {
      const reply = this.#answers.answer(spec, own, this.#client);
      assert(!(reply instanceof LateReply), "only commands that `waits` are answered later");
      return reply;
    };
    // Judged when it is run: there may be other patterns by then.
    const inTurn = (): Reply => (isCostly(named ?? spec, this.#shared.pubsub) ? costly.give(answer) : answer());
    const notAdded = multi.addHere(own, inTurn);
    if (limited && notAdded === undefined) multi.limited += 1;
    return notAdded;
  }

  #queueForShard(multi: Multi, spec: CommandSpec, args: readonly Uint8Array[]): Reply | undefined {
    // No state could make it valid, but in Redis that is found out by EXEC, and the other commands are run.
    const refused = checkArguments(spec, args, LEVEL_NEWEST);
    if (refused !== undefined) return multi.addHere(args, () => this.#shared.refused(spec, refused));
    const { node, dispatcher } = this.#shared;
    const slot = dispatcher.routeToOneShard(spec, args, multi.database, this.#shardOf);
    if (typeof slot !== "number") return slot;
    const group = node.shardOf(slot);
    if (group === undefined) return SLOT_NOT_SERVED;
    const { redirect, stale, user } = this.#client;
    // A cluster client is told at once, so that it queues nothing at a node that will not run it.
    const moved = redirect && !(stale && !isWrite(spec)) ? movedTo(node, slot, group) : undefined;
    if (moved !== undefined) return moved;
    const place = { key: keysOf(spec, args)[0], slot, group };
    const script = withAclRules(user, spec, args);
    return multi.add(script?.spec ?? spec, script?.args ?? args, place);
  }

  #watch(args: readonly Uint8Array[]): Reply | OpenRequest | undefined {
    if (this.#multi !== undefined) return err("WATCH inside MULTI is not allowed");
    const { database } = this.#client;
    const slot = this.#shared.dispatcher.routeToOneShard(transactions.watch, args, database, this.#shardOf);
    if (typeof slot !== "number") return slot;
    const refusal = this.#watches.conflict(args, slot);
    // An earlier WATCH that turns out to be refused leaves nothing behind that this one could be in conflict with.
    if (refusal !== undefined) return this.#watches.awaited ? undefined : refusal;
    const group = this.#shared.node.shardOf(slot);
    if (group === undefined) return SLOT_NOT_SERVED;
    return this.#watches.add(this.#client, args, slot, group, this.#shared.timer.arrivalUs());
  }

  #exec(spec: CommandSpec, args: readonly Uint8Array[]): Reply | OpenRequest | undefined {
    if (!arityFits(spec, args.length)) {
      this.end();
      return discardedBecauseOf(wrongArity(spec.name));
    }
    const multi = this.#multi;
    if (multi === undefined) return err("EXEC without MULTI");
    if (this.#watches.awaited) return undefined;
    const { versions, untilMs, places } = this.#watches;
    const givenUp = this.#givenUp;
    const gate = this.isCostlyHere ? this.#shared.node.gate : undefined;
    this.end();
    if (givenUp) return GIVEN_UP;
    if (multi.aborted) return ABORTED;
    if (multi.user === undefined) return LOADED_SINCE;
    // Each command was allowed when it was queued, by rules that do not count any more.
    if (multi.user !== this.#client.user) return RULES_CHANGED;
    for (const place of places) multi.place(place);
    if (multi.crossing !== undefined) return multi.crossing;
    if (multi.at === undefined) return merge(multi.queue, []);
    const argument = multi.encoder.finish(versions, untilMs);
    if (argument.length > TRANSACTION_BYTES_MAX) return TOO_LARGE;
    const { user, spec: shardSpec, at, queue } = multi;
    // Else its thousands of commands would be looked through once more.
    const commands = shardSpec.commandsIn?.([argument]);
    if (commands !== undefined) commands.costs = multi.costs;
    const arrivedUs = this.#shared.timer.arrivalUs();
    const request = new ExecRequest(this.#client, user, shardSpec, argument, at.slot, at.group, arrivedUs, queue, gate);
    request.selects = multi.selects;
    return request;
  }
}
