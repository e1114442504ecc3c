import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { type Address, addressName, type RespConnection, RespError, type RespValue } from "@sherd/client";
import { LEVELS, type Level, SherdError, type SlotRange } from "../../../core/base/index.ts";
import {
  PACKED_PAGE_NAME_BYTES,
  SNAPSHOT_LOST,
  SNAPSHOT_PAGES_CODEC,
  SNAPSHOT_ROWS_CODEC,
} from "../../../core/execution/state-machine/index.ts";
import type { KeyedRows } from "../../../core/storage/store/index.ts";
import { sentence } from "../../../remote/types.ts";
import { type Coverage, covering, EVERY_DATABASE } from "../coverage.ts";
import type { IndexArgs, IndexEntry } from "../indexes/index-definition.ts";
import { SHARDS_AT_ONCE_MAX, SNAPSHOT_CLOSE_MS, SNAPSHOT_RENEWAL_MS } from "../limits.ts";
import type { Sink } from "../record.ts";
import { bulksOf, type Command, listOf, textOf } from "../store/replies.ts";
import { OutageTimeout, outageOf } from "../store/retrier.ts";
import type { Store } from "../store/store.ts";
import { runWorkers } from "../workers.ts";
import { PageLoader, type PageRef } from "./page-loader.ts";
import { readRows } from "./read-rows.ts";

const ANY_KEY = Buffer.alloc(0);

interface Shard {
  readonly group: number;
  readonly slots: readonly SlotRange[];
  readonly keyCounts: readonly number[];
  /** The nodes to ask, in this order. */
  readonly nodes: readonly Address[];
}

/** Every command that reads a snapshot has this option. */
export const WITHOUT_SNAPSHOT =
  "With --no-snapshot, the command reads the keys one by one instead, so different keys may be from different moments.";

const noSnapshot = (store: Store, reason: string, remedy: string): SherdError =>
  new SherdError("SHERD_OPERATION_FAILED", `${store.name} cannot provide a snapshot: ${reason}`, {
    advice: `${remedy} ${WITHOUT_SNAPSHOT}`,
  });

/** The state of a whole sherd cluster at one moment, which its replicas keep until `close`. */
export class ClusterSnapshot {
  readonly timeMs: number;
  readonly level: Level;
  readonly cluster: string;
  /** The databases in which expiry is suspended. */
  readonly suspended: readonly number[];
  /** Describes the differences between replicas that no operator has acknowledged. */
  readonly mismatches: readonly string[];
  /** The definitions just before the snapshot's moment. */
  readonly indexes: readonly IndexEntry[];
  /** Includes keys that have expired and were not deleted yet. */
  readonly keys: number;
  readonly #store: Store;
  readonly #id: string;
  readonly #shards: readonly Shard[];
  readonly #renewal: NodeJS.Timeout;
  #isInUse = false;

  private constructor(store: Store, reply: readonly RespValue[]) {
    const [id, timeMs, level, shards, cluster, suspended, mismatches, indexes] = reply;
    this.#store = store;
    this.#id = textOf(id);
    this.timeMs = Number(timeMs);
    this.level = Number(level);
    this.cluster = textOf(cluster);
    this.suspended = listOf(suspended).map(Number);
    this.mismatches = listOf(mismatches).map((text) => textOf(text));
    this.indexes = listOf(indexes)
      .map(listOf)
      .map(([args, aliases]) => ({ args: bulksOf(args) as IndexArgs, aliases: bulksOf(aliases) }));
    this.#shards = listOf(shards).map((shard) => shardOf(store, listOf(shard)));
    this.keys = this.#shards.flatMap(({ keyCounts }) => keyCounts).reduce((sum, count) => sum + count, 0);
    this.#renewal = setInterval(() => this.#renew(), SNAPSHOT_RENEWAL_MS).unref();
  }

