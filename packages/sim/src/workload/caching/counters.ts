import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../../node/index.ts";
import type { Random, World } from "../../world/index.ts";
import { Caller } from "../caller.ts";
import type { Recorder } from "../recorder.ts";

export type Command = readonly [string, ...string[]];

export const DATABASE = "10";
export const PREFIX = "counter:";
/** A new counter comes into use at this interval, and replaces the oldest of IN_USE. */
const NEW_KEY_MS = 150;
const IN_USE = 6;
const INCREMENT = "return redis.call('incr', ARGV[1])";

/** What the clients know of one counter together. */
export interface Counter {
  /** The increments that have been sent. Any of them may take effect. */
  sent: number;
  /** The highest value that a client has been told. */
  acknowledged: number;
  readonly createdMs: number;
}

export class Counters {
  readonly world: World;
  readonly hosts: readonly SimHost[];
  readonly all: Map<string, Counter> = new Map();

  constructor(world: World, hosts: readonly SimHost[]) {
    this.world = world;
    this.hosts = hosts;
  }

  pick(random: Random): string {
    const key = `${PREFIX}${Math.floor(this.world.nowMs / NEW_KEY_MS) + random.below(IN_USE)}`;
    if (!this.all.has(key)) this.all.set(key, { sent: 0, acknowledged: 0, createdMs: this.world.nowMs });
    return key;
  }

  of(key: string): Counter {
    return this.all.get(key) as Counter;
  }

  /** Returns the command, which the caller must send. */
  increment(key: string, isScript = false): Command {
    this.of(key).sent += 1;
    return isScript ? ["eval", INCREMENT, "0", key] : ["incr", key];
  }

  acknowledge(key: string, reply: Reply | undefined): void {
    const counter = this.of(key);
    if (reply?.type === "integer") counter.acknowledged = Math.max(counter.acknowledged, Number(reply.value));
  }
}

/** Increments one counter by a command or a script, or two by a transaction, which often spans shards. */
export class CounterWriter extends Caller {
  readonly #counters: Counters;
  #keys: readonly string[] = [];

  constructor(name: string, counters: Counters, recorder: Recorder) {
    super("counter writer", name, [30, 250], counters.world, counters.hosts, recorder);
    this.#counters = counters;
  }

  protected choose(): readonly Command[] {
    const { random } = this;
    const isTransaction = random.chance(0.3);
    this.#keys = Array.from({ length: isTransaction ? 2 : 1 }, () => this.#counters.pick(random));
    const writes = this.#keys.map((key) => this.#counters.increment(key, random.chance(0.2)));
    return [["select", DATABASE], ...(isTransaction ? [["multi"] as const, ...writes, ["exec"] as const] : writes)];
  }

  protected checkReply(reply: Reply, isLast: boolean): void {
    if (!isLast) return;
    const replies = reply.type === "array" ? reply.items : [reply];
    for (const [at, key] of this.#keys.entries()) this.#counters.acknowledge(key, replies[at]);
  }
}
