import { latin1, latin1Bytes, SLOT_COUNT } from "sherd/core/base";
import { SNAPSHOT_PAGES_CODEC, SNAPSHOT_ROWS_CODEC } from "sherd/core/execution/state-machine";
import { idOf, topPagesOf } from "sherd/core/storage/btree";
import { type KeyedRow, RowKind } from "sherd/core/storage/store";
import { type Argv, Failure, type Seen, showReply } from "../checkers/model/index.ts";
import { outcomeOf } from "../excuses/index.ts";
import { type Random, Violation } from "../world/index.ts";
import { BANK_DATABASES } from "./bank.ts";
import { exposuresOf, type Program, send, type WorkloadOptions } from "./exchange.ts";

/** A snapshot locks all shards, which hides the races of the other workloads if it happens often. */
const SNAPSHOT_PROBABILITY = 0.15;
/** Attempts of one read, each of which may go to another node, before the client gives its snapshot up. */
const READ_ATTEMPTS = 3;
const COUNTER = "exports:counter";
/** Each write of this field replaces an overflow page. */
const HASH = "exports:hash";
const LONG_VALUE = "_".repeat(300);

type Shard = readonly [group: number, slots: readonly (readonly [number, number])[], keyCounts: readonly number[]];

const broken = (detail: string): Violation => new Violation("a snapshot is one moment of the whole cluster", detail);
const hex = (number: number, bytes: number): string => number.toString(16).padStart(2 * bytes, "0");

/**
 * Takes cluster snapshots as `sherd export` does, and reads them while the other clients go on. A snapshot must own each
 * slot once, have every key that it counts and every page that a key refers to, keep the bank's total, and lie between
 * this client's writes before and after it.
 */
export class Exports {
  readonly #options: WorkloadOptions;
  readonly #database: number;

  /** `database` is the one that the client has selected. */
  constructor(options: WorkloadOptions, database: number) {
    this.#options = options;
    this.#database = database;
  }

  *next(random: Random): Program {
    const before = yield* this.#write();
    if (!random.chance(SNAPSHOT_PROBABILITY)) return;
    const opened = yield* this.#ask(["sherd.snapshot", "open"]);
    if (opened === undefined) return;
    const [id, , , shards] = opened as unknown as [string, number, number, readonly Shard[]];
    const after = yield* this.#write();
    checkSlots(id, shards);
    if (random.chance(0.3)) yield* this.#ask(["sherd.snapshot", "renew", id]);
    yield* this.#check(id, shards, before ?? 0, after ?? Number.POSITIVE_INFINITY);
    // Some snapshots are left to the replicas' limit.
    if (random.chance(0.8)) yield* this.#ask(["sherd.snapshot", "close", id]);
  }

  /** Returns the new value of the counter, if that is known. */
  *#write(): Program<number | undefined> {
    const [result] = yield* send(this.#options, [[["incr", COUNTER]], [["hset", HASH, "field", LONG_VALUE]]]);
    return result?.outcome === "done" ? Number(result.reply) : undefined;
  }

  *#check(id: string, shards: readonly Shard[], before: number, after: number): Program {
    for (const database of [...BANK_DATABASES, this.#database]) {
      const values = new Map<string, number>();
      for (const shard of shards) {
        const rows = yield* this.#rowsOf(id, shard, database);
        if (rows === undefined) return this.#options.count("exports: snapshot given up");
        for (const { key, row } of rows)
          if (row.kind === RowKind.string) values.set(latin1(key), Number(latin1(row.payload)));
      }
      const [counter, total] = [values.get(COUNTER) ?? 0, [...values.values()].reduce((sum, one) => sum + one, 0)];
      if (database !== this.#database && total !== 0)
        throw broken(`in ${id}, the bank of database ${database} has a total of ${total}: ${[...values].join(" ")}`);
      if (database === this.#database && (counter < before || counter >= after))
        throw broken(`${id} has the counter ${counter}, but was taken after ${before} and before ${after}`);
    }
    this.#options.count("exports: snapshot checked");
  }

  *#rowsOf(id: string, [group, slots, keyCounts]: Shard, database: number): Program<KeyedRow[] | undefined> {
    const subject = [id, String(group), String(database)];
    const rows: KeyedRow[] = [];
    for (const [first, to] of keyCounts[database] === 0 ? [] : slots) {
      for (let from = [String(first), String(to)]; ; ) {
        const bytes = yield* this.#read(["sherd.snapshot", "keys", ...subject, ...from]);
        if (bytes === undefined) return undefined;
        const found = SNAPSHOT_ROWS_CODEC.decode(bytes);
        rows.push(...found.rows);
        const last = found.yieldedAfter ?? found.rows.at(-1);
        if (found.complete || last === undefined) break;
        from = [String(last.slot), String(to), latin1(last.key)];
      }
    }
    if (rows.length !== keyCounts[database])
      throw broken(`in ${id}, shard ${group} counts ${keyCounts[database]} keys and has ${rows.length}`);
    const hash = rows.find(({ key }) => latin1(key) === HASH);
    return hash === undefined || (yield* this.#checkPages(subject, hash)) ? rows : undefined;
  }

  /** Also asks for pages that do not exist. Returns false if the snapshot cannot be read. */
  *#checkPages(subject: readonly string[], { slot, row }: KeyedRow): Program<boolean> {
    const used = topPagesOf(row.payload).map(({ page }) => page);
    const highest = Math.max(...used);
    for (let wanted = [highest - 1, highest, highest + 1]; wanted.length > 0; ) {
      const names = wanted.map((page) => hex(slot, 2) + hex(idOf(row.payload), 6) + hex(page, 4)).join("");
      const bytes = yield* this.#read([
        "sherd.snapshot",
        "pages",
        ...subject,
        Buffer.from(names, "hex").toString("latin1"),
      ]);
      if (bytes === undefined) return false;
      const pages = SNAPSHOT_PAGES_CODEC.decode(bytes);
      for (const [at, page] of pages.entries()) {
        const number = wanted[at] as number;
        if (used.includes(number) ? page === null : number > highest && page !== null)
          throw broken(
            `in ${subject.join(" ")}, page ${number} of ${HASH} is ${page === null ? "missing" : "too new"}`,
          );
      }
      wanted = wanted.slice(pages.length);
    }
    return true;
  }

  *#read(command: Argv): Program<Uint8Array | undefined> {
    for (let attempt = 0; attempt < READ_ATTEMPTS; attempt += 1) {
      const reply = yield* this.#ask(command);
      if (reply !== undefined) return latin1Bytes(reply as string);
    }
    return undefined;
  }

  /** Returns undefined if a fault has prevented a reply. */
  *#ask(command: Argv): Program<Seen | undefined> {
    const reply = (yield { commands: [command] })?.[0]?.reply;
    if (!(reply instanceof Failure)) return reply;
    if (outcomeOf(reply.error, [...exposuresOf(this.#options), "snapshot"]) !== undefined) return undefined;
    throw new Violation("only expected errors are returned", `${command.slice(0, 4).join(" ")}: ${showReply(reply)}`);
  }
}

function checkSlots(id: string, shards: readonly Shard[]): void {
  const owners = new Uint8Array(SLOT_COUNT);
  for (const [, slots] of shards)
    for (const [from, to] of slots) for (let slot = from; slot <= to; slot += 1) (owners[slot] as number) += 1;
  const slot = owners.findIndex((count) => count !== 1);
  if (slot >= 0) throw broken(`in ${id}, slot ${slot} has ${owners[slot]} owners`);
}
