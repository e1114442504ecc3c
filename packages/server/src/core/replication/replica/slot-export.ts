import { coverageProbe, isInRange, latin1Bytes, type Slot } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { bulk, errorReply, type Reply, type RowChange } from "../../execution/commands/index.ts";
import {
  type BatchId,
  CHANGES_CODEC,
  compareBatchIds,
  EXPORTED_CHUNK_CODEC,
  type Handover,
  NO_CHANGES,
  pageNumberOf,
  type SlotSource,
  type StateMachine,
  type TransferStep,
  type ValueChange,
  valueIdOfPage,
} from "../../execution/state-machine/index.ts";
import {
  type Keyspace,
  NEVER_MS,
  newRow,
  type Pins,
  type Row,
  type RowObserver,
  type RowToFetch,
} from "../../storage/store/index.ts";
import { EXPORT_IDLE_MS, MOVE_LIMITS, type MoveLimits } from "./move-limits.ts";
import { isMovedPage, nameOf, needOf, RangeScan, type RowName, slotForClients } from "./range-scan.ts";
import type { NodeServices } from "./types.ts";

/** The export fails at this backlog, which takes 200 to 400 MiB. The coordinator slows the writers down long before. */
const BACKLOG_MAX = 2_000_000;
/** Long row names take more memory, so the backlog counts at least one row for this many bytes of names. */
const NAME_BYTES_PER_ROW = 128;
/** The rows of one fetch. The cache misses of clients get their turn between two fetches. */
const FETCH_ROWS_MAX = 256;

const NOT_EXPORTING = errorReply(
  "CONFLICT",
  "this replica does not know the transfer, or FLUSHALL, FLUSHDB or SWAPDB has ended it",
);

type ExportingNode = Pick<NodeServices, "env" | "store" | "moveLimits">;

interface Exporter {
  readonly stateMachine: StateMachine;
  readonly keyspace: Keyspace;
}

/**
 * Exports the rows of a range of slots while commands keep changing them. It needs no snapshot: a scan reads the
 * rows, and an observer records the name of every row that changes, whose present value a later chunk carries.
 * When the range is locked and no name is left, the chunks together are its exact state.
 */
export class SlotExport implements RowObserver {
  readonly transfer: BatchId;
  usedMs = 0;
  readonly #id: number;
  readonly #step: TransferStep;
  readonly #replica: Exporter;
  readonly #machine: StateMachine;
  readonly #keyspace: Keyspace;
  readonly #source: SlotSource;
  readonly #numbers: readonly number[];
  readonly #scan: RangeScan;
  readonly #env: Pick<Env, "latin1">;
  readonly #changed: Set<RowName> = new Set();
  #changedBytes = 0;
  #isBroken = false;
  readonly #limits: MoveLimits;
  #rowsPerChunk: number;
  /** The latest chunk. It is kept, because its reply may be lost. */
  #chunk = 0;
  #reply: Reply | undefined;
  #waiters: ((reply: Reply) => void)[] = [];

  constructor(node: ExportingNode, replica: Exporter, source: SlotSource, step: TransferStep) {
    const { env, store, moveLimits = MOVE_LIMITS } = node;
    this.#limits = moveLimits;
    this.#rowsPerChunk = moveLimits.chunkRowsMax;
    this.transfer = step.transfer;
    this.#id = env.random32() >>> 0;
    this.#env = env;
    this.#step = step;
    this.#replica = replica;
    this.#machine = replica.stateMachine;
    this.#keyspace = replica.keyspace;
    this.#source = source;
    this.#numbers = source.databaseNumbers;
    this.#scan = new RangeScan(store, replica.keyspace, step.range, moveLimits.scanStepRows, !step.isCleanup);
    // During a cleanup, only the cleanup itself changes the range.
    if (!step.isCleanup) this.#keyspace.observer = this;
  }