  /** Rejects if the store provides no snapshot. */
  static async open(store: Store): Promise<ClusterSnapshot> {
    if (store.topology.kind !== "sherd") {
      const remedy = "Redis sends its own snapshot to `redis-cli --rdb` and to `sherd copy --follow`.";
      throw noSnapshot(store, "It is not a sherd node.", remedy);
    }
    // A snapshot also needs the coordinator, so it can time out in a cluster that can still be scanned.
    const reply = await store.call(ANY_KEY, ["SHERD.SNAPSHOT", "OPEN"]).catch((error: unknown) => {
      if (!(error instanceof OutageTimeout)) throw error;
      throw new OutageTimeout(error.code, error.detail, { advice: WITHOUT_SNAPSHOT });
    });
    if (reply instanceof RespError) {
      const remedy =
        reply.kind === "NOPERM" ? "The user needs the rules %R~* and +sherd.snapshot." : "Remove that cause.";
      throw noSnapshot(store, sentence(reply.message), remedy);
    }
    const snapshot = new ClusterSnapshot(store, listOf(reply));
    if (LEVELS.includes(snapshot.level)) return snapshot;
    await snapshot.close();
    throw noSnapshot(store, "Its rows have a newer format.", "Install the cluster's version of sherd on this machine.");
  }

  /**
   * Gives all keys to the sink, one database after the other. Rejects with SHERD_SNAPSHOT_LOST if a shard has lost its
   * part.
   */
  async read(sink: Sink, databases: readonly number[] = EVERY_DATABASE): Promise<Coverage> {
    const completed: Coverage[] = [];
    for (const database of databases) {
      await runWorkers(this.#shards, SHARDS_AT_ONCE_MAX, async (shard) => {
        const reader = new ShardReader(this.#store, this.#id, shard, database, () => this.keepAlive());
        const timeMs = this.suspended.includes(database) ? 0 : this.timeMs;
        completed.push(await reader.read(timeMs, sink).finally(() => reader.disconnect()));
      });
    }
    return completed.flat();
  }

  /**
   * Reports progress, as each read does. Without progress the lease is not renewed, because a process that hangs on its
   * output would otherwise make the nodes keep old values for ever.
   */
  keepAlive(): void {
    this.#isInUse = true;
  }

  #renew(): void {
    if (this.#isInUse) void this.#changeLease("RENEW");
    this.#isInUse = false;
  }

