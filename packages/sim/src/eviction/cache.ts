import { type Argv, type Seen, showReply } from "../checkers/model/index.ts";
import { multi, type Program, send, type WorkloadOptions } from "../transactions/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import type { EvictionChecker } from "./checker.ts";

export const TAGS = ["{a}", "{b}", "{c}", "{d}"] as const;
const KEYS = 24;
/** No clock fault reaches this TTL. */
export const TTL_SECONDS = "900000000";
/** A list of these has pages. */
const FILLER = ["x".repeat(1_100), "y".repeat(1_100)];
const HOW = { patienceMs: 2_000 } as const;

interface CachedKey {
  readonly name: string;
  readonly isList: boolean;
  value: string | null;
  /** The number of the key's evictions before its last write was sent. */
  evictions: number;
}

/** A client with keys of its own. A key must have its last value until it is evicted, and then stay missing. */
export class Cache {
  readonly database: number;
  readonly keys: CachedKey[];
  requests = 0;
  readonly #random: Random;
  readonly #checker: EvictionChecker;
  readonly #options: WorkloadOptions;
  readonly #ttlShare: number;
  #names = 0;

  constructor(world: World, checker: EvictionChecker, database: number, ttlShare: number) {
    this.database = database;
    this.#random = world.random.stream(`cache ${database}`);
    this.#checker = checker;
    this.#ttlShare = ttlShare;
    this.#options = {
      moment: () => world.moment(),
      count: (what) => world.coverage.count(what),
      exposures: ["faults", "ceiling"],
    };
    this.keys = Array.from({ length: KEYS }, () => this.#newKey());
  }

  #newKey(): CachedKey {
    this.#names += 1;
    const name = `${this.#random.pick(TAGS)}${this.#names}`;
    return { name, isList: this.#random.chance(0.2), value: null, evictions: 0 };
  }

  next(): Program {
    const keys = [...new Set(Array.from({ length: 1 + this.#random.below(3) }, () => this.#random.pick(this.keys)))];
    this.requests += 1;
    return this.#random.chance(0.3) ? this.read(keys) : this.#write(keys);
  }

  *#write(keys: readonly CachedKey[]): Program {
    const value = String(this.requests).padStart(200, "0");
    const commands = keys.flatMap(({ name, isList }): Argv[] => [
      ...(isList
        ? [
            ["del", name],
            ["rpush", name, value, ...FILLER],
          ]
        : [["set", name, value]]),
      ...(this.#random.chance(this.#ttlShare) ? [["expire", name, TTL_SECONDS]] : []),
    ]);
    const evictions = keys.map((key) => this.#evictionsOf(key));
    const [result] = yield* send(this.#options, [multi(commands)], HOW);
    for (const [at, key] of keys.entries()) {
      if (result?.outcome === "done") Object.assign(key, { value, evictions: evictions[at] });
      // The write may take effect at any later time.
      else if (result?.outcome === "unknown") this.keys[this.keys.indexOf(key)] = this.#newKey();
    }
  }

  /** Repeats the reads until all have succeeded. */
  *readAll(): Program {
    for (let left: readonly CachedKey[] = this.keys; left.length > 0; ) left = yield* this.#read(left);
  }

  *read(keys: readonly CachedKey[]): Program {
    yield* this.#read(keys);
  }

  /** Returns the keys whose reads have failed. */
  *#read(keys: readonly CachedKey[]): Program<CachedKey[]> {
    const reads = keys.map(({ name, isList }) => [isList ? ["lindex", name, "0"] : ["get", name]]);
    const results = yield* send(this.#options, reads, HOW);
    for (const [at, result] of results.entries())
      if (result.outcome === "done") this.#check(keys[at] as CachedKey, result.reply);
    return keys.filter((_, at) => results[at]?.outcome !== "done");
  }

  #check(key: CachedKey, reply: Seen): void {
    if (reply === null && this.#evictionsOf(key) > key.evictions) key.value = null;
    if (reply === key.value) return;
    const detail = `${key.name} in database ${this.database} is ${showReply(reply)}, not ${key.value}`;
    throw new Violation("a key has its last value until it is evicted", detail);
  }

  #evictionsOf({ name }: CachedKey): number {
    return this.#checker.evictionsOf(this.database, name);
  }
}
