import { concatBytes, type GroupId, type Term } from "sherd/core/base";
import { INDETERMINATE, type Reply } from "sherd/core/execution/commands";
import { PRESET_SETTINGS } from "sherd/core/replication/cluster";
import { type Argv, showReply } from "./checkers/model/index.ts";
import { Harness } from "./harness.ts";
import type { SimHost } from "./node/index.ts";
import { makePlan } from "./plan.ts";
import type { DriverOptions } from "./run-options.ts";
import { ClientConnection } from "./workload/connection.ts";
import { encode, seenOf } from "./workload/requester.ts";
import { Violation, type World } from "./world/index.ts";

export const CONVOYS = "convoys";

const FALLS_IDLE = "the coordinator falls idle when nothing needs it";
const NO_STARVATION = "cross-shard requests and writes to their keys do not starve each other";
const IN_ORDER = "a write that meets a lock runs once and in order";

/** A batch takes up to about 25 ms here, and a fallback ends within one period. */
const SETTLING_MS_MAX = 2_500;
const IDLE_MS = 200;
const CONTENTION_MS = 1_000;
const REPLY_MS_MAX = 400;
const CROSS_SHARD_CLIENTS = 4;
/** After this long without a conflict, the coordinator trusts its cached rows again. */
const TRUST_MS = 1_200;
/** This is shorter than a batch, so that the coordinator's queue is never empty. */
const ARRIVAL_MS = 2;

/** With two shards, the busy key `a` is in the second, and `b` is in the first. */
const BUSY_SHARD = 2 as GroupId;
const INCR: Argv = ["incr", "a"];
const CROSS_SHARD: readonly Argv[] = [["multi"], INCR, ["incr", "b"], ["lpos", "{a}list", "x"], ["exec"]];
const SCRIPT: Argv = ["eval", "return redis.call('incr', KEYS[1])", "1", "a"];
const SETUP: readonly Argv[] = [["select", "0"]];

/** Yields pipelines, and gets their replies. */
type Caller = Generator<readonly Argv[], void, readonly Reply[]>;

/** Returns the number of increments. Throws a `Violation` if an invariant is broken. */
export const playConvoys = (world: World, options: DriverOptions): number => new Run(world, options).play();

/** Clients of every kind keep one key busy through all nodes, while cross-shard transactions come and go. */
class Run extends Harness {
  /** The results of all increments of the busy key. */
  readonly #counts: Set<number> = new Set();
  #callers = 0;
  #isOver = false;

  constructor(world: World, { sabotage }: DriverOptions) {
    const nodes = world.random.stream(CONVOYS).pick([3, 5]);
    const plan = { ...makePlan(nodes, 2, 3), settings: PRESET_SETTINGS.redis };
    super(world, { nodes, shards: 2, plan, sabotage }, { invariant: NO_STARVATION, msMax: 10_000 });
  }

  play(): number {
    const { hosts, world } = this;
    const hostAt = (at: number): SimHost => hosts[at % hosts.length] as SimHost;
    this.cluster.start();
    this.waitUntil("the bootstrap", () => hosts.every(({ node }) => node?.inspect().ready === true));
    this.repeatUntilDone("first writer", SETUP, [["mset", "a", "0", "b", "0"]]);
    const before = this.#coordinated();
    const callers = [1, 2].flatMap((copy) => [
      this.#increment([INCR]),
      this.#increment([INCR, SCRIPT, INCR]),
      this.#readAmongWrites(copy),
      this.#incrementInSession(copy),
      this.#pushAndPop(),
    ]);
    for (const [at, caller] of callers.entries()) this.#start(hostAt(at), caller);
    this.runFor(IDLE_MS);

    this.#start(hostAt(0), this.#crossShards(world.nowMs));
    this.waitUntil("one transaction", () => this.#callers === callers.length);
    this.runFor(IDLE_MS);
    const others = this.#coordinated() - before - 1;
    if (others !== 0) throw new Violation(FALLS_IDLE, `one transaction has taken ${others} other requests along`);

    for (let at = 0; at < CROSS_SHARD_CLIENTS; at += 1)
      this.#start(hostAt(at), this.#crossShards(world.nowMs + CONTENTION_MS));
    this.waitUntil("many transactions", () => this.#callers === callers.length);
    this.waitUntil("an idle coordinator", () => this.#staysIdle(), {
      invariant: FALLS_IDLE,
      msMax: SETTLING_MS_MAX,
      pollMs: 1,
    });

    this.#isOver = true;
    this.waitUntil("the last replies", () => this.#callers === 0);
    this.#writeAmongUnbrokenBatches(hostAt(0), hostAt(1));
    const total = Number(this.repeatUntilDone("last reader", SETUP, [["get", "a"]]));
    if (total !== this.#counts.size) throw new Violation(IN_ORDER, `${this.#counts.size} increments gave ${total}`);
    this.checkReplicas();
    return total;
  }

  /** Batches leave no gap between their locks only if they need no fetch, so the key must not have been busy before. */
  #writeAmongUnbrokenBatches(sender: SimHost, writer: SimHost): void {
    const { world } = this;
    const sendWhile = (continues: () => boolean, msMax: number): void => {
      for (const untilMs = world.nowMs + msMax; continues() && world.nowMs < untilMs; this.runFor(ARRIVAL_MS))
        this.#start(sender, this.#crossShards(world.nowMs));
    };
    // A pass that seems long, or a log time ahead of the coordinator's clock, would leave a gap too.
    for (const host of this.hosts) {
      host.heal();
      host.clocks.isExact = true;
    }
    this.#start(sender, this.#crossShards(world.nowMs));
    this.runFor(TRUST_MS);
    sendWhile(() => true, IDLE_MS / 2);
    const write = { isDone: false };
    this.#start(writer, this.#incrementOnce(write));
    sendWhile(() => !write.isDone, REPLY_MS_MAX);
    this.waitUntil("the replies after unbroken batches", () => this.#callers === 0);
  }

  *#incrementOnce(write: { isDone: boolean }): Caller {
    this.#record(yield [INCR]);
    write.isDone = true;
  }

  #coordinated(): number {
    const counts = this.hosts.flatMap(({ node }) => Object.values(node?.pathCounts.coordinated ?? {}));
    return counts.reduce((sum, count) => sum + count, 0);
  }

  #staysIdle(): boolean {
    const before = this.#coordinated();
    this.runFor(IDLE_MS);
    return this.#coordinated() === before;
  }

