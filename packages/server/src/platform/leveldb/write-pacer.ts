import type { CompactionPolicy } from "./compaction-policy.ts";
import type { Database, LsmState } from "./database.ts";

/** Each LSM level may be this many times as large as the one before. This is fixed in LevelDB. */
const LSM_LEVEL_RATIO = 10;
/**
 * A write waits for at most this many compacted bytes for each of its own. That exceeds the usual write amplification,
 * and spreads a large debt, such as after a change of the policy, over many writes.
 */
const COMPACTED_PER_WRITTEN_MAX = 32;
/** The replay after a crash writes up to this many tables. They are not delayed unless LSM level 0 is nearly full. */
const REPLAY_TABLES = 3;

/**
 * Delays write batches in proportion to the *compaction debt*: the bytes that compactions must read until LSM level 0
 * has been compacted.
 *
 * LevelDB gives new tables priority over compactions. Sustained writes would therefore fill LSM level 0, and then stall
 * for the whole debt. Instead, the debt is divided among the tables that still fit, and each waits for its part. The
 * unit is bytes and not time, so this adapts to any disk and CPU, and never leaves the thread idle.
 */
export class WritePacer {
  /** Nothing is delayed until this is set. */
  policy: CompactionPolicy | undefined;
  readonly #database: Database;
  readonly #memtableBytes: number;
  /** LevelDB starts a new log for each new table. These describe the current log. */
  #log: number;
  #logBytes = 0;
  #readBytesBeforeLog: number;
  #tablesWritten = 0;
  /** The value of `backgroundReadBytes` for which the delayed write waits. */
  #resumeAtBytes: number | undefined;

  constructor(database: Database, memtableBytes: number) {
    this.#database = database;
    this.#memtableBytes = memtableBytes;
    this.#log = database.currentLog;
    this.#readBytesBeforeLog = database.backgroundReadBytes;
  }

  /** True if compactions have done what a delayed write was waiting for. */
  get isDelayOver(): boolean {
    return this.#resumeAtBytes !== undefined && this.#database.backgroundReadBytes >= this.#resumeAtBytes;
  }

  /** A write that goes to LevelDB's log waits only for its fraction of a table's part. */
  mustDelay(bytes: number, makesTable: boolean): boolean {
    this.#resumeAtBytes = undefined;
    // There is no background work to wait for while corruption has paused compactions.
    if (this.policy === undefined || !(this.#database.hasWork || this.#database.isWorking)) return false;
    const state = this.#database.lsmState();
    if (!isCompactionDue(state, this.policy)) return false;
    const hasRoomForReplay = state.lsmLevel0Tables + REPLAY_TABLES < this.policy.tablesMax;
    if (this.#tablesWritten < REPLAY_TABLES && hasRoomForReplay) return false;
    const doneBytes = this.#database.backgroundReadBytes - this.#readBytesBeforeLog;
    const partBytes = debtPerTable(state, this.policy, doneBytes);
    const tableBytes = Math.max(this.#logBytes + bytes, makesTable ? this.#memtableBytes : 0);
    const fraction = Math.min(1, tableBytes / this.#memtableBytes);
    const dueBytes = Math.floor(Math.min(fraction * partBytes, COMPACTED_PER_WRITTEN_MAX * tableBytes));
    if (doneBytes >= dueBytes) return false;
    this.#resumeAtBytes = this.#readBytesBeforeLog + dueBytes;
    return true;
  }

  onWritten(bytes: number): void {
    this.#logBytes += bytes;
    if (this.#database.currentLog === this.#log) return;
    this.#log = this.#database.currentLog;
    this.#tablesWritten += 1;
    this.#logBytes = 0;
    this.#readBytesBeforeLog = this.#database.backgroundReadBytes;
  }
}

const limitOf = (lsmLevel: number, lsmLevel1Bytes: number): number =>
  lsmLevel1Bytes * LSM_LEVEL_RATIO ** Math.max(0, lsmLevel - 1);

const isCompactionDue = (state: LsmState, { tables, lsmLevel1Bytes }: CompactionPolicy): boolean =>
  state.compaction?.lsmLevel === 0 ||
  state.lsmLevel0Tables >= tables ||
  state.lsmLevelBytes.some((bytes, lsmLevel) => bytes >= limitOf(lsmLevel, lsmLevel1Bytes));

/** `doneBytes` have been compacted since the last table. */
function debtPerTable(state: LsmState, { tablesMax, lsmLevel1Bytes }: CompactionPolicy, doneBytes: number): number {
  const { compaction, lsmLevel0Tables, lsmLevelBytes } = state;
  const parts = Math.max(0, tablesMax - lsmLevel0Tables) + 1;
  if (compaction?.lsmLevel !== 0)
    return (doneBytes + compactionDebt(lsmLevelBytes, lsmLevel1Bytes) - (compaction?.readBytes ?? 0)) / parts;
  // This compaction moves its bytes to LSM level 1, which causes the next debt. Counting that already evens out the rate.
  const nextDebt = compactionDebt(lsmLevelBytes.with(1, compaction.inputBytes), lsmLevel1Bytes);
  return Math.max((doneBytes + compaction.inputBytes - compaction.readBytes) / parts, nextDebt / tablesMax);
}

/** LevelDB compacts the LSM level that exceeds its limit the most, so LSM level 0 may have to wait for all others. */
function compactionDebt(lsmLevelBytes: Float64Array, lsmLevel1Bytes: number): number {
  const bytesOf = (lsmLevel: number): number => lsmLevelBytes[lsmLevel] as number;
  let debt = bytesOf(0) + Math.min(bytesOf(1), lsmLevel1Bytes);
  let excessBytes = 0;
  for (let at = 1; at < lsmLevelBytes.length - 1; at += 1) {
    const bytes = bytesOf(at) + excessBytes;
    excessBytes = Math.max(0, bytes - limitOf(at, lsmLevel1Bytes));
    // The excess is merged with the same fraction of the next LSM level.
    if (excessBytes > 0) debt += excessBytes * (1 + bytesOf(at + 1) / bytes);
  }
  return debt;
}
