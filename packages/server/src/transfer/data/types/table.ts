import { hash } from "node:crypto";
import { valueTypeOfKind } from "../../../core/execution/commands/index.ts";
import type { ValueSource, ValueType } from "../../../core/rdb/index.ts";
import type { RowKind } from "../../../core/storage/store/index.ts";
import { ChunkedValue, type Value } from "../values/value.ts";
import { bloomType } from "./bloom.ts";
import { hashType } from "./hash.ts";
import { jsonType } from "./json.ts";
import { listType } from "./list.ts";
import { setType } from "./set.ts";
import { sortedSetType } from "./sorted-set.ts";
import { streamType } from "./stream.ts";
import { stringType } from "./string.ts";
import type { TransferType } from "./transfer-type.ts";

export const TRANSFER_TYPES: Readonly<Record<ValueType, TransferType>> = {
  string: stringType,
  hash: hashType,
  list: listType,
  set: setType,
  zset: sortedSetType,
  stream: streamType,
  json: jsonType,
  bloom: bloomType,
};

/** Returns undefined for a kind of row that this release does not know. */
export function transferTypeOf(kind: RowKind): TransferType | undefined {
  const type = valueTypeOfKind(kind);
  return type && TRANSFER_TYPES[type];
}

export const sourceOf = (value: Value, nowMs: number): ValueSource =>
  value instanceof ChunkedValue
    ? TRANSFER_TYPES[value.type].toSource(value, nowMs)
    : { type: "string", length: value.length, pieces: [value] };

/**
 * Returns a digest that is equal for two values exactly when they hold the same data. It does not depend on the order
 * in which a server returns members, on how it prints scores, or on hash fields that have expired at `nowMs`.
 */
export const digestOf = (value: Value, nowMs: number): string =>
  value instanceof ChunkedValue ? TRANSFER_TYPES[value.type].digest(value, nowMs) : hash("sha256", value);
