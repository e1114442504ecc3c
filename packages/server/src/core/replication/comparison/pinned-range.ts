import { DATABASES, SherdError, term } from "../../base/index.ts";
import type { ComparedRange } from "../../execution/state-machine/index.ts";
import type { Keyspace, PinnedRows, RawRows } from "../../storage/store/index.ts";
import type { ComparisonAnswer, ComparisonRequest } from "../messages/index.ts";
import { FULL_DISK_WRITTEN_BYTES_MAX, type ReplicaView } from "../replica/index.ts";
import { NAMED_ROWS_MAX, PIN_LEASE_MS, ROW_HASHES_MAX } from "./limits.ts";
import type { ReadThrottle } from "./read-throttle.ts";
import { costOf } from "./row-hash.ts";
import { type ReadRows, scanRange } from "./row-scan.ts";
import { collectRows, describeRow, markRebuilt, savedFileOf, writeRows } from "./saved-rows.ts";
import type { ComparisonServices, Task } from "./types.ts";

/** Covers the log since all replicas were last known to be equal: at a check, or else at the group's bootstrap. */
function historyChecksumOf({ history, stateMachine }: ReplicaView): number | undefined {
  return history.checksumBetween(stateMachine.comparison?.progress.equalTerm ?? term(0), stateMachine.applied.index);
}

/**
 * One replica's side of the comparison of one range. It pins the rows when it is created, but reads them only when the
 * leader asks, so a replayed entry costs no scan.
 */
export class PinnedRange {
  readonly range: ComparedRange;
  readonly #services: ComparisonServices;
  readonly #throttle: ReadThrottle;
  readonly #replica: ReplicaView;
  readonly #keyspace: Keyspace;
  readonly #databases: readonly number[];
  readonly #writtenBytes: number;
  readonly #term: number;
  readonly #historyChecksum: number | undefined;
  /** The answer to each kind of request that has arrived. */
  readonly #answers: Map<ComparisonRequest["kind"], ComparisonAnswer> = new Map();
  #task: Task | undefined;
  #rows: PinnedRows | undefined;
  #savedFile: string | undefined;
  #isClosed = false;
  #isUrgent = false;
  /** When the flush or read that is in flight began. */
  #engineAskedMs: number;
  #renewedMs: number;

