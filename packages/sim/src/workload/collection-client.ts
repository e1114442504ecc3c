import { type DatabaseKey, PossibleStates } from "../checkers/index.ts";
import {
  type Argv,
  type Collection,
  Failure,
  Keyspace,
  membersOf,
  type Request,
  SCRIPTS,
  showReply,
} from "../checkers/model/index.ts";
import { outcomeOf } from "../excuses/index.ts";
import { type Random, Violation } from "../world/index.ts";
import { AWAY_DATABASE, CollectionRequests, HOME_DATABASE, type KeyNames } from "./collection-requests.ts";
import { type ClientDependencies, type Outcome, Requester } from "./requester.ts";

const THINK_MS = [1, 30] as const;
const RETRY_MS = [20, 200] as const;
const PIPELINE_MAX = 3;
const AUDIT_PROBABILITY = 0.02;

/**
 * A rename is charged for the head row that it reads and for the one that it buffers, which have up to 4,000 bytes each.
 * The tiny limits of a command admit this many in one script.
 */
const LIMITED_RENAMES_MAX = 2;

/** Renames KEYS[2] to KEYS[3] in database ARGV[2], and so on, once per step. KEYS[1] stores the last step. */
const FENCE = `if tonumber(redis.call('get', KEYS[1]) or 0) >= tonumber(ARGV[1]) then return 0 end
  redis.call('set', KEYS[1], ARGV[1])
  for at = 2, #ARGV do redis.call('select', ARGV[at]) redis.pcall('rename', KEYS[2 * at - 2], KEYS[2 * at - 1]) end
  return 1`;

/** What a collection client needs to know about the run. */
export interface CollectionOptions {
  /** Hash tags of two slots in one shard. */
  readonly tags: readonly [string, string];
  /** Whether the client may send new requests now. */
  readonly maySend: () => boolean;
}

const inDatabase = (database: number, argv: Argv): Request =>
  database === HOME_DATABASE ? [argv] : [["select", `${database}`], argv, ["select", `${HOME_DATABASE}`]];

/**
 * The only client of a few collections, so the model can predict each of its replies.
 *
 * A request with an unknown outcome may take effect at any later time. The client fences such requests by renaming all
 * its keys, so that a late request can affect only the old names. Then it reads the keys until one possible
 * state is left. The values keep their pages.
 */
export class CollectionClient {
  readonly name: string;
  /** The number of requests drawn so far. */
  drawn = 0;
  /** The time of the last reply. */
  heardMs = 0;
  readonly #dependencies: ClientDependencies;
  readonly #options: CollectionOptions;
  readonly #random: Random;
  readonly #requester: Requester;
  readonly #requests: CollectionRequests;
  readonly #states: PossibleStates;
  /** The SHA-1 of each script that the shard has acknowledged, by its text. */
  readonly #cached: Map<string, string> = new Map();
  #generation = 0;
  /** The keys that the current fence has renamed so far. */
  #renamedKeys = 0;
  /** Whether an attempt at the current step of the fence had an unknown outcome. */
  #mayBeFenced = false;
  /** Reads that must be sent before any other request. */
  #reads: readonly Request[] = [];
  #phase: "runs" | "stopped" | "finishing" | "last reads" | "finished" = "runs";

  constructor(name: string, dependencies: ClientDependencies, options: CollectionOptions) {
    this.name = name;
    this.#dependencies = dependencies;
    this.#options = options;
    this.#random = dependencies.world.random.stream(`collection user ${name}`);
    this.#requester = new Requester(dependencies, this.#random, HOME_DATABASE);
    this.#requests = new CollectionRequests(this.#random.stream("requests"), dependencies.isLimited);
    this.#states = new PossibleStates(name, new Keyspace(HOME_DATABASE));
  }

  start(): void {
    this.#later(THINK_MS);
  }

  stop(): void {
    this.#phase = "stopped";
  }

  /** Sends the remaining quota of requests, and then reads all keys completely. */
  finish(): void {
    this.#phase = "finishing";
  }

  get isFinished(): boolean {
    return this.#phase === "finished";
  }

