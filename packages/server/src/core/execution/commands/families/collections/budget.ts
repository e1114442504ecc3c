/** Charges a command for work and memory, and aborts it if that exceeds its limits. */

import { rulesAt, type Steps } from "../../../../base/index.ts";
import { abortCommand, type ElementList } from "../../../../storage/btree/index.ts";
import type { CommandContext } from "../../types.ts";

/** The memory and the work of copying an element into an `ElementBatch` and sorting it, apart from its bytes. */
const ELEMENT_BYTES = 24;
const ELEMENT_WORK_BYTES = 256;

/** The memory for which this file has charged the running command. Commands run one at a time. */
let heldBytes = 0;

export function chargeOrAbort(context: CommandContext, bytes: number): void {
  if (!context.charge(bytes)) abortCommand();
}

/**
 * Charges for a temporary copy of an element, in a buffer that grows by doubling. Call it within `withTemporaryMemory`.
 */
export function chargeForCopy(context: CommandContext, bytes: number): void {
  const memory = ELEMENT_BYTES + 2 * bytes;
  heldBytes += memory;
  context.chargeBuffered?.(memory);
  chargeOrAbort(context, ELEMENT_WORK_BYTES + bytes);
}

/** Charges for temporary memory, which only level 3 limits. Call it within `withTemporaryMemory`. */
export function chargeForMemory(context: CommandContext, bytes: number): void {
  if (!rulesAt(context.level).chargesForMemory) return;
  heldBytes += bytes;
  context.chargeBuffered?.(bytes);
  chargeOrAbort(context, 0);
}

/** The result of a sorted set is collected, and then built in the orders of its hashes and of its scores. */
export const SORTED_SET_COPIES = 3;

/** Charges for a part of a result that is collected from stored elements. Call it within `withTemporaryMemory`. */
export function chargeForResult(context: CommandContext, bytes: number): void {
  if (rulesAt(context.level).logsMemoryShare) chargeForMemory(context, bytes);
}

/** Charges for this many copies of the list's last element, which is part of a result. */
export const chargeForLast = (context: CommandContext, list: ElementList, copies: number): void =>
  chargeForResult(context, copies * (list.endOf(list.count - 1) - list.keyAt(list.count - 1)));

/**
 * Runs `work`, and then releases the memory that it was charged for, so that the charges of a transaction's or script's
 * commands do not add up.
 */
export function withTemporaryMemory<Result>(context: CommandContext, work: () => Result): Result {
  try {
    return work();
  } finally {
    context.chargeBuffered?.(-heldBytes);
    heldBytes = 0;
  }
}

/** Like `withTemporaryMemory`, for steps. Other commands use `heldBytes` during a pause. */
export function* withTemporaryMemoryInSteps<Result>(context: CommandContext, steps: Steps<Result>): Steps<Result> {
  try {
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      const ownBytes = heldBytes;
      heldBytes = 0;
      yield;
      heldBytes = ownBytes;
    }
  } finally {
    context.chargeBuffered?.(-heldBytes);
    heldBytes = 0;
  }
}
