/** Charges a command for work and memory, and aborts it if that exceeds its limits. The handler must be `abortable`. */

import { abortCommand } from "../../../storage/btree/index.ts";
import type { CommandContext } from "../types.ts";

/** The memory and the work of copying an element into a batch and sorting it, in addition to those of its bytes. */
const ELEMENT_BYTES = 24;
const ELEMENT_WORK_BYTES = 256;

/** The memory that the running command has been charged by `holdOrAbort`. Commands run one at a time. */
let heldBytes = 0;

export function chargeOrAbort(context: CommandContext, bytes: number): void {
  if (!context.charge(bytes)) abortCommand();
}

/** Charges for a temporary copy of an element, in a buffer that grows by doubling. Call it within `withHeldMemory`. */
export function holdOrAbort(context: CommandContext, bytes: number): void {
  const memory = ELEMENT_BYTES + 2 * bytes;
  heldBytes += memory;
  context.chargeBuffered?.(memory);
  chargeOrAbort(context, ELEMENT_WORK_BYTES + bytes);
}

/** Runs `work`, and then credits the memory that it has held, so that it does not add up in a transaction or script. */
export function withHeldMemory<Result>(context: CommandContext, work: () => Result): Result {
  try {
    return work();
  } finally {
    context.chargeBuffered?.(-heldBytes);
    heldBytes = 0;
  }
}
