import type { Marker } from "sherd/core/archive";
import type { Argv } from "../checkers/model/index.ts";
import { multi, type Program, send } from "../transactions/index.ts";
import type { Random, World } from "../world/index.ts";

/** The hash tags spread the accounts over the shards. */
export const ACCOUNTS: readonly string[] = ["{a}", "{b}", "{c}", "{d}", "{e}", "{f}"];
/** Transfers use the first database. Each of the others is filled and emptied once. */
export type Databases = readonly [number, ...number[]];
/** The fault "flush during a move" clears the others in single shards. */
export const CHECKED_DATABASES: Databases = [0, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14];
const PATIENCE_MS = 2_000;
/** It declares only its first key. */
const TRANSFER = `local replies = {}
for at = 1, #ARGV, 2 do replies[#replies + 1] = redis.call('incrby', ARGV[at], ARGV[at + 1]) end
return replies`;

interface Sent {
  /** Ascends within a pipeline. */
  readonly id: number;
  readonly commands: readonly Argv[];
  pipeline?: number;
  sentMs: number;
  /** Infinite unless the request was acknowledged. */
  doneMs: number;
  isRefused: boolean;
}

/** In each of its accounts, it increments the count of postings, and creates a key with its amount. */
export interface Transfer extends Sent {
  readonly database: number;
  readonly postings: readonly { readonly account: string; readonly key: string; readonly amount: number }[];
  /** The counts that the reply has shown. */
  counts?: readonly number[];
}

/** Each has its own databases, by which its marker is recognized. A swap empties the first one, as a flush does. */
export interface Flush extends Sent {
  readonly command: Marker["command"];
  /** Undefined for FLUSHALL. */
  readonly database: number | undefined;
}

export type Write = Transfer | Flush;

/** The clients' writes. Each transfer leaves keys of its own, so a restored state shows which ones it includes. */
export class Ledger {
  readonly transfers: Transfer[] = [];
  readonly flushes: Flush[] = [];
  readonly databases: Databases;
  readonly #world: World;
  readonly #random: Random;
  readonly #unusedDatabases: number[];
  #lastId = 0;

  constructor(world: World, databases: Databases = CHECKED_DATABASES) {
    this.databases = databases;
    this.#unusedDatabases = databases.slice(1);
    this.#world = world;
    this.#random = world.random.stream("ledger");
  }

  /** Sends a pipeline of transfers, each with up to `accountsMax` accounts. */
  *transfer(accountsMax: number): Program {
    const [database] = this.databases;
    yield* this.#send(database, this.#drawTransfers(database, accountsMax));
  }

  /** Fills an unused database, and empties it in the middle of a pipeline. */
  *flush(): Program {
    const database = this.#unusedDatabases.shift();
    if (database === undefined) return;
    const other = this.#random.chance(0.3) ? this.#unusedDatabases.pop() : undefined;
    yield* this.#send(database, [this.#transferOf(database, ACCOUNTS)]);
    if (other === undefined) yield* this.#sendFlush("FLUSHDB", database, []);
    else yield* this.#sendFlush("SWAPDB", database, [String(database), String(other)]);
  }

  *flushAll(): Program {
    yield* this.#sendFlush("FLUSHALL", undefined, []);
  }

  *#sendFlush(command: Flush["command"], database: number | undefined, args: Argv): Program {
    const selected = database ?? this.databases[0];
    const before = this.#drawTransfers(selected, 4);
    // A transaction can reach the coordinator together with the transfers before it.
    const commands = this.#random.chance(0.6) ? multi([[command, ...args]]) : [[command, ...args]];
    const flush: Flush = { ...this.#unsent(), commands, command, database };
    this.flushes.push(flush);
    yield* this.#send(selected, [...before, flush, ...this.#drawTransfers(selected, 2)]);
  }

  #drawTransfers(database: number, accountsMax: number): Transfer[] {
    const random = this.#random;
    return Array.from({ length: 1 + random.below(2) }, () => {
      const accounts = Array.from({ length: accountsMax }, () => random.pick(ACCOUNTS));
      return this.#transferOf(database, [...new Set(accounts)]);
    });
  }

  #transferOf(database: number, accounts: readonly string[]): Transfer {
    const unsent = this.#unsent();
    const postings = accounts.map((account, at) => ({
      account,
      key: `${account}${unsent.id}`,
      amount: at === 0 ? 1 - accounts.length : 1,
    }));
    const increments = [
      ...accounts.map((account) => [account, "1"]),
      ...postings.map(({ key, amount }) => [key, String(amount)]),
    ];
    const commands = this.#random.chance(0.25)
      ? [["eval", TRANSFER, "1", ...accounts.slice(0, 1), ...increments.flat()]]
      : multi(increments.map((args) => ["incrby", ...args]));
    const transfer = { ...unsent, commands, database, postings };
    this.transfers.push(transfer);
    return transfer;
  }

  #unsent(): Omit<Sent, "commands"> {
    this.#lastId += 1;
    const never = Number.POSITIVE_INFINITY;
    return { id: this.#lastId, sentMs: never, doneMs: never, isRefused: false };
  }

  *#send(database: number, writes: readonly Write[]): Program {
    const world = this.#world;
    const options = { moment: () => world.moment(), count: (what: string) => world.coverage.count(what) };
    const how = { patienceMs: PATIENCE_MS, continues: database !== 0 };
    if (database !== 0) {
      const [selected] = yield* send(options, [[["select", String(database)]]], { patienceMs: PATIENCE_MS });
      if (selected?.outcome !== "done") return;
    }
    const pipeline = world.moment();
    for (const write of writes) Object.assign(write, { pipeline, sentMs: world.nowMs });
    const requests = writes.map(({ commands }) => commands);
    for (const [at, result] of (yield* send(options, requests, how)).entries()) {
      const write = writes[at] as Write;
      world.trace.event(`write ${write.id}: ${result.outcome}`);
      write.isRefused = result.outcome === "refused";
      if (result.outcome !== "done") continue;
      write.doneMs = world.nowMs;
      if ("postings" in write) write.counts = result.reply as readonly number[];
    }
  }
}
