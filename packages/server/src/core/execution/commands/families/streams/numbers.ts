/**
 * Chooses the numbers of new groups and consumers. They come from one 32-bit counter in the stream's head row. Below
 * format level 7 it wraps around unchecked and leaves no trace of that, so from level 7 on every number is looked up.
 */

import { counterStart, coverageProbe, rulesAt } from "../../../../base/index.ts";
import { GOLDEN_STRIDE } from "../../../../storage/btree/index.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import type { Stream } from "./stream.ts";

/** This number is not used, because the records of a number end where those of the next one begin. */
const COUNTER_MAX = 2 ** 32 - 1;
/** The charge for an occupied number, which bounds the search. */
const JUMP_WORK_BYTES = 512;

export function takeNumber(stream: Stream, isUsed: (number: number) => boolean): number {
  const { context } = stream;
  let number = stream.nextNumber;
  if (rulesAt(context.level).checksStreamNumbers) {
    number = Math.max(number % COUNTER_MAX, 1, counterStart("consumer number", 2, COUNTER_MAX));
    // The stride is odd, so the jumps reach every number.
    while (number === COUNTER_MAX || isUsed(number)) {
      coverageProbe("stream: number of a group or consumer is occupied");
      chargeOrAbort(context, JUMP_WORK_BYTES);
      number = (number + GOLDEN_STRIDE) >>> 0;
    }
  }
  stream.nextNumber = number + 1;
  return number;
}
