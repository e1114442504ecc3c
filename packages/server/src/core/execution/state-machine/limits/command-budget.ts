import {
  assert,
  coverageProbe,
  LEVEL_1,
  LEVEL_2_REPLY_BYTES_MAX,
  type Level,
  mapKeyOf,
  REPLY_BYTES_MAX,
  rulesAt,
  SMALL_VALUE_BYTES_MAX,
  u16At,
} from "../../../base/index.ts";
import { ROW_WORK_BYTES, type WorkMeter } from "../../admission/index.ts";
import { READ_OVER_LIMITS, type Reply } from "../../commands/index.ts";
import { PAGE_NAME_BYTES } from "../pages/page-names.ts";
import { type CommandLimits, limitError, NO_LIMITS } from "./command-limits.ts";

/**
 * A value that a command reads twice takes memory only once, so it should be charged only once. But remembering every
 * value would slow short commands down, so at first only large values are remembered. From level 3 on, small values and
 * pages are remembered too, once the command has used this share of `valuesBytesMax`.
 */
const REMEMBER_ALL_AFTER_SHARE = 1 / 64;
/** The memory that it takes to remember a row, in addition to its name. */
const REMEMBERED_ROW_BYTES = 64;
/** The work of reading a page again. It is small, because the command then searches the page and does not scan it. */
const PAGE_REVISIT_WORK_BYTES = 512;
/**
 * A speculative run may always do this much work, which is about 500 calls of a script, or 500,000 instructions. The
 * limit has no effect on results, so replicas need not agree on it.
 */
const SPECULATIVE_WORK_BYTES_MIN: number = 2 * 1024 * 1024;

/**
 * Counts what the running command uses against its `CommandLimits`. To count something in this way is to charge it.
 *
 * A charge must not depend on what is cached, so that a command exceeds its limits on all replicas or on none. If a
 * `charge` method returns false, a limit is exceeded and the command must abort.
 */
export class CommandBudget {
  limits: CommandLimits = NO_LIMITS;
  /** The remaining lookups. */
  lookupsLeft = 0;
  /** The remaining bytes of values that the command may hold in memory. */
  valuesLeft = 0;
  /** The remaining bytes that the command may scan or write. */
  workLeft = 0;
  replyBytesMax = 0;
  /** The values that have been charged and are not charged again, each named by its database and key. */
  chargedValues: Set<string> = new Set();
  /** The value of `usedWorkBytes` at which a speculative run ends. It is 0 until a script finds the run speculative. */
  speculationEndBytes = 0;
  /** The argument of the first `abortWith`. */
  firstError: Reply | undefined = undefined;
  /** True for a read that runs without waiting for admission control, and thus with a lowered limit. */
  isPreemptible = false;
  readonly latin1: (bytes: Uint8Array) => string;
  readonly meter: WorkMeter;
  /** The shard's format level, which selects the limits and the texts of their errors. */
  protected shardLevel: Level = LEVEL_1;
  /** Once `valuesLeft` is below this, small values and pages are added to `chargedValues` too. */
  #rememberAllBelow = 0;
  /** The values of `lookupsLeft` and `workLeft` at the start of the run. */
  #rowsGranted = 0;
  #workGranted = 0;

  constructor(latin1: (bytes: Uint8Array) => string, meter: WorkMeter) {
    this.latin1 = latin1;
    this.meter = meter;
  }

  protected resetBudget(limits: CommandLimits, level: Level): void {
    this.limits = rulesAt(level).hasHigherCommandLimits ? limits : (limits.belowLevel3 ?? limits);
    const { rowsMax, valuesBytesMax, workBytesMax } = this.limits;
    this.lookupsLeft = rowsMax;
    this.valuesLeft = valuesBytesMax;
    this.workLeft = workBytesMax;
    this.replyBytesMax = rulesAt(level).hasLargeReplies ? REPLY_BYTES_MAX : LEVEL_2_REPLY_BYTES_MAX;
    this.#rowsGranted = rowsMax;
    this.#workGranted = workBytesMax;
    if (this.chargedValues.size > 0) this.chargedValues = new Set();
    this.firstError = undefined;
    this.isPreemptible = false;
    this.speculationEndBytes = 0;
    this.shardLevel = level;
    this.#rememberAllBelow = rulesAt(level).chargesRepeatedReadsAsWork
      ? valuesBytesMax * (1 - REMEMBER_ALL_AFTER_SHARE)
      : Number.NEGATIVE_INFINITY;
  }

  /**
   * Lowers the limits of a read that runs without waiting for admission control (see `AdmissionLimits.freeReadBytes`).
   */
  limitWork(workMax: number): void {
    this.lookupsLeft = Math.min(this.lookupsLeft, Math.floor(workMax / ROW_WORK_BYTES));
    this.workLeft = workMax;
    this.#rowsGranted = this.lookupsLeft;
    this.#workGranted = workMax;
  }

  withinWork<Result>(workMax: number, run: () => Result): Result | undefined {
    const heldRows = Math.max(0, this.lookupsLeft - Math.floor(workMax / ROW_WORK_BYTES));
    const heldWork = Math.max(0, this.workLeft - workMax);
    const heldValues = Math.max(0, this.valuesLeft - workMax);
    this.#grant(-heldRows, -heldWork, -heldValues);
    const result = run();
    const { isWithinLimits } = this;
    // After `abortWith`, the budget must stay exhausted.
    if (this.firstError === undefined) this.#grant(heldRows, heldWork, heldValues);
    return isWithinLimits ? result : undefined;
  }

