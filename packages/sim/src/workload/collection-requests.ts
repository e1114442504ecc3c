import {
  type Argv,
  type Keyspace,
  type Kind,
  membersOf,
  type Request,
  SCRIPTS,
  type Script,
} from "../checkers/model/index.ts";
import type { Random } from "../world/index.ts";
import { type Parts, REPERTOIRES } from "./collection-arguments.ts";

/** No other clients use these databases, so their SCAN, DBSIZE, FLUSHDB and SWAPDB do not touch the model's keys. */
export const HOME_DATABASE = 4;
export const AWAY_DATABASE = 5;

const KINDS: readonly Kind[] = ["list", "hash", "set", "zset"];
const FILLING: Readonly<Record<Kind, readonly string[]>> = {
  list: ["lpush", "rpush"],
  hash: ["hset"],
  set: ["sadd"],
  zset: ["zadd"],
};
/** The padding before a member's number, in bytes. A leaf holds 4,000 bytes of a list and 1,024 of other types. */
const PADDINGS = [10, 90, 220] as const;
/** Members of this length need an overflow page. */
const LONG_PADDING = 1_050;
/** The size limit of one command's arguments. All requests in flight must fit into the smallest WAL frame. */
const ARGUMENT_BYTES_MAX = 2_000;
const PHASE_CHANGE_PROBABILITY = 0.04;
const WRONG_TYPE_PROBABILITY = 0.03;

/** The keys of one client, all in one shard. */
export interface KeyNames {
  /** Keys in one slot. The first one is also used in the other database. */
  readonly near: readonly [string, ...string[]];
  /** A key in another slot. */
  readonly far: string;
}

/** What the next request may depend on. */
export interface Situation {
  readonly state: Keyspace;
  readonly names: KeyNames;
  /** Whether commands that copy a value's pages are allowed: COPY, MOVE, and RENAME between slots. */
}

const evalOf = ({ lua }: Script, keys: Argv, args: Argv): Argv => ["eval", lua, `${keys.length}`, ...keys, ...args];

/** Draws the requests of a client whose collections, mostly of one type, grow over many pages and shrink again. */
export class CollectionRequests {
  readonly #random: Random;
  readonly #kind: Kind;
  readonly #padding: number;
  readonly #longProbability: number;
  /** With few distinct scores, sorted sets are ordered by their long members, and their trees get a third level. */
  readonly #scores: number;
  /** The maximum number of members that one command adds. `#sizeMax` is the size to which a key grows. */
  readonly #bulkMax: number;
  readonly #sizeMax: number;
  #isGrowing = true;

  /** `isLimited` means that a command may read only a few pages. */
  constructor(random: Random, isLimited: boolean) {
    this.#random = random;
    this.#kind = random.pick([...KINDS, "list", "zset"]);
    this.#padding = random.pick(this.#kind === "list" || isLimited ? PADDINGS.slice(1) : PADDINGS);
    this.#longProbability = random.pick([0, 0.03]);
    this.#scores = random.pick([2, 20, 500]);
    this.#bulkMax = isLimited ? 8 : 50;
    this.#sizeMax = isLimited ? 50 : 160;
  }