  async close(): Promise<void> {
    clearInterval(this.#renewal);
    await Promise.race([this.#changeLease("CLOSE"), sleep(SNAPSHOT_CLOSE_MS, undefined, { ref: false })]);
  }

  /**
   * Failures are ignored. A failed renewal is repeated by the next one, a lost snapshot is reported by the next read,
   * and a lease that was not closed expires.
   */
  #changeLease(action: "RENEW" | "CLOSE"): Promise<unknown> {
    return this.#store.callOnce(ANY_KEY, ["SHERD.SNAPSHOT", action, this.#id]).catch(() => undefined);
  }
}

function shardOf(store: Store, [group, slots, keyCounts, addresses]: readonly RespValue[]): Shard {
  const announced = listOf(addresses)
    .map(listOf)
    .map(([host, port]) => ({ host: textOf(host), port: Number(port) }));
  return {
    group: Number(group),
    slots: listOf(slots)
      .map(listOf)
      .map(([from, to]) => ({ from: Number(from), to: Number(to) })),
    keyCounts: listOf(keyCounts).map(Number),
    nodes: [...(store.isRouting ? announced : []), store.address],
  };
}

/**
 * Reads one database of one shard. All replicas have the same rows, so it changes to another node whenever one fails.
 */
class ShardReader {
  readonly #store: Store;
  readonly #shard: Shard;
  readonly #database: number;
  /** The first arguments of each read. */
  readonly #subject: Command;
  /** The index of the node that is asked first. */
  #node = 0;
  readonly #connections: Map<Address, RespConnection> = new Map();
  readonly #onAttempt: () => void;
  #isEnded = false;

  constructor(store: Store, id: string, shard: Shard, database: number, onAttempt: () => void) {
    this.#onAttempt = onAttempt;
    this.#store = store;
    this.#shard = shard;
    this.#database = database;
    this.#subject = [id, String(shard.group), String(database)];
  }

  async read(timeMs: number, sink: Sink): Promise<Coverage> {
    const database = this.#database;
    const expected = this.#shard.keyCounts[database];
    if (expected === 0) return covering(database, this.#shard.slots);
    const pages = new PageLoader((refs) => this.#readPages(refs));
    let count = 0;
    for (const { from, to } of this.#shard.slots) {
      for (let next: Promise<KeyedRows> | undefined = this.#readKeys(from, to); next !== undefined; ) {
        const found: KeyedRows = await next;
        const last = found.yieldedAfter ?? found.rows.at(-1);
        // The node reads the next rows while these are decoded. A failure surfaces when they are awaited.
        next = found.complete || last === undefined ? undefined : this.#readKeys(last.slot, to, last.key);
        next?.catch(() => undefined);
        // A connection writes its commands only after the running task has ended.
        await setImmediate();
        count += found.rows.length;
        const rows = found.rows.map(({ slot, key, row: { kind, expiresAtMs, payload } }) => ({
          slot,
          key,
          kind,
          expiresAtMs,
          payload,
        }));
        await readRows({ database, timeMs, rows, pages }, sink);
      }
    }
    if (count !== expected)
      throw this.#failure(`It counts ${expected} keys in database ${database}, but has ${count}.`);
    return covering(database, this.#shard.slots);
  }

  disconnect(): void {
    this.#isEnded = true;
    for (const connection of this.#connections.values()) connection.destroy();
  }

  async #readKeys(from: number, to: number, ...after: Uint8Array[]): Promise<KeyedRows> {
    return SNAPSHOT_ROWS_CODEC.decode(await this.#call("KEYS", [String(from), String(to), ...after]));
  }

  async #readPages(refs: readonly PageRef[]): Promise<(Uint8Array | undefined)[]> {
    const names = Buffer.allocUnsafe(refs.length * PACKED_PAGE_NAME_BYTES);
    let at = 0;
    for (const { slot, valueId, page } of refs)
      at = names.writeUInt32BE(page, names.writeUIntBE(valueId, names.writeUInt16BE(slot, at), 6));
    return SNAPSHOT_PAGES_CODEC.decode(await this.#call("PAGES", [names])).map((page) => page ?? undefined);
  }

  async #call(subcommand: string, rest: Command): Promise<Uint8Array> {
    const reply = await this.#store.retry(() =>
      this.#askAny(["SHERD.SNAPSHOT", subcommand, ...this.#subject, ...rest]),
    );
    if (reply instanceof Uint8Array) return reply;
    if (!isLost(reply)) throw this.#failure(reply instanceof RespError ? sentence(reply.message) : "It sent no rows.");
    throw new SherdError("SHERD_SNAPSHOT_LOST", `No reachable replica of shard ${this.#shard.group} has the snapshot.`);
  }

  /** Tries the nodes in turn. The snapshot counts as lost once none of the reachable nodes can still have it. */
  async #askAny(command: Command): Promise<RespValue> {
    this.#onAttempt();
    const { nodes } = this.#shard;
    let [lost, unavailable, failure]: [RespValue | undefined, RespValue | undefined, unknown] = [
      undefined,
      undefined,
      undefined,
    ];
    for (let tried = 0, first = this.#node; tried < nodes.length && !this.#isEnded; tried += 1) {
      const at = (first + tried) % nodes.length;
      try {
        const reply = await this.#connectionTo(nodes[at] as Address).call(command);
        if (isLost(reply)) lost = reply;
        else if (outageOf(reply) !== undefined) unavailable = reply;
        else {
          this.#node = at;
          return reply;
        }
      } catch (error) {
        if (outageOf(error) === undefined) throw error;
        failure = error;
      }
    }
    if (this.#isEnded) throw this.#failure("The reader was closed.");
    const reply = unavailable ?? lost;
    if (reply === undefined) throw failure;
    return reply;
  }

  #connectionTo(node: Address): RespConnection {
    const connection = this.#connections.get(node) ?? this.#store.connect(node, () => this.#connections.delete(node));
    this.#connections.set(node, connection);
    return connection;
  }

  #failure(what: string): SherdError {
    const node = addressName(this.#shard.nodes[this.#node] as Address);
    return new SherdError("SHERD_OPERATION_FAILED", `reading shard ${this.#shard.group} at ${node}: ${what}`);
  }
}

const isLost = (reply: RespValue): boolean => reply instanceof RespError && reply.kind === SNAPSHOT_LOST;