  #later(delayMs: readonly [number, number]): void {
    this.#dependencies.world.after(this.#random.between(...delayMs), () => this.#sendNext());
  }

  #names(generation: number = this.#generation): KeyNames {
    const [near, far] = this.#options.tags;
    return {
      near: [`${near}a${generation}`, `${near}b${generation}`, `${near}c${generation}`],
      far: `${far}d${generation}`,
    };
  }

  get #databaseKeys(): DatabaseKey[] {
    return this.#databaseKeysOf(this.#generation);
  }

  #databaseKeysOf(generation: number): DatabaseKey[] {
    const { near, far } = this.#names(generation);
    return [
      ...[...near, far].map((key) => ({ key, database: HOME_DATABASE })),
      { key: near[0], database: AWAY_DATABASE },
    ];
  }

  #sendNext(): void {
    if (this.#phase === "stopped") return this.#later(RETRY_MS);
    if (this.#states.hasPending) return this.#fence();
    if (this.#reads.length === 0) this.#reads = this.#readsOf(this.#states.uncertain(this.#databaseKeys));
    if (this.#reads.length > 0) return this.#read();
    if (this.#phase === "last reads") {
      this.#phase = "finished";
      return this.#requester.close();
    }
    if (this.#phase === "finishing" && !this.#options.maySend()) {
      this.#phase = "last reads";
      this.#reads = this.#readsOf(this.#databaseKeys);
      return this.#read();
    }
    if (!this.#options.maySend()) return this.#later(RETRY_MS);
    if (this.#random.chance(AUDIT_PROBABILITY)) this.#reads = this.#readsOf([this.#random.pick(this.#databaseKeys)]);
    this.#sendDrawn();
  }

  #sendDrawn(): void {
    const situation = { state: this.#states.some, names: this.#names() };
    const length = 1 + this.#random.below(PIPELINE_MAX);
    const requests = Array.from({ length }, () => this.#bySha(this.#requests.next(situation)));
    this.drawn += length;
    this.#requester.send(requests, (outcomes) => {
      for (const [at, request] of requests.entries()) this.#checkOutcome(request, outcomes[at] as Outcome);
      this.#later(outcomes.includes("refused") && !this.#dependencies.isLimited ? RETRY_MS : THINK_MS);
    });
  }

  /** Usually replaces EVAL with EVALSHA once the script has been acknowledged, regardless of restarts since then. */
  #bySha(request: Request): Request {
    const [name, lua = "", ...args] = request[0] as Argv;
    const sha = request.length === 1 && name === "eval" ? this.#cached.get(lua) : undefined;
    return sha !== undefined && this.#random.chance(0.9) ? [["evalsha", sha, ...args]] : request;
  }

  #checkOutcome(request: Request, outcome: Outcome): void {
    const { coverage } = this.#dependencies.world;
    coverage.count(`model: request ${typeof outcome === "string" ? outcome : "checked"}`);
    if (outcome === "unknown") return this.#states.unknown(request);
    if (outcome === "refused") return;
    const { reply } = outcome;
    if (reply instanceof Failure && outcomeOf(reply.error, ["script hash"]) !== undefined) return this.#cached.clear();
    this.heardMs = this.#dependencies.world.nowMs;
    this.#states.answered(request, reply);
    for (const { lua, sha } of Object.values(SCRIPTS)) if (request[0]?.[1] === lua) this.#cached.set(lua, sha);
  }

  /** Reads have no effect, so those without a reply are simply sent again. */
  #read(): void {
    const reads = this.#reads.slice(0, 2 * PIPELINE_MAX);
    this.#requester.send(reads, (outcomes) => {
      const again = reads.filter((_, at) => typeof outcomes[at] === "string");
      for (const [at, read] of reads.entries())
        if (!again.includes(read)) this.#checkOutcome(read, outcomes[at] as Outcome);
      this.#reads = [...again, ...this.#reads.slice(reads.length)];
      this.#later(again.length > 0 ? RETRY_MS : [0, 1]);
    });
  }

  /** Returns reads that together determine the full contents of these keys, given one of the possible states. */
  #readsOf(databaseKeys: readonly DatabaseKey[]): Request[] {
    const partSize = this.#dependencies.isLimited ? 3 : 100;
    return databaseKeys.flatMap(({ key, database }) =>
      readsOf(key, this.#states.some.get(key, database), partSize).map((argv) => inDatabase(database, argv)),
    );
  }

  /** Sends the next step of the fence. Without tiny limits, one step renames all keys. */
  #fence(): void {
    const after = this.#databaseKeysOf(this.#generation + 1);
    const end = this.#dependencies.isLimited ? this.#renamedKeys + LIMITED_RENAMES_MAX : after.length;
    const renames = this.#databaseKeys
      .map(({ key, database }, at) => ({ database, keys: [key, after[at]?.key as string] }))
      .slice(this.#renamedKeys, end);
    const step = this.#generation * after.length + this.#renamedKeys + 1;
    const keys = [`${this.#options.tags[0]}step`, ...renames.flatMap((rename) => rename.keys)];
    const script = [
      "eval",
      FENCE,
      `${keys.length}`,
      ...keys,
      `${step}`,
      ...renames.map(({ database }) => `${database}`),
    ];
    this.#requester.send([[script]], ([outcome = "unknown"]) => {
      this.#mayBeFenced ||= outcome === "unknown";
      if (typeof outcome === "string") return this.#later(RETRY_MS);
      if (outcome.reply !== 1 && !(outcome.reply === 0 && this.#mayBeFenced)) {
        const detail = `${this.name}: the script for step ${step} returned ${showReply(outcome.reply)}`;
        throw new Violation("collections and scripts behave as in Redis", detail);
      }
      this.#mayBeFenced = false;
      const request = renames.flatMap(({ database, keys }) => inDatabase(database, ["rename", ...keys]));
      if (end < after.length) {
        this.#states.applied(request);
        this.#renamedKeys = end;
      } else this.#endFence(request);
      this.#later(THINK_MS);
    });
  }

  #endFence(lastStep: Request): void {
    this.#states.fence(lastStep);
    this.#dependencies.world.coverage.count("model: keys renamed after an unknown outcome");
    this.#generation += 1;
    this.#renamedKeys = 0;
    this.#reads = [];
  }
}

const SIZE_COMMANDS = { list: "llen", hash: "hlen", set: "scard", zset: "zcard" } as const;

/**
 * Returns reads of a value's size and of all its members, in batches. A sorted set is read through both its B+trees.
 */
function readsOf(key: string, value: Collection | undefined, partSize: number): Argv[] {
  if (value === undefined) return [["exists", key]];
  const members = membersOf(value);
  const reads: Argv[] = [[SIZE_COMMANDS[value.kind], key]];
  for (let from = 0; from < members.length; from += partSize) {
    const range = [`${from}`, `${from + partSize - 1}`];
    const part = members.slice(from, from + partSize);
    if (value.kind === "list") reads.push(["lrange", key, ...range]);
    else if (value.kind === "hash") reads.push(["hmget", key, ...part]);
    else if (value.kind === "set") reads.push(["smismember", key, ...part]);
    else reads.push(["zrange", key, ...range, "withscores"], ["zmscore", key, ...part]);
  }
  return reads;
}
