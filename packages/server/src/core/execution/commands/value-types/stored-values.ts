import { ByteReader, type Slot } from "../../../base/index.ts";
import { BufferedCollection, NO_STORE } from "../../../storage/btree/index.ts";
import { HASH } from "../families/collections/types.ts";
import { nextOrdinalAt } from "../families/hashes/hash-order.ts";
import { ID_BYTES } from "../families/streams/id.ts";
import { readAdded, STREAM } from "../families/streams/stream.ts";

/* Decoders of stored elements (docs/formats/values.md), for programs that read rows without running commands. */

export { expiryOfField, headerBytesOf, NO_ORDINAL, ordinalAt } from "../families/hashes/hash-field.ts";
export { scoreAt, scoreOfKey } from "../families/sorted-sets/score.ts";
export { decodeFields } from "../families/streams/entry.ts";
export {
  consumerNameRecord,
  decodeGroupRecord,
  type GroupRecord,
  isConsumerNameRecord,
} from "../families/streams/group-records.ts";

const hashDataOf = (head: Uint8Array): Uint8Array =>
  new BufferedCollection(HASH.shapes, head, NO_STORE, 0 as Slot).typeData;

/** True if a hash was created with an order, even if it has lost that. */
export const mayHaveOrdinals = (head: Uint8Array): boolean => hashDataOf(head).length > 0;

/** Returns the ordinal of a hash's next new field, or NO_ORDINAL if the hash is not ordered. */
export const nextOrdinalOf = (head: Uint8Array): number => nextOrdinalAt(hashDataOf(head), 0);

export interface StreamCounters {
  readonly lastId: Uint8Array;
  readonly maxDeletedId: Uint8Array;
  /** The number of entries ever added. */
  readonly added: number;
}

export function streamCountersOf(head: Uint8Array): StreamCounters {
  const input = new ByteReader(new BufferedCollection(STREAM.shapes, head, NO_STORE, 0 as Slot).typeData);
  return { lastId: input.take(ID_BYTES), maxDeletedId: input.take(ID_BYTES), added: readAdded(input) };
}
