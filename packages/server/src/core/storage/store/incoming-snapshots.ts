import { coverageProbe, type SherdError, snapshotKeptMs } from "../../base/index.ts";
import type { Keyspaces } from "./keyspaces.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { type PrefixRecord, PrefixStatus } from "./prefix-records.ts";
import { deleteProgress, PROGRESS_ROW, readProgress, type SnapshotProgress } from "./snapshot-progress.ts";
import { KeyspaceSnapshotWriter, type SnapshotWriterDependencies } from "./snapshot-writer.ts";
import { readSystemRows } from "./system-row-format.ts";
import type { Keyspace } from "./types.ts";

export interface IncomingSnapshotsDependencies extends SnapshotWriterDependencies {
  readonly keyspaces: Keyspaces;
}

interface InterruptedTransfer {
  readonly writer: KeyspaceSnapshotWriter;
  readonly dropAtMs: number;
}

/**
 * Manages the snapshots that this node's replicas are receiving, at most one per replica. Each is written into a new
 * keyspace, which finally replaces the replica's `old` keyspace.
 *
 * An interrupted transfer is kept for `snapshotKeptMs`, even across a restart, so that it can be resumed. A transfer of
 * another snapshot discards it, and so does a nearly full disk.
 */
export class IncomingSnapshots {
  readonly #dependencies: IncomingSnapshotsDependencies;
  /** The new keyspaces of all transfers, including interrupted ones. */
  readonly keyspaces: Set<MemoryKeyspace> = new Set();
  /** The interrupted transfers, by the keyspace that they will replace. */
  readonly #interrupted: Map<MemoryKeyspace, InterruptedTransfer> = new Map();

  constructor(dependencies: IncomingSnapshotsDependencies) {
    this.#dependencies = dependencies;
  }

  /** See `Store.receiveSnapshot`. */
  startOrResume(old: MemoryKeyspace, snapshotId: string, done: (writer: KeyspaceSnapshotWriter) => void): void {
    const writer = this.#interrupted.get(old)?.writer;
    this.#interrupted.delete(old);
    if (writer === undefined) return this.#start(old, snapshotId, done);
    writer.whenIdle(() => {
      if (writer.snapshotId === snapshotId && writer.canResume) {
        coverageProbe("store: incoming snapshot resumed");
        return done(writer);
      }
      writer.drop();
      this.#start(old, snapshotId, done);
    });
  }

  /** See `Store.keptChunks`. */
  keptChunks(old: MemoryKeyspace, snapshotId: string): number | undefined {
    const writer = this.#interrupted.get(old)?.writer;
    return writer?.snapshotId === snapshotId && writer.canResume ? writer.chunks : undefined;
  }

  keptSnapshot(old: Keyspace): KeyspaceSnapshotWriter | undefined {
    return this.#interrupted.get(old as MemoryKeyspace)?.writer;
  }

  dropInterrupted(old: MemoryKeyspace): void {
    this.#interrupted.get(old)?.writer.drop();
    this.#interrupted.delete(old);
  }

  /**
   * Discards the corrupt rows of a transfer's new keyspace. No flush writes such a keyspace, so this also deletes the
   * stored progress. A restart would otherwise resume the transfer after chunks whose rows are lost.
   */
  discardRows(keyspace: MemoryKeyspace, error: SherdError): void {
    const { codec, writes } = this.#dependencies;
    const { durablePrefix } = keyspace.databases.zero;
    keyspace.lifecycle.discardRows(error);
    writes.addSmall({
      needsTable: true,
      fill: (batch) => deleteProgress(codec, batch, durablePrefix),
      written: () => undefined,
    });
  }

  tick(isDiskNearlyFull: boolean): void {
    for (const [old, { dropAtMs }] of this.#interrupted)
      if (isDiskNearlyFull || this.#dependencies.env.monotonicMs() >= dropAtMs) this.dropInterrupted(old);
  }

  #start(old: MemoryKeyspace, snapshotId: string, done: (writer: KeyspaceSnapshotWriter) => void): void {
    const { keyspaces, prefixes, writes } = this.#dependencies;
    const keyspace = this.#register(keyspaces.construct(old.group, old.replica));
    writes.addSmall({
      fill: (batch) => prefixes.putNew(batch, keyspace.databases.zero, PrefixStatus.incoming),
      written: () => done(this.#newWriter(old, keyspace, { snapshotId, chunks: 0, rows: 0, digest: 0 })),
    });
  }

  #register(keyspace: MemoryKeyspace): MemoryKeyspace {
    keyspace.lifecycle.state = "incoming";
    this.keyspaces.add(keyspace);
    return keyspace;
  }

  #newWriter(old: MemoryKeyspace, keyspace: MemoryKeyspace, progress: SnapshotProgress): KeyspaceSnapshotWriter {
    const { env, keyspaces } = this.#dependencies;
    const writer: KeyspaceSnapshotWriter = new KeyspaceSnapshotWriter(this.#dependencies, keyspace, old, progress, {
      onCommitted: () => {
        this.keyspaces.delete(keyspace);
        this.dropInterrupted(old);
        keyspaces.replace(old, keyspace);
      },
      onDropped: () => {
        this.keyspaces.delete(keyspace);
      },
      onInterrupted: () => {
        this.dropInterrupted(old);
        this.#interrupted.set(old, { writer, dropAtMs: env.monotonicMs() + snapshotKeptMs(writer.chunks) });
      },
    });
    return writer;
  }

  // --- after a restart

  /**
   * Loads the transfers that the restart interrupted, from the prefix records with the status `incoming`. `done` gets
   * the records of the transfers that cannot be resumed.
   */
  load(records: readonly PrefixRecord[], done: (abandoned: readonly PrefixRecord[]) => void): void {
    const { all } = this.#dependencies.keyspaces;
    const withoutReplica = records.filter((record) => !all.some((old) => isSameReplica(record, old)));
    const abandoned: PrefixRecord[] = [];
    const loadFrom = (at: number): void => {
      const old = all[at];
      if (old === undefined) return done([...abandoned, ...withoutReplica]);
      const ofReplica = records.filter((record) => isSameReplica(record, old));
      this.#loadTransfer(old, ofReplica, (canResume) => {
        if (!canResume) abandoned.push(...ofReplica);
        loadFrom(at + 1);
      });
    };
    loadFrom(0);
  }

  #loadTransfer(old: MemoryKeyspace, records: readonly PrefixRecord[], done: (canResume: boolean) => void): void {
    const { engine, codec, keyspaces } = this.#dependencies;
    const [databaseZero, another] = records.filter(({ database }) => database === 0);
    // If a replica has two transfers, the records do not say to which of them the other databases belong.
    if (databaseZero === undefined || another !== undefined) return done(false);
    readSystemRows(engine, codec, databaseZero.prefix, ({ rows, applied, corruption }) => {
      const progress = corruption === undefined ? readProgress(rows.get(PROGRESS_ROW)) : undefined;
      if (progress === undefined) return done(false);
      const keyspace = this.#register(keyspaces.construct(old.group, old.replica, databaseZero.prefix));
      for (const { database, prefix } of records) if (database > 0) keyspace.databases.add(database, prefix);
      for (const [name, bytes] of rows) if (name !== PROGRESS_ROW) keyspace.systemRows.load(name, bytes);
      if (applied !== undefined) keyspace.flushState.load(applied);
      this.#newWriter(old, keyspace, progress).keep();
      done(true);
    });
  }
}

const isSameReplica = ({ group, replica }: PrefixRecord, keyspace: MemoryKeyspace): boolean =>
  keyspace.group === group && keyspace.replica === replica;