  changed(slot: Slot, name: Uint8Array, isPage: boolean): void {
    if (!isInRange(this.#step.range, slot) || (isPage && !isMovedPage(name.length))) return;
    const rowName = nameOf(slot, this.#env.latin1(name), isPage);
    const { size } = this.#changed;
    if (this.#changed.add(rowName).size > size) this.#changedBytes += rowName.length;
    if (this.#backlog > BACKLOG_MAX) this.close();
  }

  get #backlog(): number {
    return Math.max(this.#changed.size, Math.floor(this.#changedBytes / NAME_BYTES_PER_ROW));
  }

  cleared(): void {
    this.close();
  }

  close(): void {
    this.#isBroken = true;
    this.#changed.clear();
    if (this.#keyspace.observer === this) this.#keyspace.observer = undefined;
  }

  get #isValid(): boolean {
    const isSameState = this.#replica.stateMachine === this.#machine && this.#replica.keyspace === this.#keyspace;
    return (
      !this.#isBroken && isSameState && this.#source.databaseNumbers.every((number, at) => number === this.#numbers[at])
    );
  }

  next(step: TransferStep, done: (reply: Reply) => void): void {
    if (step.chunk === this.#chunk && this.#reply !== undefined) return done(this.#reply);
    const isNext = step.chunk === this.#chunk + 1 && this.#waiters.length === 0;
    if (!isNext && (step.chunk !== this.#chunk || this.#waiters.length === 0)) return done(NOT_EXPORTING);
    this.#waiters.push(done);
    if (!isNext) return;
    this.#chunk = step.chunk;
    this.#reply = undefined;
    if (!this.#isValid) return this.#answer(NOT_EXPORTING);
    this.#scan.fill(this.#rowsPerChunk, (isReadable) =>
      isReadable ? this.#produce(step) : this.#answer(NOT_EXPORTING),
    );
  }

  #answer(reply: Reply): void {
    this.#reply = reply;
    for (const done of this.#waiters.splice(0)) done(reply);
  }

  /**
   * Fetches and pins the rows, and then calls `then`. Some rows may still be missing, because they have changed again
   * or because fetching stops after about `bytes` of values.
   */
  #fetch(needs: readonly RowToFetch[], bytes: number, then: () => void): void {
    const budget = { bytesLeft: bytes };
    const held: Pins[] = [];
    const fetchFrom = (first: number): void => {
      if (this.#isValid && first < needs.length && budget.bytesLeft > 0) {
        const done = (pins: Pins): void => {
          held.push(pins);
          fetchFrom(first + FETCH_ROWS_MAX);
        };
        return this.#keyspace.fetch(needs.slice(first, first + FETCH_ROWS_MAX), done, "now", budget);
      }
      if (this.#isValid) then();
      else this.#answer(NOT_EXPORTING);
      for (const pins of held) pins.release();
    };
    fetchFrom(0);
  }

  #produce(step: TransferStep, isFetched = false): void {
    if (!this.#isValid) return this.#answer(NOT_EXPORTING);
    const { chunkBytes, chunkRowsMin, chunkRowsMax, interleavingBacklog } = this.#limits;
    const takesChanged = this.#scan.isOver || (this.#backlog >= interleavingBacklog && step.chunk % 2 === 0);
    const names = takesChanged ? this.#changed : this.#scan.found.keys();
    const chunk = new ChunkBuilder(this.#keyspace, this.#numbers, step.isCleanup);
    const taken: RowName[] = [];
    const missing: RowToFetch[] = [];
    for (const name of names) {
      if (chunk.bytes >= chunkBytes || taken.length + missing.length >= this.#rowsPerChunk) break;
      const need = needOf(name);
      if (chunk.add(need, takesChanged ? undefined : this.#scan.found.get(name))) taken.push(name);
      else missing.push(need);
    }
    if (missing.length > 0 && (!isFetched || taken.length === 0))
      return this.#fetch(missing, chunkBytes, () => this.#produce(step, true));
    for (const name of taken) {
      // A changed row leaves the scan too, or its older value would follow the present one.
      this.#scan.remove(name);
      if (takesChanged && this.#changed.delete(name)) this.#changedBytes -= name.length;
    }
    const fitting = Math.ceil((taken.length * chunkBytes) / Math.max(1, chunk.bytes));
    if (taken.length > 0) this.#rowsPerChunk = Math.max(chunkRowsMin, Math.min(chunkRowsMax, fitting));
    this.#complete(step, chunk.encode(), taken.length);
  }

  #complete(step: TransferStep, changes: Uint8Array, rows: number): void {
    const isScanned = this.#scan.isOver;
    const backlog = this.#backlog;
    const isCollecting = this.#source.gcItemCount > this.#limits.gcItemsMax;
    let handover: Handover | RowToFetch[] | undefined;
    if (step.isFinal && isScanned && backlog === 0 && !isCollecting) handover = this.#source.handoverOf(step);
    if (Array.isArray(handover))
      return this.#fetch(handover, Number.POSITIVE_INFINITY, () => this.#complete(step, changes, rows));
    const chunk = { exportId: this.#id, changes, rows, isScanned, backlog, isCollecting, handover };
    this.#answer(bulk(EXPORTED_CHUNK_CODEC.encode(chunk)));
  }
}

/**
 * Collects the values of rows. They can be views of the store's memory, so `encode` must follow in the same event.
 */
class ChunkBuilder {
  bytes = 0;
  readonly #keyspace: Keyspace;
  readonly #numbers: readonly number[];
  readonly #deletesAll: boolean;
  readonly #rows: RowChange[] = [];
  readonly #values: ValueChange[] = [];

  constructor(keyspace: Keyspace, numbers: readonly number[], deletesAll: boolean) {
    this.#keyspace = keyspace;
    this.#numbers = numbers;
    this.#deletesAll = deletesAll;
  }

  /** Adds the scanned value, or else the present one. Returns false if that is not in memory. */
  add({ slot: stored, key, isPage }: RowToFetch, scanned: Row | undefined): boolean {
    const [slot, name] = [slotForClients(stored, this.#numbers), latin1Bytes(key)];
    if (isPage === true) {
      const page = this.#deletesAll ? null : (scanned?.payload ?? this.#keyspace.page(stored, name, false));
      if (page === undefined) return false;
      this.#values.push({ slot, valueId: valueIdOfPage(name), pages: [[pageNumberOf(name), page]], unlinked: [] });
      this.bytes += name.length + (page?.length ?? 0);
      return true;
    }
    const row = this.#deletesAll ? null : (scanned ?? this.#keyspace.get(stored, name, false));
    if (row === undefined) return false;
    // The destination adds the marker NEVER_MS itself.
    this.#rows.push({
      slot,
      key: name,
      row: row?.expiresAtMs === NEVER_MS ? newRow(row.kind, 0, 0, row.payload) : row,
    });
    this.bytes += name.length + (row?.payload.length ?? 0);
    return true;
  }

  encode(): Uint8Array {
    return CHANGES_CODEC.encode({ ...NO_CHANGES, rows: this.#rows, values: this.#values });
  }
}

/** Answers the coordinator's requests for chunks. A replica runs one export at a time, and keeps it only in memory. */
export class SlotExports {
  readonly #node: ExportingNode;
  readonly #replica: Exporter;
  #current: SlotExport | undefined;

  constructor(node: ExportingNode, replica: Exporter) {
    this.#node = node;
    this.#replica = replica;
  }

  /** The coordinator has asked for a chunk within the last EXPORT_IDLE_MS. */
  get isActive(): boolean {
    return this.#current !== undefined;
  }

  /** The state must include everything that was committed when the request arrived. */
  next(step: TransferStep, done: (reply: Reply) => void): void {
    const source = this.#replica.stateMachine.slotSource;
    const order = this.#current === undefined ? 1 : compareBatchIds(step.transfer, this.#current.transfer);
    if (order > 0 && step.chunk === 1 && source !== undefined) {
      this.#current?.close();
      this.#current = new SlotExport(this.#node, this.#replica, source, step);
    } else if (order !== 0 || this.#current === undefined) {
      coverageProbe("move: export unknown");
      return done(NOT_EXPORTING);
    }
    this.#current.usedMs = this.#node.env.monotonicMs();
    this.#current.next(step, done);
  }

  tick(nowMs: number): void {
    if (this.#current === undefined || nowMs - this.#current.usedMs < EXPORT_IDLE_MS) return;
    this.#current.close();
    this.#current = undefined;
  }
}
