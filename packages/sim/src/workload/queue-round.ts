import { checkQueue, checkServingOrder, type Push, type Take } from "../checkers/index.ts";
import { type Argv, Failure, type Request, SCRIPTS, type Seen, show, showReply } from "../checkers/model/index.ts";
import { type Random, Violation } from "../world/index.ts";
import { type ClientDependencies, type Outcome, Requester } from "./requester.ts";

/** No other clients use this database. */
const DATABASE = 6;
const RETRY_MS = [20, 300] as const;
const POLL_MS = 20;
/** The delay between the starts of two clients, and between two pushes, while faults are injected. */
const BUSY_GAP_MS = [0, 400] as const;
/**
 * The delay between two clients in a quiet round. It far exceeds the nodes' error in measuring waiting times, and is
 * close to the one second after which a node renews a wait with the leader.
 */
const QUIET_GAP_MS = [850, 1_350] as const;
/** The maximum one-way delay between a node and the leader in an idle cluster without faults. */
const DELIVERY_MS = 350;
/** How long the producer waits for a moment at which no node renews a wait. */
const PATIENCE_MS = 2_500;

/** The observations that decide whether the manual guarantees an order for a push in an idle cluster. */
export interface Quiet {
  /** When a node last registered or renewed a wait for the queue with the leader. */
  readonly askedMs: () => number;
  /** The queue's shard has had the same leader since the round began. */
  readonly hasSameLeader: () => boolean;
}

interface Consumer extends Take {
  readonly command: Argv;
  readonly requester: Requester;
  readonly hasTimeout: boolean;
  elements: readonly string[] | undefined;
  outcome: Outcome | undefined;
}

const ELEMENT = /^e\d+$/;
const elementsIn = (reply: Seen): string[] => {
  if (Array.isArray(reply)) return reply.flatMap(elementsIn);
  return typeof reply === "string" && ELEMENT.test(reply) ? [reply] : [];
};

/**
 * One round of the test of blocking commands. A few clients block on a new list or sorted set, and a producer pushes
 * enough elements for all of them, so each client must get a reply. Then the producer reads the remainder, and every
 * element must be accounted for.
 *
 * In a quiet round the clients start far apart and one request pushes all elements, so the order is checked too.
 */
export class QueueRound {
  readonly key: string;
  isOver = false;
  readonly #dependencies: ClientDependencies;
  readonly #random: Random;
  readonly #quiet: Quiet | undefined;
  readonly #isList: boolean;
  readonly #producer: Requester;
  readonly #consumers: readonly Consumer[];
  readonly #pushes: Push[] = [];
  #elements = 0;
  /** The single push of a quiet round, and when it was sent. */
  #onlyPush: { readonly writes: readonly Argv[]; readonly sentMs: number } | undefined;

  /** `tag` must be a hash tag that no other round uses. */
  constructor(tag: string, dependencies: ClientDependencies, quiet?: Quiet) {
    this.key = `${tag}queue`;
    this.#dependencies = dependencies;
    this.#quiet = quiet;
    const random = dependencies.world.random.stream(`queue ${tag}`);
    this.#random = random;
    this.#isList = random.chance(0.7);
    this.#producer = new Requester(dependencies, random, DATABASE);
    this.#consumers = Array.from({ length: 2 + random.below(2) }, () => this.#drawConsumer());
  }