  *#increment(commands: readonly Argv[]): Caller {
    while (!this.#isOver) this.#record(yield commands);
  }

  /** The first write meets no lock, so the shard escalates the logged read behind it. */
  *#readAmongWrites(copy: number): Caller {
    while (!this.#isOver) {
      const replies = yield [["incr", `{a}${copy}`], ["get", "a"], INCR, ["get", "a"]];
      const [, before = 0, count = 0, after = 0] = replies.map(numberOf);
      if (!(before < count && count <= after)) throw new Violation(IN_ORDER, `got ${showReply(replies.map(seenOf))}`);
      this.#record(replies.slice(2, 3));
    }
  }

  *#incrementInSession(copy: number): Caller {
    const base = copy * 2 ** 32;
    const [session] = (yield [["sherd.open", "a", `${base}`]]).map(numberOf);
    for (let sequence = base + 1; !this.#isOver; sequence += 1) {
      this.#record(yield [["sherd.once", `${session}`, `${sequence}`, `${sequence}`, ...INCR]]);
    }
  }

  /** The transactions only read the list, so reads do not wait for its lock. */
  *#pushAndPop(): Caller {
    while (!this.#isOver) {
      yield [["rpush", "{a}list", "x"]];
      yield [["blpop", "{a}list", "0"]];
    }
  }

  *#crossShards(untilMs: number): Caller {
    do {
      const result = (yield CROSS_SHARD).at(-1);
      if (result?.type === "array") this.#record(result.items.slice(0, 1));
    } while (this.world.nowMs < untilMs);
  }

  #record(replies: readonly Reply[]): void {
    let previous = 0;
    for (const count of replies.map(numberOf)) {
      if (!(count > previous) || this.#counts.has(count))
        throw new Violation(IN_ORDER, `got ${showReply(replies.map(seenOf))}`);
      this.#counts.add(count);
      previous = count;
    }
  }

  /** Runs the caller in a closed loop, without pauses. */
  #start(host: SimHost, caller: Caller): void {
    const { world } = this;
    let commands: readonly Argv[] = [];
    let sentMs = 0;
    let sentTerm: Term | undefined;
    const replies: Reply[] = [];
    const leaderTerm = (): Term | undefined => host.node?.leaderOf(BUSY_SHARD)?.term;
    const fail = (what: string): never => {
      throw new Violation(NO_STARVATION, `${commands.join("; ")} on ${host.name}: ${what}`);
    };
    const send = (): void => {
      sentTerm = leaderTerm();
      connection?.send(concatBytes(commands.map(encode)));
    };
    const sendNext = (): void => {
      const step = caller.next(replies.splice(0));
      if (step.done === true) this.#callers -= 1;
      [commands, sentMs] = [step.value ?? [], world.nowMs];
      send();
    };
    const connection = ClientConnection.open(world, world.random.stream(CONVOYS), host, false, {
      onBroken: () => fail("the connection broke"),
      onReply(reply) {
        // A leadership may move to its preferred node. A client then repeats a write of its session with the same number.
        const isInDoubt = reply.type === "error" && reply.kind === INDETERMINATE.kind;
        if (isInDoubt && commands[0]?.[0] === "sherd.once" && leaderTerm() !== sentTerm) return send();
        if (reply.type === "error") fail(`${reply.kind} ${reply.text}`);
        if (world.nowMs - sentMs > REPLY_MS_MAX) fail(`the reply took ${Math.round(world.nowMs - sentMs)} ms`);
        if (replies.push(reply) === commands.length) sendNext();
      },
    });
    this.#callers += 1;
    sendNext();
  }
}

const numberOf = (reply: Reply): number => Number(seenOf(reply));
