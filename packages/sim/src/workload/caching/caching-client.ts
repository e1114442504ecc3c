import { integer, type Reply } from "sherd/core/execution/commands";
import { FEED_SILENCE_MS } from "sherd/core/node";
import { Violation } from "../../world/index.ts";
import { type Command, type Counters, DATABASE, PREFIX } from "./counters.ts";
import { PushClient, textOf } from "./push-client.ts";

const THINK_MS = [10, 120] as const;
const CHECK_MS = 100;
/** A node notices silence on its next tick, by a clock that may be 30 % slow. */
const STALE_MS_MAX = (FEED_SILENCE_MS + 500) / 0.7;
const READ = "return redis.call('get', ARGV[1])";

type Mode = "default" | "optin" | "bcast";
const TRACKING: Readonly<Record<Mode, readonly string[]>> = {
  default: [],
  optin: ["optin"],
  bcast: ["bcast", "prefix", PREFIX],
};

interface Cached {
  readonly value: number;
  /** How long a higher value has been known, not counting the times at which the node could not know. */
  staleMs: number;
}

/**
 * Caches every counter that it reads until it is told to drop it, and checks that it is told in time. With NOLOOP it also
 * caches the results of its own increments.
 */
export class CachingClient extends PushClient {
  readonly #mode: Mode;
  readonly #isNoLoop: boolean;
  readonly #cache: Map<string, Cached> = new Map();

  constructor(mode: Mode, isNoLoop: boolean, counters: Counters) {
    super(`cache-${mode}${isNoLoop ? "-noloop" : ""}`, counters);
    this.#mode = mode;
    this.#isNoLoop = isNoLoop;
    this.#check();
  }

  protected setUp(): readonly Command[] {
    return [
      ["select", DATABASE],
      [this.random.chance(0.5) ? "readonly" : "readwrite"],
      ["config", "set", "tracking-table-max-keys", this.random.pick(["8", "1000000", "1000000"])],
      ["client", "tracking", "on", ...TRACKING[this.#mode], ...(this.#isNoLoop ? ["noloop"] : [])],
    ];
  }

  protected onReady(): void {
    const { connection } = this;
    this.counters.world.after(this.random.between(...THINK_MS), () => {
      if (this.connection !== connection || this.isStopped) return;
      if (this.#isNoLoop && this.random.chance(0.2)) this.#write();
      else this.#read();
    });
  }

  protected onClosed(): void {
    this.#cache.clear();
  }

  protected onPush([, keys]: readonly Reply[]): void {
    this.counters.world.coverage.count(
      keys?.type === "array" ? "tracking: keys invalidated" : "tracking: cache flushed",
    );
    if (keys?.type !== "array") return this.#cache.clear();
    for (const key of keys.items) this.#cache.delete(textOf(key));
  }

  #read(): void {
    const { counters, random } = this;
    const keys = [counters.pick(random), counters.pick(random)] as const;
    const [key, other] = keys;
    if (this.#cache.has(key)) return this.onReady();
    const caching: Command[] = this.#mode === "optin" ? [["client", "caching", "yes"]] : [];
    const send = (commands: readonly Command[], take: (items: readonly Reply[]) => void): void =>
      this.send(commands, (reply) => {
        if (reply.type !== "error") take(reply.type === "array" ? reply.items : [reply]);
        this.onReady();
      });
    const store = ([value]: readonly Reply[]): void => this.#store(key, value);
    const kind = random.below(6);
    if (kind === 0) send([...caching, ["eval_ro", READ, "0", key]], store);
    // The reply of the read waits for that of the write.
    else if (kind === 1) {
      this.send([counters.increment(other)], (reply) => this.#storeWritten(other, reply));
      send([...caching, ["get", key]], store);
    } else if (kind === 2) {
      send([...caching, ["mget", ...keys]], (values) => {
        for (const [at, one] of keys.entries()) this.#store(one, values[at]);
      });
    } else if (kind === 3) {
      // The value that this transaction reads is outdated when its reply arrives. If it spans shards, the
      // invalidation comes first.
      send([...caching, ["multi"], ["get", key], ...keys.map((one) => counters.increment(one)), ["exec"]], (items) => {
        store(items);
        for (const [at, one] of keys.entries()) this.#storeWritten(one, items[at + 1]);
      });
    } else send([...caching, ["get", key]], store);
  }

  /** The client does not cache the result of a second increment by a script, so it must be told of that one. */
  #write(): void {
    const { counters, random } = this;
    const key = counters.pick(random);
    const commands = [counters.increment(key, random.chance(0.3))];
    if (random.chance(0.5)) commands.push(counters.increment(key, true));
    for (const [at, command] of commands.entries()) {
      this.send([command], (reply) => {
        if (at === 0) this.#storeWritten(key, reply);
        else counters.acknowledge(key, reply);
        if (at === commands.length - 1) this.onReady();
      });
    }
  }

  /** A value that has been read also shows the increments whose writers have got an error. */
  #store(key: string, reply: Reply | undefined): void {
    if (reply?.type !== "bulk" && reply?.type !== "nil") return;
    const value = Number(textOf(reply));
    this.counters.acknowledge(key, integer(value));
    this.#cache.set(key, { value, staleMs: 0 });
  }

  /** After an error the cache stays as it is. */
  #storeWritten(key: string, reply: Reply | undefined): void {
    this.counters.acknowledge(key, reply);
    if (this.#isNoLoop && reply?.type === "integer") this.#cache.set(key, { value: Number(reply.value), staleMs: 0 });
  }

  #check(): void {
    const { world } = this.counters;
    world.after(CHECK_MS, () => this.#check());
    const isExcused = this.#cache.size === 0 || this.connection?.process.paused === true;
    for (const [key, cached] of this.#cache) {
      const { acknowledged } = this.counters.of(key);
      cached.staleMs = isExcused || cached.value >= acknowledged ? 0 : cached.staleMs + CHECK_MS;
      if (cached.staleMs <= STALE_MS_MAX) continue;
      throw new Violation(
        "no client keeps a stale value unnoticed",
        `${this.name} has ${key} = ${cached.value}, but it is ${acknowledged}`,
      );
    }
  }
}
