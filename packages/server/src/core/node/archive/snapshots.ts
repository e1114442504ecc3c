import type { NodeId } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import {
  array,
  bulk,
  bulkText,
  err,
  errorReply,
  integer,
  NIL,
  noEffectError,
  type Reply,
} from "../../execution/commands/index.ts";
import { SNAPSHOT_LOST } from "../../execution/state-machine/index.ts";
import {
  FULL_DISK_WRITTEN_BYTES_MAX,
  PINNED_SNAPSHOTS_MAX,
  type Replica,
  SNAPSHOT_LEASE_MS,
} from "../../replication/replica/index.ts";
import type { Keyspace, SnapshotReader, Store } from "../../storage/store/index.ts";

const LOST = errorReply(
  SNAPSHOT_LOST,
  "The node does not have this snapshot: it was closed or has expired, the replica has restarted, or the disk is nearly full. Open a new snapshot",
);
const BUSY = noEffectError("TRYAGAIN", "Another chunk of this snapshot is being read");
const NOT_IN_ORDER = err("the chunks of a snapshot must be read in order");

export interface SnapshotDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs" | "log">;
  readonly store: Pick<Store, "openSnapshot"> & { readonly stats: Pick<Store["stats"], "engineWrittenBytes"> };
  readonly eligibility: { readonly diskFull: boolean };
  readonly archiveLeases: { onBaseRead(): void };
  readonly numbers: { next(): number };
}

interface Snapshot {
  readonly replica: Replica;
  readonly keyspace: Keyspace;
  /** Undefined until the flush has ended. */
  reader: SnapshotReader | undefined;
  /** The request that waits for the store, which never calls back if the rows are dropped or corrupt. */
  waiting: ((reply: Reply) => void) | undefined;
  chunksRead: number;
  untilMs: number;
  /** The bytes that the node had written to its engine when the flush ended. */
  writtenBytes: number;
}

function reply(snapshot: Snapshot, result: Reply): void {
  const { waiting } = snapshot;
  snapshot.waiting = undefined;
  waiting?.(result);
}

const hasLostRows = ({ replica, keyspace, reader }: Snapshot): boolean =>
  !replica.serves || replica.keyspace !== keyspace || reader?.isLost === true;

/** The Raft snapshots that archivers are reading from this node. They have the limits of `ClusterSnapshotPins`. */
export class ArchiveSnapshots {
  readonly #deps: SnapshotDependencies;
  /** Ordered by the ends of the leases. */
  readonly #snapshots: Map<string, Snapshot> = new Map();

  constructor(deps: SnapshotDependencies) {
    this.#deps = deps;
  }

  /** Replies with the snapshot's id, index and term. */
  open(replica: Replica, done: (reply: Reply) => void): void {
    const { self, numbers, store } = this.#deps;
    const [oldest] = this.#snapshots.keys();
    if (oldest !== undefined && this.#snapshots.size >= PINNED_SNAPSHOTS_MAX)
      this.#drop(oldest, "too many snapshots are open");
    const id = `${self}-${numbers.next()}`;
    const snapshot: Snapshot = {
      replica,
      keyspace: replica.keyspace,
      reader: undefined,
      waiting: done,
      chunksRead: 0,
      untilMs: 0,
      writtenBytes: Number.POSITIVE_INFINITY,
    };
    this.#renew(id, snapshot);
    const onOpen = (reader: SnapshotReader): void => {
      if (!this.#snapshots.has(id)) return reader.close();
      snapshot.reader = reader;
      snapshot.writtenBytes = store.stats.engineWrittenBytes;
      const position = replica.transfers.flushPositionAt(reader.applied);
      if (position === undefined || hasLostRows(snapshot)) return this.close(id);
      reply(snapshot, array([bulkText(id), integer(position.index), integer(position.term)]));
    };
    store.openSnapshot(snapshot.keyspace, onOpen);
  }

  /** Replies with the next chunk or an earlier one, or with null after the last one. */
  chunk(id: string, number: number, done: (reply: Reply) => void): void {
    const snapshot = this.#snapshots.get(id);
    if (snapshot?.reader === undefined || hasLostRows(snapshot)) return done(LOST);
    if (snapshot.waiting !== undefined) return done(BUSY);
    if (number > snapshot.chunksRead) return done(NOT_IN_ORDER);
    this.#renew(id, snapshot);
    this.#deps.archiveLeases.onBaseRead();
    snapshot.waiting = done;
    snapshot.reader.seek(number);
    snapshot.reader.next((chunk) => {
      if (chunk !== undefined) snapshot.chunksRead = Math.max(snapshot.chunksRead, number + 1);
      reply(snapshot, chunk === undefined ? NIL : bulk(chunk));
    });
  }

  close(id: string): void {
    const snapshot = this.#snapshots.get(id);
    if (snapshot === undefined) return;
    this.#snapshots.delete(id);
    snapshot.reader?.close();
    reply(snapshot, LOST);
  }

  tick(nowMs: number): void {
    for (const [id, snapshot] of this.#snapshots) {
      if (snapshot.untilMs <= nowMs) this.#drop(id, "its lease was not renewed");
      else if (hasLostRows(snapshot)) this.#drop(id, "the replica has stopped or its rows were replaced");
      else if (this.#fillsDisk(snapshot)) this.#drop(id, "the disk is nearly full");
    }
  }

  #fillsDisk({ writtenBytes }: Snapshot): boolean {
    const { eligibility, store } = this.#deps;
    return eligibility.diskFull && store.stats.engineWrittenBytes - writtenBytes > FULL_DISK_WRITTEN_BYTES_MAX;
  }

  #renew(id: string, snapshot: Snapshot): void {
    snapshot.untilMs = this.#deps.env.monotonicMs() + SNAPSHOT_LEASE_MS;
    this.#snapshots.delete(id);
    this.#snapshots.set(id, snapshot);
  }

  #drop(id: string, reason: string): void {
    const fields = { group: this.#snapshots.get(id)?.replica.group, reason };
    this.#deps.env.log("info", "a snapshot is released before its archiver has closed it", fields);
    this.close(id);
  }
}
