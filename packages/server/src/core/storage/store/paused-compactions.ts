import type { PrefixId } from "../../base/index.ts";
import type { Corruption, EngineSnapshot, Env } from "../../env/index.ts";
import { corruptionError, isBefore } from "./corruption.ts";
import { prefixStart, STORE_PREFIX } from "./engine-format.ts";
import type { Flusher } from "./flusher.ts";
import type { IncomingSnapshots } from "./incoming-snapshots.ts";
import type { Lifecycle } from "./lifecycle.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { WriteQueue } from "./write-queue.ts";

export interface PausedCompactionsDependencies {
  readonly env: Env;
  readonly flusher: Flusher;
  readonly writes: WriteQueue;
  readonly incomingSnapshots: IncomingSnapshots;
}

/** An open engine snapshot of one keyspace, and the key prefixes that it reads. */
interface TrackedSnapshot {
  readonly lifecycle: Lifecycle;
  readonly prefixes: readonly PrefixId[];
}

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
  readonly #dependencies: PausedCompactionsDependencies;
  readonly #snapshots: Set<TrackedSnapshot> = new Set();
  #paused: PausedCompaction[] = [];

  constructor(dependencies: PausedCompactionsDependencies) {
    this.#dependencies = dependencies;
  }

  get isEmpty(): boolean {
    return this.#paused.length === 0;
  }

  add(compaction: PausedCompaction): void {
    const places = compaction.corruptions.map(({ where }) => where);
    this.#dependencies.env.log("error", "a compaction is paused because it met corrupt data in an SSTable", { places });
    this.#paused.push(compaction);
  }

  /**
   * Tracks an engine snapshot of the keyspace's flushed rows until the returned snapshot is closed. After a FLUSHDB,
   * such a snapshot still reads the old key prefix, which no replica uses. A compaction may then skip corrupt rows
   * there, and the snapshot would lack them without an error. Its reader is therefore invalidated first.
   */
  track({ lifecycle, databases }: MemoryKeyspace, snapshot: EngineSnapshot): EngineSnapshot {
    const tracked = { lifecycle, prefixes: databases.inEngine.map(({ durablePrefix }) => durablePrefix) };
    this.#snapshots.add(tracked);
    return {
      range: (options, done) => snapshot.range(options, done),
      readPacked: (options, done) => snapshot.readPacked(options, done),
      close: () => {
        this.#snapshots.delete(tracked);
        snapshot.close();
      },
    };
  }

  /**
   * Discards the affected keyspaces where possible, and resumes a compaction once that is durable. Call this between
   * two batches, so that each `durablePrefix` matches the engine.
   */
  resolve(keyspaces: readonly MemoryKeyspace[]): void {
    const { env, flusher, writes } = this.#dependencies;
    const paused = this.#paused;
    this.#paused = [];
    for (const compaction of paused) {
      const own = corruptionIn(compaction, STORE_PREFIX);
      if (own !== undefined) env.fatal(corruptionError("The store's own rows cannot be read", own.where));
      const affected = keyspaces.filter((keyspace) => isAffected(compaction, keyspace));
      if (affected.some(keepsRows)) {
        this.#paused.push(compaction);
        continue;
      }
      for (const keyspace of affected) this.#discardAffected(compaction, keyspace);
      // Wait for SSTables, because the node's WAL could not replay the discard. This is necessary even if no keyspace
      // is affected: the batch that has made the range garbage may still be queued, or only in the engine's own log. A
      // keyspace that is dropped meanwhile is not in the flush, but its batch is written before the callback runs.
      flusher.flushToTables(() => writes.addCallback(() => this.#resume(compaction)));
    }
  }

  #discardAffected(compaction: PausedCompaction, keyspace: MemoryKeyspace): void {
    const { env, incomingSnapshots } = this.#dependencies;
    const { group, databases, lifecycle } = keyspace;
    for (const { prefix } of databases.all) {
      const corruption = corruptionIn(compaction, prefix);
      if (corruption === undefined) continue;
      const error = corruptionError(`Rows of group ${group} (key prefix ${prefix}) cannot be read`, corruption.where);
      if (lifecycle.state === "live") lifecycle.reportCorruption(env, error);
      else if (lifecycle.state === "incoming") incomingSnapshots.discardRows(keyspace, error);
      // The rows are already discarded. Move the system rows to a new prefix, so that old versions cannot return.
      else lifecycle.clearAllDatabases();
    }
  }

  #resume(compaction: PausedCompaction): void {
    for (const { lifecycle, prefixes } of this.#snapshots) {
      if (prefixes.some((prefix) => corruptionIn(compaction, prefix) !== undefined)) lifecycle.invalidateReads();
    }
    compaction.resume();
  }
}
