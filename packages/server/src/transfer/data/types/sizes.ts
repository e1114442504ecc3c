import { ELEMENT_BYTES_MAX, REQUEST_LIMITS } from "../../../core/base/index.ts";
import { MEMBER_BYTES_ASSUMED } from "../limits.ts";
import type { Store } from "../store/store.ts";
import { bytesOfItem, type Item } from "../values/value.ts";
import type { TransferType } from "./transfer-type.ts";

const { argumentBytesMax } = REQUEST_LIMITS;
/** The most that a stream entry stores for the length of a field or a value. */
const LENGTH_BYTES_MAX = 4;

/** The reason why sherd does not accept this item. Each of its parts becomes an argument of a command. */
export function whyItemTooLarge(item: Item): string | undefined {
  const bytes = bytesOfItem(item) + (item.length > 2 ? item.length * LENGTH_BYTES_MAX : 0);
  if (bytes <= argumentBytesMax) return undefined;
  if (bytes > ELEMENT_BYTES_MAX) return `a member is larger than ${ELEMENT_BYTES_MAX} bytes`;
  const isLong = item.some(({ length }) => length > argumentBytesMax);
  return isLong ? `a member or value is longer than ${argumentBytesMax} bytes` : undefined;
}

/** Runs a command such as STRLEN. An error comes again when the value is read, and is handled there. */
export async function lengthOf(store: Store, key: Uint8Array, command: string): Promise<number> {
  const length = await store.call(key, [command, key]);
  return typeof length === "number" ? length : Number.POSITIVE_INFINITY;
}

export const estimateByCount =
  (command: string): TransferType["estimateBytes"] =>
  async (store, key, usage) =>
    usage ?? (await lengthOf(store, key, command)) * MEMBER_BYTES_ASSUMED;
