import { coverageProbe, type Index, SNAPSHOT_KEPT_MS } from "../../base/index.ts";
import type { Engine, Env } from "../../env/index.ts";
import type { RowCodec } from "./engine-format.ts";
import type { FrozenDatabase } from "./freeze.ts";
import type { MemoryDatabase } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { readSystem } from "./opening.ts";
import { type PrefixRecord, PrefixStatus } from "./prefix-records.ts";
import { PROGRESS_ROW, readProgress, type SnapshotProgress } from "./snapshot-progress.ts";
import { KeyspaceSnapshotWriter, type StageHandler } from "./snapshot-writer.ts";
import type { BatchWriter, WriteQueue } from "./write-queue.ts";

/** What `IncomingSnapshots` needs from the store. */
export interface StagesDependencies {
  readonly env: Env;
  readonly engine: Engine;
  readonly codec: RowCodec;
  readonly writes: WriteQueue;
  /** Creates a staged keyspace that will replace `old`. */
  newKeyspace(old: MemoryKeyspace): MemoryKeyspace;
  foundKeyspace(record: PrefixRecord): MemoryKeyspace;
  putNewDatabase(batch: BatchWriter, database: MemoryDatabase, status: PrefixStatus): void;
  putGeneration(batch: BatchWriter, frozen: FrozenDatabase): void;
  /** Called when `next` has durably replaced `old`. */
  replaced(old: MemoryKeyspace, next: MemoryKeyspace, frozen: readonly FrozenDatabase[]): void;
  /** Called when the keyspace is durably marked as garbage. */
  dropped(keyspace: MemoryKeyspace): void;
}

/**
 * Manages incoming snapshots, at most one per replica. An interrupted transfer is kept for SNAPSHOT_KEPT_MS, even
 * across a restart, so that it can be resumed. A transfer of another snapshot discards it.
 */
export class IncomingSnapshots {
  readonly #dependencies: StagesDependencies;
  /** All staged keyspaces, including those of interrupted transfers. */
  readonly keyspaces: Set<MemoryKeyspace> = new Set();
  /** The interrupted transfers, by the keyspace that they will replace. */
  readonly #kept: Map<MemoryKeyspace, { readonly stage: KeyspaceSnapshotWriter; readonly untilMs: number }> = new Map();

  constructor(dependencies: StagesDependencies) {
    this.#dependencies = dependencies;
  }

  /** Starts a transfer, or resumes an interrupted transfer of the same snapshot. */
  begin(old: MemoryKeyspace, snapshot: string, done: (stage: KeyspaceSnapshotWriter) => void): void {
    const kept = this.#kept.get(old)?.stage;
    this.#kept.delete(old);
    if (kept === undefined) return this.#make(old, snapshot, done);
    kept.whenIdle(() => {
      if (kept.snapshot === snapshot && kept.canResume) {
        coverageProbe("store: partial snapshot resumed");
        return done(kept);
      }
      kept.drop();
      this.#make(old, snapshot, done);
    });
  }

  /** Returns the number of durable chunks, or undefined if nothing of this snapshot was kept. */
  kept(old: MemoryKeyspace, snapshot: string): number | undefined {
    const kept = this.#kept.get(old)?.stage;
    return kept?.snapshot === snapshot && kept.canResume ? kept.chunks : undefined;
  }

  dropKept(old: MemoryKeyspace): void {
    this.#kept.get(old)?.stage.drop();
    this.#kept.delete(old);
  }

  tick(): void {
    for (const [old, { untilMs }] of this.#kept)
      if (this.#dependencies.env.monotonicMs() >= untilMs) this.dropKept(old);
  }

  #make(old: MemoryKeyspace, snapshot: string, done: (stage: KeyspaceSnapshotWriter) => void): void {
    const { writes } = this.#dependencies;
    const keyspace = this.#dependencies.newKeyspace(old);
    this.keyspaces.add(keyspace);
    writes.addSmall(
      (batch) => this.#dependencies.putNewDatabase(batch, keyspace.databases.zero, PrefixStatus.incoming),
      () => done(this.#stage(old, keyspace, { snapshot, chunks: 0, rows: 0, digest: 0 })),
    );
  }

  #stage(old: MemoryKeyspace, keyspace: MemoryKeyspace, progress: SnapshotProgress): KeyspaceSnapshotWriter {
    const { env, codec, writes } = this.#dependencies;
    const handler: StageHandler = {
      put: (batch, frozen) => this.#dependencies.putGeneration(batch, frozen),
      onCommitted: (frozen) => {
        this.keyspaces.delete(keyspace);
        this.dropKept(old);
        this.#dependencies.replaced(old, keyspace, frozen);
      },
      onDropped: () => {
        this.keyspaces.delete(keyspace);
        this.#dependencies.dropped(keyspace);
      },
      onKept: () => {
        this.dropKept(old);
        this.#kept.set(old, { stage, untilMs: env.monotonicMs() + SNAPSHOT_KEPT_MS });
      },
      begin: (batch, database) => {
        database.hasPrefixRecord = true;
        this.#dependencies.putNewDatabase(batch, database, PrefixStatus.incoming);
      },
    };
    const stage = new KeyspaceSnapshotWriter(env, codec, writes, keyspace, old, handler, progress);
    return stage;
  }

  /** Loads the transfers that a restart interrupted. `done` gets the records of those that cannot be resumed. */
  load(
    records: readonly PrefixRecord[],
    keyspaces: readonly MemoryKeyspace[],
    done: (abandoned: readonly PrefixRecord[]) => void,
  ): void {
    const abandoned: PrefixRecord[] = [];
    const next = (at: number): void => {
      const old = keyspaces[at];
      if (old === undefined) return done([...abandoned, ...records.filter((record) => !keyspaces.some(isOf(record)))]);
      const parts = records.filter((record) => isOf(record)(old));
      const firsts = parts.filter(({ database }) => database === 0);
      const [first] = firsts;
      // With two stages for one replica, the records do not say to which stage the other databases belong.
      if (first === undefined || firsts.length > 1) {
        abandoned.push(...parts);
        return next(at + 1);
      }
      readSystem(this.#dependencies.engine, this.#dependencies.codec, first.prefix, ({ rows, applied, unusable }) => {
        const progress = unusable === undefined ? readProgress(rows.get(PROGRESS_ROW)) : undefined;
        rows.delete(PROGRESS_ROW);
        if (progress === undefined) abandoned.push(...parts);
        else this.#keep(old, first, parts, rows, applied, progress);
        next(at + 1);
      });
    };
    next(0);
  }

  #keep(
    old: MemoryKeyspace,
    first: PrefixRecord,
    parts: readonly PrefixRecord[],
    rows: ReadonlyMap<string, Uint8Array>,
    applied: Index | undefined,
    progress: SnapshotProgress,
  ): void {
    const keyspace = this.#dependencies.foundKeyspace(first);
    keyspace.lifecycle.state = "incoming";
    for (const { database, prefix: id } of parts) if (database > 0) keyspace.databases.add(database, id, "some");
    for (const [name, bytes] of rows) keyspace.systemRows.load(name, bytes);
    if (applied !== undefined) keyspace.flushState.load(applied);
    this.keyspaces.add(keyspace);
    this.#stage(old, keyspace, progress).keep();
  }
}

const isOf =
  ({ group, replica }: PrefixRecord) =>
  (keyspace: MemoryKeyspace): boolean =>
    keyspace.group === group && keyspace.replica === replica;
