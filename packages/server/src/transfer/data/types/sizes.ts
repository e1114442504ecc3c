import { RespError } from "@sherd/client";
import {
  ELEMENT_BYTES_MAX,
  LEVEL_2_VALUE_BYTES_MAX,
  LEVEL_NEWEST,
  requestLimitsAt,
  STRING_BYTES_MAX,
} from "../../../core/base/index.ts";
import { MEMBER_BYTES_ASSUMED } from "../limits.ts";
import type { Store } from "../store/store.ts";
import { bytesOfItem, type Item } from "../values/value.ts";
import type { TransferType } from "./transfer-type.ts";

/** A script runs by the rules of its shard's format level, and only level 3 accepts this offset. */
const LEVEL_PROBE = `return redis.pcall('getbit', KEYS[1], '${STRING_BYTES_MAX * 8 - 1}')`;

/** The reason why sherd cannot store a string or a member of this size, if the store is sherd and cannot. */
export async function whyTooLarge(
  store: Store,
  key: Uint8Array,
  bytes: number,
  what: "strings" | "members",
): Promise<string | undefined> {
  if (store.topology.kind !== "sherd" || bytes <= LEVEL_2_VALUE_BYTES_MAX) return undefined;
  if (bytes > STRING_BYTES_MAX) return `the target stores strings of up to ${STRING_BYTES_MAX} bytes`;
  const reply = await store.call(key, ["EVAL", LEVEL_PROBE, "1", key]);
  if (!(reply instanceof RespError) || !/bit offset|unknown command/.test(reply.message)) return undefined;
  return `the target stores ${what} of up to ${LEVEL_2_VALUE_BYTES_MAX} bytes until it is upgraded`;
}

const { argumentBytesMax } = requestLimitsAt(LEVEL_NEWEST);
/** The most that a stream entry stores for the length of a field or a value. */
const LENGTH_BYTES_MAX = 4;

/** The reason why no release of sherd accepts this item. Each of its parts becomes an argument of a command. */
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
