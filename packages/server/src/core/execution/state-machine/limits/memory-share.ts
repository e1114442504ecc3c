/**
 * Lowers a command's limit on memory to what a node's budget holds. Every replica applies a write, so one that needs too
 * much would end all of them, and again at each restart. Budgets may differ, so the leader logs its share with each write.
 */

import { type MemoryBudget, SherdError } from "../../../base/index.ts";
import { err } from "../../commands/index.ts";
import { COMMAND_LIMITS, type CommandLimits } from "./command-limits.ts";

/** A *memory share* is a number of sixty-fourths of a limit, from 1 to 63, or WHOLE_SHARE. */
export const WHOLE_SHARE = 0;
const SHARES = 64;
/**
 * The caches cannot shrink while a command runs, and its result may copy all that it has read. Twice this part of the
 * budget fits between a node's usual RSS and the limit of its container, which is a third above the budget.
 */
const BUDGET_FRACTION = 1 / 5;

export function memoryShareOf({ totalBytes }: MemoryBudget): number {
  const share = Math.floor((SHARES * totalBytes * BUDGET_FRACTION) / COMMAND_LIMITS.valuesBytesMax);
  return share >= SHARES ? WHOLE_SHARE : Math.max(1, share);
}

export const shareOfBytes = (bytes: number, share: number): number =>
  share === WHOLE_SHARE ? bytes : Math.floor((bytes * share) / SHARES);

/** A read may need a little more memory than its largest reply, `replyBytesMax`, because pages have headers. */
export function readLimitsWithShare(limits: CommandLimits, share: number, replyBytesMax = 0): CommandLimits {
  const forReply = Number.isFinite(replyBytesMax) ? Math.ceil((replyBytesMax * 17) / 16) : 0;
  return lowered(limits, Math.max(forReply, shareOfBytes(limits.valuesBytesMax, share)));
}

export const limitsWithShare = (limits: CommandLimits, share: number): CommandLimits =>
  lowered(limits, shareOfBytes(limits.valuesBytesMax, share));

function lowered(limits: CommandLimits, valuesBytesMax: number): CommandLimits {
  if (valuesBytesMax >= limits.valuesBytesMax) return limits;
  const detail = `The values that this command reads and writes exceed ${valuesBytesMax} bytes together, which is what the setting memoryMib allows.`;
  return { ...limits, valuesBytesMax, valuesError: err(new SherdError("SHERD_VALUES_TOO_LARGE", detail).message) };
}
