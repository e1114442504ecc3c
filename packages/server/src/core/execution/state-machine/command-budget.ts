import {
  LEVEL_1,
  LEVEL_3,
  type Level,
  mapKeyOf,
  REPLY_BYTES_LEVEL_3_MAX,
  REPLY_BYTES_MAX,
  SMALL_VALUE_BYTES_MAX,
} from "../../base/index.ts";
import { ROW_WORK_BYTES, type WorkMeter } from "../admission/index.ts";
import type { Reply } from "../commands/index.ts";
import { type CommandLimits, limitError, NO_LIMITS } from "./command-limits.ts";

/**
 * From level 3 on, a command that has used this share of `valuesBytesMax` remembers its small rows and pages too, so
 * that each counts only once. Short commands do not pay for that.
 */
const UNREMEMBERED_SHARE = 1 / 64;
/** The memory that it takes to remember a row, in addition to its name. */
const REMEMBERED_ROW_BYTES = 64;
/** The work of returning to a remembered page. A command does that to search the page, not to scan it. */
const PAGE_REVISIT_WORK_BYTES = 512;

/** What the running command has left of its limits. The charges must not depend on what is cached. */
export class CommandBudget {
  limits: CommandLimits = NO_LIMITS;
  rowsLeft = 0;
  valuesLeft = 0;
  workLeft = 0;
  replyBytesMax = 0;
  /** The values that have been charged and are not charged again, by database and key. */
  chargedValues: Set<string> = new Set();
  readonly latin1: (bytes: Uint8Array) => string;
  readonly meter: WorkMeter;
  /** The format level of the shard, which the limits belong to. */
  protected shardLevel: Level = LEVEL_1;
  /** Once `valuesLeft` is below this, small rows and pages are added to `large` too. */
  #rememberBelow = 0;
  #rowsGranted = 0;
  #workGranted = 0;

  constructor(latin1: (bytes: Uint8Array) => string, meter: WorkMeter) {
    this.latin1 = latin1;
    this.meter = meter;
  }

  protected resetBudget(limits: CommandLimits, level: Level): void {
    this.limits = level < LEVEL_3 ? (limits.belowLevel3 ?? limits) : limits;
    const { rowsMax, valuesBytesMax, workBytesMax } = this.limits;
    this.rowsLeft = rowsMax;
    this.valuesLeft = valuesBytesMax;
    this.workLeft = workBytesMax;
    this.replyBytesMax = level < LEVEL_3 ? REPLY_BYTES_MAX : REPLY_BYTES_LEVEL_3_MAX;
    this.#rowsGranted = rowsMax;
    this.#workGranted = workBytesMax;
    if (this.chargedValues.size > 0) this.chargedValues = new Set();
    this.shardLevel = level;
    this.#rememberBelow = level < LEVEL_3 ? Number.NEGATIVE_INFINITY : valuesBytesMax * (1 - UNREMEMBERED_SHARE);
  }

  /** Lowers the limits of a read that has not passed admission control (see admission/limits.ts). */
  limitWork(workMax: number): void {
    this.rowsLeft = Math.min(this.rowsLeft, Math.floor(workMax / ROW_WORK_BYTES));
    this.workLeft = workMax;
    this.#rowsGranted = this.rowsLeft;
    this.#workGranted = workMax;
  }

  /** The work of the run so far, including its look-ups. It is 0 for a run without limits. */
  get usedWorkBytes(): number {
    if (this.limits === NO_LIMITS) return 0;
    return (this.#rowsGranted - this.rowsLeft) * ROW_WORK_BYTES + this.#workGranted - this.workLeft;
  }

  get isWithinLimits(): boolean {
    return this.workLeft >= 0 && this.valuesLeft >= 0 && this.rowsLeft >= 0;
  }

  /** The reply to a command that is not within its limits. */
  protected get limitError(): Reply {
    return limitError(this.shardLevel, this.valuesLeft < 0 ? "values" : "work");
  }

  charge(bytes: number): boolean {
    this.meter.add(bytes);
    this.workLeft -= bytes;
    return this.isWithinLimits;
  }

  chargeBuffered(bytes: number): void {
    // An exceeded limit stays exceeded, even if the command then frees memory.
    if (this.shardLevel >= LEVEL_3 && this.valuesLeft >= 0) this.valuesLeft -= bytes;
  }

  protected chargeRow(): boolean {
    this.meter.add(ROW_WORK_BYTES);
    this.rowsLeft -= 1;
    return this.rowsLeft >= 0;
  }

  /** `key` may also be the name of a page. */
  protected chargeValue(key: Uint8Array, bytes: number, database = 0): boolean {
    const remembersAll = this.valuesLeft < this.#rememberBelow;
    if (bytes > SMALL_VALUE_BYTES_MAX || remembersAll) {
      const name = `${database} ${mapKeyOf(this.latin1(key))}`;
      if (this.chargedValues.has(name)) return this.valuesLeft >= 0;
      this.chargedValues.add(name);
      if (remembersAll) this.valuesLeft -= REMEMBERED_ROW_BYTES + key.length;
    }
    this.valuesLeft -= bytes;
    return this.valuesLeft >= 0;
  }

  chargePage(name: Uint8Array, bytes: number): boolean {
    this.chargeRow();
    // A long page is an overflow page, which counts only as a value.
    if (bytes > 2 * SMALL_VALUE_BYTES_MAX) return this.chargeValue(name, bytes) && this.rowsLeft >= 0;
    if (this.shardLevel >= LEVEL_3) {
      const before = this.valuesLeft;
      this.chargeValue(name, bytes);
      return this.charge(this.valuesLeft < before ? bytes : PAGE_REVISIT_WORK_BYTES);
    }
    this.workLeft -= bytes;
    return this.rowsLeft >= 0 && this.workLeft >= 0;
  }
}