  get #target(): string {
    return `${this.key}:target`;
  }

  #drawConsumer(): Consumer {
    const random = this.#random;
    const hasTimeout = this.#quiet === undefined && random.chance(0.3);
    const timeout = hasTimeout ? random.pick(["0.05", "0.3"]) : "0";
    const keys = random.chance(0.3) ? [`${this.key}:empty`, this.key] : [this.key];
    const [usual, rare] = this.#isList ? ["left", "right"] : ["min", "max"];
    const end = random.chance(0.85) ? usual : rare;
    const most = random.chance(0.25) ? 2 : 1;
    const moves = this.#isList && most === 1 && random.chance(0.3);
    let command = [this.#isList ? `b${end.charAt(0)}pop` : `bzpop${end}`, ...keys, timeout];
    if (moves) command = ["blmove", this.key, this.#target, end, "right", timeout];
    if (most > 1)
      command = [this.#isList ? "blmpop" : "bzmpop", timeout, `${keys.length}`, ...keys, end, "count", `${most}`];
    const requester = new Requester(this.#dependencies, random, DATABASE);
    return { command, most, moves, hasTimeout, requester, elements: undefined, outcome: undefined };
  }

  start(): void {
    const { world } = this.#dependencies;
    const [leastMs, mostMs] = this.#quiet === undefined ? BUSY_GAP_MS : QUIET_GAP_MS;
    let delayMs = 0;
    for (const [at, consumer] of this.#consumers.entries()) {
      if (at > 0) delayMs += this.#random.between(leastMs, mostMs);
      world.after(delayMs, () => this.#block(consumer));
    }
    const quiet = this.#quiet;
    if (quiet === undefined) this.#later(BUSY_GAP_MS, () => this.#produce());
    else world.after(delayMs + DELIVERY_MS, () => this.#pushAll(quiet, world.nowMs + PATIENCE_MS));
  }

  /** Disconnects the clients of nodes that may never serve again. */
  leaveOtherHosts(): void {
    for (const { requester } of this.#consumers) {
      if (requester.host !== undefined && !this.#dependencies.hosts.includes(requester.host)) requester.close();
    }
  }

  /** Describes the round for the report of a violation. */
  get situation(): string {
    const blocked = this.#consumers.filter(({ outcome }) => outcome === undefined);
    const clients = blocked.map(({ command, requester }) => `${show([command])} at ${requester.host?.name}`);
    return `${this.key}: ${this.#acknowledged} elements were pushed; still blocked: ${clients.join(", ")}`;
  }

  #later(delayMs: readonly [number, number], step: () => void): void {
    this.#dependencies.world.after(this.#random.between(...delayMs), step);
  }

  #block(consumer: Consumer): void {
    consumer.requester.send([[consumer.command]], ([outcome = "unknown"]) => {
      consumer.outcome = outcome;
      consumer.requester.close();
      if (outcome === "refused") consumer.elements = [];
      if (typeof outcome === "string") return;
      const elements = elementsIn(outcome.reply);
      const fits =
        outcome.reply === null ? consumer.hasTimeout : elements.length > 0 && elements.length <= consumer.most;
      if (!fits) throw unexpectedReply([consumer.command], outcome.reply);
      this.#dependencies.world.coverage.count(
        `model: blocked client ${outcome.reply === null ? "timed out" : "served"}`,
      );
      consumer.elements = elements;
    });
  }

  get #demand(): number {
    return this.#consumers.reduce((sum, { most }) => sum + most, 0);
  }

  get #acknowledged(): number {
    return this.#pushes.flatMap(({ elements, outcome }) => (outcome === "done" ? elements : [])).length;
  }

  /** Pushes all elements once every client is registered with the leader and no wait is being renewed. */
  #pushAll(quiet: Quiet, untilMs: number): void {
    const { world } = this.#dependencies;
    if (world.nowMs - quiet.askedMs() <= DELIVERY_MS && world.nowMs < untilMs) {
      return world.after(POLL_MS, () => this.#pushAll(quiet, untilMs));
    }
    this.#onlyPush = { writes: this.#push(this.#demand), sentMs: world.nowMs };
  }

  #produce(): void {
    const isBlocked = this.#consumers.some(({ outcome }) => outcome === undefined);
    if (isBlocked && this.#acknowledged < this.#demand) this.#push(1 + this.#random.below(3));
    else if (isBlocked) this.#later(RETRY_MS, () => this.#produce());
    else if (this.#quiet === undefined) this.#readRest();
    else this.#checkOrder(this.#quiet);
  }

  /** Pushes elements with one command, a transaction or a script. Returns the commands. */
  #push(count: number): readonly Argv[] {
    const random = this.#random;
    const elements = Array.from({ length: count }, (_, at) => `e${this.#elements + at}`);
    this.#elements += count;
    const write = (some: readonly string[]): Argv =>
      this.#isList
        ? [random.pick(["lpush", "rpush"]), this.key, ...some]
        : ["zadd", this.key, ...some.flatMap((element) => [`${random.below(5)}`, element])];
    const writes =
      count > 1 && random.chance(0.5) ? [write(elements.slice(0, 1)), write(elements.slice(1))] : [write(elements)];
    const calls = writes.flatMap((argv) => ["call", `${argv.length}`, ...argv]);
    const request = random.chance(0.3) ? [["eval", SCRIPTS.sequence.lua, "1", this.key, ...calls]] : writes;
    this.#producer.send([request], ([outcome = "unknown"]) => {
      if (typeof outcome !== "string" && [outcome.reply].flat().some((reply) => typeof reply !== "number")) {
        throw unexpectedReply(request, outcome.reply);
      }
      this.#pushes.push({ elements, outcome: typeof outcome === "string" ? outcome : "done" });
      this.#later(this.#quiet === undefined ? BUSY_GAP_MS : [0, POLL_MS], () => this.#produce());
    });
    return writes;
  }

  /** Checks the order, unless a node renewed a wait or the leader changed. The manual guarantees no order then. */
  #checkOrder(quiet: Quiet): void {
    const { writes = [], sentMs = 0 } = this.#onlyPush ?? {};
    const served = this.#consumers.flatMap(({ command, outcome }) =>
      typeof outcome === "object" ? [{ command, reply: outcome.reply }] : [],
    );
    const isUndisturbed =
      served.length === this.#consumers.length && this.#pushes.length === 1 && quiet.hasSameLeader();
    // A client that was missing from the leader's queue at its turn must have renewed its wait before it was served.
    const isPromised = isUndisturbed && quiet.askedMs() < sentMs - DELIVERY_MS;
    this.#dependencies.world.coverage.count(
      `model: order of blocked clients ${isPromised ? "checked" : "not promised"}`,
    );
    if (isPromised) checkServingOrder(writes, served);
    this.#readRest();
  }

  #readRest(): void {
    const request = [
      [this.#isList ? "lrange" : "zrange", this.key, "0", "-1"],
      ["lrange", this.#target, "0", "-1"],
    ];
    this.#producer.send([request], ([outcome = "unknown"]) => {
      if (typeof outcome === "string") return this.#later(RETRY_MS, () => this.#readRest());
      if (outcome.reply instanceof Failure) throw unexpectedReply(request, outcome.reply);
      const [left, target] = outcome.reply as [string[], string[]];
      checkQueue({ key: this.key, pushes: this.#pushes, takes: this.#consumers, left, target });
      this.#producer.close();
      this.isOver = true;
    });
  }
}

const unexpectedReply = (request: Request, reply: Seen): Violation =>
  new Violation("replies match their commands", `${show(request)}: ${showReply(reply)}`);
