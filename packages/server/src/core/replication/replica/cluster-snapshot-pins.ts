import { coverageProbe, DATABASES } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { bulk, errorReply, type Reply } from "../../execution/commands/index.ts";
import {
  type BatchId,
  type ClusterSnapshotStep,
  SNAPSHOT_LOST,
  SNAPSHOT_PAGES_CODEC,
  SNAPSHOT_ROWS_CODEC,
  SnapshotAction,
  type SnapshotRead,
  type StateMachine,
} from "../../execution/state-machine/index.ts";
import type { Keyspace, PinnedRows, Store } from "../../storage/store/index.ts";

/** Pinned rows keep overwritten values on disk, so they are released this long after their reader was last heard of. */
export const SNAPSHOT_LEASE_MS = 300_000;
/** The cluster snapshots that a replica keeps. A further one replaces the one whose lease ends first. */
export const PINNED_SNAPSHOTS_MAX = 8;
/**
 * While an engine snapshot is open, the engine keeps every version that is written. If the disk is nearly full, a pin
 * therefore ends once the node has written this much since it was taken. A node that writes less can still be exported.
 */
export const FULL_DISK_WRITTEN_BYTES_MAX: number = 64 * 1024 * 1024;

const LOST = errorReply(
  SNAPSHOT_LOST,
  "The replica does not have this snapshot: it was closed or has expired, the replica has restarted, or its disk is nearly full. Ask another replica, or open a new snapshot",
);

interface PinServices {
  readonly env: Pick<Env, "monotonicMs" | "log">;
  readonly store: Pick<Store, "pinRows"> & { readonly stats: Pick<Store["stats"], "engineWrittenBytes"> };
  isDiskNearlyFull(): boolean;
}

interface Pin {
  /** The physical number of each of the clients' databases. */
  readonly databases: readonly number[];
  /** Undefined until the flush has ended. */
  rows: PinnedRows | undefined;
  /** The reads that wait for the flush. */
  readonly waiting: (() => void)[];
  untilMs: number;
  /** The bytes that the node had written to its engine when the flush ended. */
  writtenBytes: number;
}

const nameOf = ({ term, counter }: BatchId): string => `${term}-${counter}`;

/**
 * One replica's rows for cluster snapshots (docs/inside/cross-shard.md). Every replica pins its rows with an engine
 * snapshot at the same log position, so a reader can change to another replica at any time. Pins do not survive a
 * restart.
 */
export class ClusterSnapshotPins {
  /** No entry may be applied, because the next flush has to capture the present rows. */
  awaitsFlush = false;
  readonly #node: PinServices;
  readonly #keyspace: Keyspace;
  readonly #pins: Map<string, Pin> = new Map();

  constructor(node: PinServices, keyspace: Keyspace) {
    this.#node = node;
    this.#keyspace = keyspace;
  }

  /** Takes, renews or closes a pin, as the entry that was applied last demands. It must be called between entries. */
  follow({ action, id }: ClusterSnapshotStep, stateMachine: StateMachine): void {
    const name = nameOf(id);
    if (action === SnapshotAction.close) this.#release(name);
    else if (this.#renew(name) === undefined && action === SnapshotAction.take) this.#take(name, stateMachine);
  }

  #take(name: string, { keyspace }: StateMachine): void {
    const [oldest] = this.#pins.keys();
    if (oldest !== undefined && this.#pins.size >= PINNED_SNAPSHOTS_MAX)
      this.#drop(oldest, "too many snapshots are open");
    const databases = Array.from({ length: DATABASES }, (_, database) => keyspace.database(database).number);
    const pin: Pin = {
      databases,
      rows: undefined,
      waiting: [],
      untilMs: 0,
      writtenBytes: Number.POSITIVE_INFINITY,
    };
    this.#pins.set(name, pin);
    this.#renew(name);
    this.pinPresentRows((rows) => {
      if (this.#pins.get(name) !== pin) return rows.close();
      pin.rows = rows;
      pin.writtenBytes = this.#node.store.stats.engineWrittenBytes;
      for (const read of pin.waiting.splice(0)) read();
    });
  }

  /** Pins the rows as of the entry that was applied last. It must be called between entries. The caller closes them. */
  pinPresentRows(done: (rows: PinnedRows) => void): void {
    this.awaitsFlush = true;
    this.#node.store.pinRows(this.#keyspace, done);
  }

  /** Also moves the pin to the end of the map, which is thus ordered by the ends of the leases. */
  #renew(name: string): Pin | undefined {
    const pin = this.#pins.get(name);
    if (pin === undefined) return undefined;
    pin.untilMs = this.#node.env.monotonicMs() + SNAPSHOT_LEASE_MS;
    this.#pins.delete(name);
    this.#pins.set(name, pin);
    return pin;
  }

  #release(name: string): void {
    const pin = this.#pins.get(name);
    if (pin === undefined) return;
    this.#pins.delete(name);
    pin.rows?.close();
    for (const read of pin.waiting.splice(0)) read();
  }

  /** `done` may be called before this method returns. */
  read(read: SnapshotRead, done: (reply: Reply) => void): void {
    const pin = this.#renew(nameOf(read.id));
    if (pin === undefined) {
      coverageProbe("replica: cluster snapshot is not pinned");
      return done(LOST);
    }
    if (pin.rows === undefined) {
      pin.waiting.push(() => this.read(read, done));
      return;
    }
    const database = pin.databases[read.database] as number;
    if ("pages" in read)
      pin.rows.pages(database, read.pages, (pages) => done(pages ? bulk(SNAPSHOT_PAGES_CODEC.encode(pages)) : LOST));
    else
      pin.rows.keys(
        database,
        read.slots,
        read.after,
        (rows) => done(rows ? bulk(SNAPSHOT_ROWS_CODEC.encode(rows)) : LOST),
        true,
      );
  }

  tick(nowMs: number): void {
    for (const [name, pin] of this.#pins) {
      if (pin.untilMs <= nowMs) this.#drop(name, "its lease was not renewed");
      else if (this.#fillsDisk(pin)) this.#drop(name, "the disk is nearly full");
    }
  }

  #fillsDisk({ writtenBytes }: Pin): boolean {
    const node = this.#node;
    return node.isDiskNearlyFull() && node.store.stats.engineWrittenBytes - writtenBytes > FULL_DISK_WRITTEN_BYTES_MAX;
  }

  /** The log is the only place where an operator can see why an export has lost its snapshot. */
  #drop(snapshot: string, reason: string): void {
    const fields = { group: this.#keyspace.group, snapshot, reason };
    this.#node.env.log("info", "a cluster snapshot is released before its reader has closed it", fields);
    this.#release(snapshot);
  }

  /** The rows are being discarded or replaced. */
  close(): void {
    this.awaitsFlush = false;
    for (const name of this.#pins.keys()) this.#release(name);
  }
}
