import type { PrefixId } from "../../base/index.ts";
import type { Corruption, Env } from "../../env/index.ts";
import { corruptionError, isBefore } from "./corruption.ts";
import { prefixStart, STORE_PREFIX } from "./engine-format.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";

/** A compaction that has met corrupt SSTable data. `resume` lets it continue and skip the unreadable ranges. */
export interface PausedCompaction {
  readonly corruptions: readonly Corruption[];
  readonly resume: () => void;
}

/**
 * True if the rows must not be discarded, because the replica is still being opened or is the only copy. The compaction
 * then stays paused.
 */
const keepsRows = ({ lifecycle: { state, corruption, owner } }: MemoryKeyspace): boolean =>
  owner === undefined ? state === "live" : owner.isOnlyCopy && corruption === undefined;

/** Returns the unreadable range that overlaps the rows under this key prefix, if there is one. */
const corruptionIn = ({ corruptions }: PausedCompaction, prefix: PrefixId): Corruption | undefined =>
  corruptions.find(({ from, to }) => isBefore(from, prefixStart(prefix + 1)) && isBefore(prefixStart(prefix), to));

const isAffected = (compaction: PausedCompaction, { databases }: MemoryKeyspace): boolean =>
  databases.all.some(
    ({ prefix, durablePrefix }) =>
      corruptionIn(compaction, prefix) !== undefined || corruptionIn(compaction, durablePrefix) !== undefined,
  );

/**
 * Compactions that are paused on corrupt SSTable data. Each resumes, skipping the unreadable ranges, once no replica
 * depends on those ranges. Skipping a range can resurrect older versions of its rows.
 */
export class PausedCompactions {
  readonly #env: Env;
  /** Calls back between two write batches, once all earlier changes are in SSTables. */
  readonly #flushToTables: (done: () => void) => void;
  #paused: PausedCompaction[] = [];

  constructor(env: Env, flushToTables: (done: () => void) => void) {
    this.#env = env;
    this.#flushToTables = flushToTables;
  }

  get isEmpty(): boolean {
    return this.#paused.length === 0;
  }

  add(compaction: PausedCompaction): void {
    const places = compaction.corruptions.map(({ where }) => where);
    this.#env.log("error", "a compaction is paused because it met corrupt data in an SSTable", { places });
    this.#paused.push(compaction);
  }

  /**
   * Discards the affected keyspaces where possible, and resumes a compaction once that is durable. Call this between
   * two batches, so that each `durablePrefix` matches the engine.
   */
  resolve(keyspaces: readonly MemoryKeyspace[]): void {
    const paused = this.#paused;
    this.#paused = [];
    for (const compaction of paused) {
      const own = corruptionIn(compaction, STORE_PREFIX);
      if (own !== undefined) this.#env.fatal(corruptionError("The store's own rows cannot be read", own.where));
      const affected = keyspaces.filter((keyspace) => isAffected(compaction, keyspace));
      if (affected.length === 0) compaction.resume();
      else if (affected.some(keepsRows)) this.#paused.push(compaction);
      else this.#discardAffected(compaction, affected);
    }
  }

  #discardAffected(compaction: PausedCompaction, affected: readonly MemoryKeyspace[]): void {
    for (const { group, databases, lifecycle } of affected) {
      for (const { prefix } of databases.all) {
        const corruption = corruptionIn(compaction, prefix);
        if (corruption === undefined) continue;
        const error = corruptionError(`Rows of group ${group} (key prefix ${prefix}) cannot be read`, corruption.where);
        if (lifecycle.state === "live") lifecycle.reportCorruption(this.#env, error);
        else if (lifecycle.state === "incoming") lifecycle.discardRows(error);
        // The rows are already discarded. Move the system rows to a new prefix, so that old versions cannot return.
        else lifecycle.clearAllDatabases();
      }
    }
    // Wait for SSTables, because the node's WAL could not replay the discard. A keyspace that is dropped meanwhile is
    // not in the flush, but the batch that drops it is written before the callback runs.
    this.#flushToTables(compaction.resume);
  }
}
