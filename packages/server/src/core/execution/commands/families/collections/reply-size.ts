/**
 * Refuses a reply that is known to exceed its limits, before time and memory are spent on it. These checks use lower
 * bounds, so `ReplyItems` and `Packer` still enforce the limits while a reply is built.
 */

import { rulesAt } from "../../../../base/index.ts";
import { INT64_MIN, parseAnyInteger } from "../../machinery/arguments/integer-text.ts";
import { err } from "../../machinery/replies/errors.ts";
import { REPLY_OVERHEAD_BYTES, replyObjectsMax } from "../../machinery/replies/replies.ts";
import { replyTooLarge, tooManyElements } from "../../machinery/replies/reply-errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { CommandContext } from "../../types.ts";
import type { Collection } from "./collection.ts";

/** Checks a packed reply of `count` items, which have at least `bytesEach` on average. */
export function checkPackedSize({ level, replyBytesMax }: CommandContext, count: number, bytesEach = 0): void {
  if (count * (REPLY_OVERHEAD_BYTES + bytesEach) > replyBytesMax && rulesAt(level).refusesLargeRepliesEarly)
    throw new ReplyError(replyTooLarge(replyBytesMax));
}

/** Like `checkPackedSize`, for `ReplyItems`. The error names the limit that the items would exceed first. */
export function checkItemsSize(context: CommandContext, count: number, bytesEach = 0): void {
  const objectsMax = replyObjectsMax(context.replyBytesMax);
  checkPackedSize(context, Math.min(count, objectsMax), bytesEach);
  if (count > objectsMax && rulesAt(context.level).refusesLargeRepliesEarly)
    throw new ReplyError(tooManyElements(objectsMax));
}

/** This is Valkey's text. */
const COUNT_OUT_OF_RANGE = err(
  "value is out of range, value must between -9223372036854775807 and 9223372036854775807",
);

/** Refuses the one count of SRANDMEMBER, HRANDFIELD and ZRANDMEMBER that has no absolute value in 64 bits. */
export function checkRandomCount({ level }: CommandContext, count: Uint8Array | undefined): void {
  if (count !== undefined && parseAnyInteger(count) === INT64_MIN && rulesAt(level).refusesLargeRepliesEarly)
    throw new ReplyError(COUNT_OUT_OF_RANGE);
}

/** With this many draws per member, a search for the shortest member adds little to the work of a sample. */
const DRAWS_PER_MEMBER_MIN = 16;

/**
 * Checks the reply for the members that `eachRandom` selects with this `count`. If the reply also has their values,
 * `valueBytes` returns the length of the one at the cursor.
 */
export function checkSampleSize({ context, tree }: Collection, count: number, valueBytes?: () => number): void {
  if (!rulesAt(context.level).refusesLargeRepliesEarly) return;
  const draws = count < 0 ? -count : Math.min(count, tree.count);
  const itemsEach = valueBytes === undefined ? 1 : 2;
  checkItemsSize(context, draws * itemsEach);
  if (draws < DRAWS_PER_MEMBER_MIN * tree.count) return;
  let bytesMin = Number.POSITIVE_INFINITY;
  for (let exists = tree.seekAt(0); exists; exists = tree.next())
    bytesMin = Math.min(bytesMin, tree.name.length + (valueBytes?.() ?? 0));
  checkItemsSize(context, draws * itemsEach, bytesMin / itemsEach);
}
