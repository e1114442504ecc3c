import { type Slot, type Steps } from "../../../../base/index.ts";
import { encodeValueInSteps, type RdbTarget } from "../../../../rdb/index.ts";
import { nextExpiryOf } from "../../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../../storage/store/index.ts";
import { replyTooLarge } from "../../machinery/replies/reply-errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { stepElementsOf } from "../../machinery/runtime/steps.ts";
import type { CommandContext } from "../../types.ts";
import { storedTypeOf } from "../../value-types/table.ts";

/**
 * Serializes a key's value. Returns undefined for a hash whose fields have all expired. Throws `CommandAborted` or
 * `ReplyError`.
 */
export function* dumpValue(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row,
  target: RdbTarget,
): Steps<Uint8Array | undefined> {
  const value = storedTypeOf(row.kind).dump({ context, slot, key, row });
  if (value === undefined) return undefined;
  const mustFit = (bytes: number): void => {
    if (bytes > context.replyBytesMax) throw new ReplyError(replyTooLarge(context.replyBytesMax));
  };
  // The time moves on during a pause, so a hash whose fields may expire must be encoded in one piece.
  const mayPause = row.kind !== RowKind.hash || nextExpiryOf(row.payload) === 0;
  const stepElements = mayPause ? stepElementsOf(context) : Number.POSITIVE_INFINITY;
  const payload = yield* encodeValueInSteps(value, target, stepElements, mustFit);
  mustFit(payload.length);
  return payload;
}