  constructor(services: ComparisonServices, throttle: ReadThrottle, replica: ReplicaView, range: ComparedRange) {
    this.range = range;
    this.#services = services;
    this.#throttle = throttle;
    this.#replica = replica;
    this.#term = replica.term;
    this.#historyChecksum = range.to === undefined ? undefined : historyChecksumOf(replica);
    this.#keyspace = replica.keyspace;
    this.#databases = Array.from({ length: DATABASES }, (_, at) => replica.stateMachine.keyspace.database(at).number);
    this.#writtenBytes = services.store.stats.engineWrittenBytes;
    this.#renewedMs = services.env.monotonicMs();
    this.#engineAskedMs = this.#renewedMs;
    replica.clusterSnapshots.pinPresentRows((rows) => {
      if (this.#isClosed) return rows.close();
      this.#rows = rows;
      this.#onEngineAnswer();
    });
  }

  /** Once this is true, the caller must call `close`, and nothing else. */
  get isLost(): boolean {
    const { env, store, eligibility } = this.#services;
    if (this.#isClosed || !this.#replica.serves || this.#replica.keyspace !== this.#keyspace) return true;
    if (env.monotonicMs() - Math.min(this.#renewedMs, this.#engineAskedMs) > PIN_LEASE_MS) return true;
    return eligibility.diskFull && store.stats.engineWrittenBytes - this.#writtenBytes > FULL_DISK_WRITTEN_BYTES_MAX;
  }

  resume(): void {
    if (this.#task?.next().done === true) this.#task = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.#rows?.close();
  }

  /** Must be called between commands. `answer` is called at once, and again when work that this call starts is done. */
  onRequest(request: ComparisonRequest, answer: (body: ComparisonAnswer) => void): void {
    if (request.kind === "discard") {
      this.#discard();
      return answer({ kind: "lost" });
    }
    this.#renewedMs = this.#services.env.monotonicMs();
    if (request.kind === "hash") this.#isUrgent = request.isUrgent;
    const known = this.#answers.get(request.kind);
    if (known === undefined) this.#task ??= this.#work(request, answer);
    answer(known ?? { kind: "working" });
  }

  *#work(request: ComparisonRequest, answer: (body: ComparisonAnswer) => void): Task {
    const result = yield* request.kind === "save" ? this.#save(request.rowHashes, request.atMs) : this.#hash();
    // Only a recheck reads its rows a second time.
    if (request.kind === "save" || this.range.to === undefined) this.#rows?.close();
    this.#answers.set(request.kind, result);
    answer(result);
  }

  *#hash(): Task<ComparisonAnswer> {
    if (this.range.to === undefined) return { kind: "hashed", ...(yield* scanRange(this.#read, this.range)) };
    const rowHashes: number[] = [];
    const digest = yield* scanRange(this.#read, this.range, (_database, _row, rowHash) => {
      if (rowHashes.length < ROW_HASHES_MAX) rowHashes.push(rowHash);
    });
    return { kind: "hashed", ...digest, rowHashes, historyChecksum: this.#historyChecksum };
  }

  *#save(rowHashes: readonly number[], atMs: number): Task<ComparisonAnswer> {
    const { disk, eligibility } = this.#services;
    const rows = yield* collectRows(this.#read, this.range, new Set(rowHashes), this.#databases);
    const file = savedFileOf(this.#replica.group, atMs);
    const failure = writeRows(disk, file, eligibility.diskFull ? rows.slice(0, 1) : rows);
    if (failure !== undefined) {
      this.#logWriteFailure(failure);
      return { kind: "lost" };
    }
    this.#savedFile = file;
    return { kind: "saved", rows: [...new Set(rows.map(describeRow))].slice(0, NAMED_ROWS_MAX) };
  }

  #discard(): void {
    const { group, stateMachine } = this.#replica;
    // The request may have been delayed. With fewer than three voters, no majority can exist against this replica.
    if (this.#savedFile === undefined || stateMachine.applied.confState.voters.length < 3) return;
    // After an election this replica may lead, and stopped replicas may have discarded their rows to copy its own.
    if (this.#replica.term !== this.#term) return;
    const failure = markRebuilt(this.#services.disk, this.#savedFile);
    if (failure !== undefined) return this.#logWriteFailure(failure);
    const detail = `Rows of shard ${group} differ from those of the majority, and are saved in ${this.#savedFile}.`;
    this.#keyspace.discardRows(new SherdError("SHERD_REPLICA_MISMATCH", detail));
    // The WAL does not record this, so the rows would serve again after a crash.
    this.#services.store.flushToTables(() => {});
  }

  readonly #read: ReadRows = (...bounds) => this.#readThrottled(...bounds);

  /** Never returns if the rows are lost. */
  *#readThrottled(...[database, from, to]: Parameters<ReadRows>): Task<RawRows> {
    while (this.#rows === undefined || !this.#throttle.allows(this.#isUrgent)) yield;
    const read: { found?: RawRows | undefined } = {};
    this.#engineAskedMs = this.#services.env.monotonicMs();
    this.#rows.raw(database, from, to, (found) => {
      read.found = found;
      if (found === undefined) this.close();
      this.#onEngineAnswer();
    });
    while (read.found === undefined) yield;
    const { rows } = read.found;
    this.#services.counts.rows += rows.length;
    this.#throttle.charge(
      this.#isUrgent,
      rows.reduce((bytes, row) => bytes + Math.max(costOf(row), row.value.length), 0),
    );
    return read.found;
  }

  #logWriteFailure(reason: string): void {
    this.#services.env.log("warn", "the rows that differ could not be saved", { group: this.#replica.group, reason });
  }

  #onEngineAnswer(): void {
    this.#engineAskedMs = Number.POSITIVE_INFINITY;
    this.#services.wake();
  }
}