  #grant(rows: number, work: number, values: number): void {
    this.valuesLeft += values;
    this.#rememberAllBelow += values;
    this.lookupsLeft += rows;
    this.#rowsGranted += rows;
    this.workLeft += work;
    this.#workGranted += work;
  }

  /** The work of the run so far, including its lookups. It is 0 for a run without limits. */
  get usedWorkBytes(): number {
    if (this.limits === NO_LIMITS) return 0;
    return (this.#rowsGranted - this.lookupsLeft) * ROW_WORK_BYTES + this.#workGranted - this.workLeft;
  }

  /**
   * Returns the work that a speculative run has left. The first call sets its budget: the work so far plus a small
   * amount, times `factor`. A loop that wrong data keeps alive thus ends soon, and a long script needs few runs.
   */
  protected speculativeBudget(factor: number): number {
    const { usedWorkBytes } = this;
    this.speculationEndBytes ||= usedWorkBytes + factor * (usedWorkBytes + SPECULATIVE_WORK_BYTES_MIN);
    return this.speculationEndBytes - usedWorkBytes;
  }

  get isWithinLimits(): boolean {
    return this.workLeft >= 0 && this.valuesLeft >= 0 && this.lookupsLeft >= 0;
  }

  get isPreempted(): boolean {
    return this.isPreemptible && this.valuesLeft >= 0 && !this.isWithinLimits;
  }

  /** Makes the command abort with this error. It exhausts the budget, so that the command stops as at a limit. */
  protected abortWith(error: Reply): void {
    this.firstError ??= error;
    this.valuesLeft = -1;
  }

  /** Aborts the command and returns true if it is a bounded read. */
  protected endsBoundedRead(): boolean {
    if (this.limits.isBoundedRead === true) this.abortWith(READ_OVER_LIMITS);
    return this.limits.isBoundedRead === true;
  }

  /** Returns the reply of a command that has aborted without a cache miss. */
  abortError(): Reply {
    if (this.firstError !== undefined) return this.firstError;
    coverageProbe("state machine: command exceeds its limits");
    assert(!this.isWithinLimits, "a command whose rows are in memory completes or reaches a limit");
    if (this.valuesLeft < 0 && this.limits.valuesError !== undefined) return this.limits.valuesError;
    return limitError(this.shardLevel, this.valuesLeft < 0 ? "values" : "work");
  }

  charge(bytes: number): boolean {
    this.meter.add(bytes);
    this.workLeft -= bytes;
    return this.isWithinLimits;
  }

  chargeBuffered(bytes: number): void {
    // An exceeded limit stays exceeded, even if the command then frees memory.
    if (rulesAt(this.shardLevel).chargesForMemory && this.valuesLeft >= 0) this.valuesLeft -= bytes;
  }

  protected chargeRow(): boolean {
    this.meter.add(ROW_WORK_BYTES);
    this.lookupsLeft -= 1;
    return this.lookupsLeft >= 0;
  }

  /** Charges for holding a value in memory. `key` may also be the name of a page. */
  protected chargeValue(key: Uint8Array, bytes: number, database = 0): boolean {
    const remembersAll = this.valuesLeft < this.#rememberAllBelow;
    if (bytes > SMALL_VALUE_BYTES_MAX || remembersAll) {
      const { size } = this.chargedValues;
      if (this.chargedValues.add(this.#nameOf(key, database)).size === size) return this.valuesLeft >= 0;
      if (remembersAll) this.valuesLeft -= REMEMBERED_ROW_BYTES + key.length;
    }
    this.valuesLeft -= bytes;
    return this.valuesLeft >= 0;
  }

  /** A command may read thousands of pages, so a key that has the length of a page's name is packed directly. */
  #nameOf(key: Uint8Array, database: number): string {
    if (key.length !== PAGE_NAME_BYTES || database !== 0) return `${database} ${mapKeyOf(this.latin1(key))}`;
    // The first character is not a digit, so the two forms never collide.
    return String.fromCharCode(0, u16At(key, 0), u16At(key, 2), u16At(key, 4), u16At(key, 6), u16At(key, 8));
  }

  chargePage(name: Uint8Array, bytes: number): boolean {
    this.chargeRow();
    // Only an overflow page, which holds the bytes of a long element, is this large.
    if (bytes > 2 * SMALL_VALUE_BYTES_MAX) return this.#chargeOverflowPage(name, bytes);
    if (rulesAt(this.shardLevel).chargesRepeatedReadsAsWork) {
      const valuesLeftBefore = this.valuesLeft;
      this.chargeValue(name, bytes);
      const isFirstVisit = this.valuesLeft < valuesLeftBefore;
      return this.charge(isFirstVisit ? bytes : PAGE_REVISIT_WORK_BYTES);
    }
    this.workLeft -= bytes;
    return this.lookupsLeft >= 0 && this.workLeft >= 0;
  }

  /**
   * The first read of the page counts as memory. From level 3 on, each further read counts as work, because a command
   * copies and compares a long member every time it reads it.
   */
  #chargeOverflowPage(name: Uint8Array, bytes: number): boolean {
    const valuesLeftBefore = this.valuesLeft;
    if (!this.chargeValue(name, bytes) || this.lookupsLeft < 0) return false;
    const isFirstVisit = this.valuesLeft < valuesLeftBefore;
    return isFirstVisit || !rulesAt(this.shardLevel).chargesRepeatedReadsAsWork || this.charge(bytes);
  }
}
