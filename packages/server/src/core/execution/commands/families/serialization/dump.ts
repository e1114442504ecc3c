import type { Slot } from "../../../../base/index.ts";
import { encodeValue, type RdbTarget } from "../../../../rdb/index.ts";
import type { Row } from "../../../../storage/store/index.ts";
import { replyTooLarge } from "../../machinery/replies/reply-errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { CommandContext } from "../../types.ts";
import { storedTypeOf } from "../../value-types/table.ts";

/**
 * Serializes a key's value. Returns undefined for a hash whose fields have all expired. Throws `CommandAborted` or
 * `ReplyError`.
 */
export function dumpValue(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row,
  target: RdbTarget,
): Uint8Array | undefined {
  const value = storedTypeOf(row.kind).dump({ context, slot, key, row });
  if (value === undefined) return undefined;
  const mustFit = (bytes: number): void => {
    if (bytes > context.replyBytesMax) throw new ReplyError(replyTooLarge(context.replyBytesMax));
  };
  const payload = encodeValue(value, target, mustFit);
  mustFit(payload.length);
  return payload;
}
