import { assert } from "../../../base/index.ts";
import { VALUE_TYPES, type ValueType } from "../../../rdb/index.ts";
import { RowKind } from "../../../storage/store/index.ts";
import { bloomType } from "./blob.ts";
import { hashType } from "./hash.ts";
import { jsonType } from "./json.ts";
import { listType } from "./list.ts";
import { setType } from "./set.ts";
import { sortedSetType } from "./sorted-set.ts";
import type { StoredType } from "./stored-type.ts";
import { streamType } from "./stream.ts";
import { stringType } from "./string.ts";

export const STORED_TYPES: Readonly<Record<ValueType, StoredType>> = {
  string: stringType,
  hash: hashType,
  list: listType,
  set: setType,
  zset: sortedSetType,
  stream: streamType,
  json: jsonType,
  bloom: bloomType,
};

const BY_KIND: Readonly<Record<Exclude<RowKind, typeof RowKind.page>, StoredType>> = {
  [RowKind.string]: stringType,
  [RowKind.pagedString]: stringType,
  [RowKind.hash]: hashType,
  [RowKind.list]: listType,
  [RowKind.set]: setType,
  [RowKind.sortedSet]: sortedSetType,
  [RowKind.stream]: streamType,
  [RowKind.json]: jsonType,
  [RowKind.bloom]: bloomType,
};

/** Returns the type of a key's row. */
export function storedTypeOf(kind: RowKind): StoredType {
  assert(kind !== RowKind.page && kind in BY_KIND, "the row of a key has the kind of a type");
  return BY_KIND[kind];
}

/** Returns undefined for a kind that no key has. */
export const valueTypeOfKind = (kind: RowKind): ValueType | undefined =>
  kind === RowKind.page ? undefined : VALUE_TYPES.find((type) => STORED_TYPES[type] === BY_KIND[kind]);

/** Returns the type for a reply of TYPE, in any case. */
export const valueTypeNamed = (name: string): ValueType | undefined =>
  VALUE_TYPES.find((type) => STORED_TYPES[type].name.toLowerCase() === name.toLowerCase());