  next(situation: Situation): Request {
    const random = this.#random;
    if (random.chance(PHASE_CHANGE_PROBABILITY)) this.#isGrowing = !this.#isGrowing;
    const { parts, kind, size } = this.#drawKey(situation);
    if (size < this.#sizeMax / 4 && random.chance(this.#isGrowing ? 0.5 : 0.1)) {
      const members = Math.ceil(this.#bulkMax * random.between(0.5, 2));
      return [this.#fill(parts.key, kind, members, this.#bulkMax)];
    }
    const choice = random.fraction();
    if (choice < 0.1)
      return random.chance(0.3) ? [...this.#commands(situation), this.#script(situation)] : this.#commands(situation);
    if (choice < 0.18) {
      const calls = this.#commands(situation).flatMap((argv) => [
        random.pick(["call", "pcall"]),
        `${argv.length}`,
        ...argv,
      ]);
      return [evalOf(SCRIPTS.sequence, [situation.names.far], calls)];
    }
    if (choice < 0.3) return [this.#script(situation)];
    if (choice < 0.33) return this.#betweenDatabases(situation.names.near[0]);
    return [this.#command(situation)];
  }

  /** Draws the commands of a transaction or a script. Often one of them fails after others have written. */
  #commands(situation: Situation): Argv[] {
    const random = this.#random;
    const commands = Array.from({ length: 2 + random.below(3) }, () => this.#command(situation));
    const failing = ["lset", situation.names.far, "1000000", "beyond the end"];
    return random.chance(0.4) ? commands.toSpliced(1 + random.below(commands.length), 0, failing) : commands;
  }

  #betweenDatabases(key: string): Request {
    const to = (database: number): Argv =>
      this.#random.chance(0.5) ? ["move", key, `${database}`] : ["copy", key, key, "db", `${database}`, "replace"];
    if (this.#random.chance(0.5)) return [to(AWAY_DATABASE)];
    return [["select", `${AWAY_DATABASE}`], to(HOME_DATABASE), ["select", `${HOME_DATABASE}`]];
  }

  #script(situation: Situation): Argv {
    const random = this.#random;
    const { parts, kind, size } = this.#drawKey(situation);
    if (size >= this.#sizeMax || random.chance(0.7)) return random.pick(REPERTOIRES[kind].scripts)(parts);
    return this.#fill(parts.key, kind, 2 + random.below(7), 1);
  }

  #fill(key: string, kind: Kind, members: number, batch: number): Argv {
    const first = this.#number();
    const args = [this.#random.pick(FILLING[kind]), first, first + members - 1, this.#padding, this.#scores, batch];
    return evalOf(SCRIPTS.fill, [key], args.map(String));
  }

  #command(situation: Situation): Argv {
    const random = this.#random;
    const { parts, kind, size } = this.#drawKey(situation);
    const { add, remove, read, store } = REPERTOIRES[kind];
    const choice = random.fraction();
    // Delete a key that has changed its type, because it would make multi-key commands fail for a long time.
    if (kind !== this.#kind && choice < 0.15) return ["del", parts.key];
    if (choice < 0.3) return random.pick(read)(parts);
    if (choice < 0.38) return this.#onKeys(parts);
    if (choice < 0.44) return random.pick(store)(parts);
    const adds = size < this.#sizeMax && random.chance(this.#isGrowing || size === 0 ? 0.85 : 0.25);
    return random.pick(adds ? add : remove)(parts);
  }

  #onKeys(parts: Parts): Argv {
    const { key } = parts;
    const other = parts.other();
    const name = this.#random.pick(["copy", "copy", "copy", "rename", "renamenx", "del", "type", "exists"]);
    if (name === "type") return ["type", key];
    if (name === "del") return [name, key];
    return name === "copy" && this.#random.chance(0.8) ? [name, key, other, "replace"] : [name, key, other];
  }

  /** Members are drawn from few numbers, so that keys have some in common. */
  #number(): number {
    return this.#random.below(3 * this.#sizeMax);
  }

  #drawKey({ state, names }: Situation): { parts: Parts; kind: Kind; size: number } {
    const random = this.#random;
    const all = [...names.near, names.far];
    const key = random.chance(0.3) ? names.near[0] : random.pick(all);
    const value = state.get(key);
    const kind = random.chance(WRONG_TYPE_PROBABILITY) ? random.pick(KINDS) : (value?.kind ?? this.#kind);
    const members = value === undefined ? [] : membersOf(value);
    return { parts: this.#partsOf(key, all, members), kind, size: members.length };
  }

  #partsOf(key: string, all: readonly string[], members: readonly string[]): Parts {
    const random = this.#random;
    const size = members.length;
    const padding = (): string => "_".repeat(random.chance(this.#longProbability) ? LONG_PADDING : this.#padding);
    const fresh = (): string => `${padding()}m${this.#number()}`;
    const amount = (): number => random.below(random.pick([4, Math.ceil(size / 2) + 1, size + 2]));
    const asIndex = (at: number): string => `${random.chance(0.5) ? at : at - size}`;
    const sortedPair = (count: number): number[] => [random.below(count), random.below(count)].sort((a, b) => a - b);
    return {
      key,
      fresh,
      other: () => random.pick(all),
      member: () => (size > 0 && random.chance(0.9) ? random.pick(members) : fresh()),
      value: () => (random.chance(0.4) ? `${this.#number()}` : `${padding().slice(amount())}v${this.#number()}`),
      score: () => `${random.below(this.#scores) - 1}`,
      several: (item) => this.#several(item),
      index: () => asIndex(random.below(size + 3) - 1),
      count: () => `${1 + amount()}`,
      range: () => sortedPair(size + 3).map((at) => asIndex(at - 1)),
      keptRange: () => [`${amount()}`, `${-1 - amount()}`],
      scoreRange: () =>
        sortedPair(this.#scores).map((score, at) =>
          random.chance(0.15) ? `${at === 0 ? "-" : "+"}inf` : `${random.pick(["", "("])}${score - 1}`,
        ),
      numberedKeys() {
        const keys = [key, ...Array.from({ length: random.below(3) }, () => random.pick(all))];
        return [`${keys.length}`, ...keys];
      },
      oneOf: (...texts) => random.pick(texts).split(" ").filter(Boolean),
      script: (name, keys, ...args) => evalOf(SCRIPTS[name], keys, args),
    };
  }

  /** Returns one item half of the time, because the product has a separate code path for changing a single member. */
  #several(item: () => string | Argv): Argv {
    const argv = [item()].flat();
    const more = this.#random.chance(0.5) ? 0 : this.#random.below(this.#bulkMax);
    for (let left = more; left > 0 && argv.join("").length < ARGUMENT_BYTES_MAX; left -= 1)
      argv.push(...[item()].flat());
    return argv;
  }
}
