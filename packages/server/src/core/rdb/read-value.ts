import { latin1 } from "../base/index.ts";
import { IntsetReader, ZiplistReader } from "./compact-encodings.ts";
import { invalid, Type, type Vendor } from "./format.ts";
import type { Decoding, RdbInput } from "./input.ts";
import { type Elements, ListpackReader } from "./listpack.ts";
import type { ModuleType } from "./module-values.ts";
import { type Dialect, readHash } from "./read-hash.ts";
import { StreamReader } from "./read-stream.ts";
import type { ValueType, ValueVisitor } from "./value.ts";

type BuiltInType = Exclude<ValueType, ModuleType>;

const ENCODINGS: Readonly<Record<BuiltInType, readonly number[]>> = {
  string: [Type.string],
  list: [Type.list, Type.listZiplist, Type.listOfZiplists, Type.listOfListpacks],
  set: [Type.set, Type.setIntset, Type.setListpack],
  zset: [Type.zset, Type.zsetWithTextScores, Type.zsetZiplist, Type.zsetListpack],
  hash: [
    Type.hash,
    Type.hashZipmap,
    Type.hashZiplist,
    Type.hashListpack,
    Type.hashWithAbsoluteTtls,
    Type.hashListpackWithTtls,
    Type.hashWithRelativeTtls,
    Type.hashListpackWithEarliestTtl,
    Type.hashTemplateListpack,
    Type.hashTemplateListpackById,
    Type.hashTemplateValues,
    Type.hashTemplateValuesById,
  ],
  stream: [
    Type.stream,
    Type.streamWithCounters,
    Type.streamWithActiveTimes,
    Type.streamWithProducers,
    Type.streamWithReleasedEntries,
  ],
};

const VALUE_TYPES: ReadonlyMap<number, BuiltInType> = new Map(
  Object.entries(ENCODINGS).flatMap(([name, types]) => types.map((type) => [type, name as BuiltInType] as const)),
);

/** Returns undefined for an encoding that `readValue` cannot decode. */
export const valueTypeOf = (type: number, vendor: Vendor): BuiltInType | undefined =>
  vendor === "valkey" && type > Type.hashWithAbsoluteTtls ? undefined : VALUE_TYPES.get(type);

/** Decodes a value whose type byte has been read. A collection may turn out to be empty, or to have duplicates. */
export function readValue(input: RdbInput, type: number, dialect: Dialect, visitor: ValueVisitor): Decoding<void> {
  switch (valueTypeOf(type, dialect.vendor)) {
    case "string":
      return input.pieces((piece) => visitor.piece(piece));
    case "list":
    case "set":
      return readMembers(input, type, visitor);
    case "zset":
      return readScored(input, type, visitor);
    case "hash":
      return readHash(input, type, dialect, visitor);
    case "stream":
      return new StreamReader(input, type, visitor).read();
    case undefined:
      return invalid(`a value has the unknown type ${type}`);
  }
}

/** A node of a list is one large member (1), or a listpack (2). */
const PLAIN_NODE = 1;
const PACKED_NODE = 2;

function* readMembers(input: RdbInput, type: number, visitor: ValueVisitor): Decoding<void> {
  const takeAll = (elements: Elements): void => {
    while (!elements.isAtEnd) visitor.member(elements.next());
  };
  if (type === Type.listZiplist) return takeAll(new ZiplistReader(yield* input.string()));
  if (type === Type.setIntset) return takeAll(new IntsetReader(yield* input.string()));
  if (type === Type.setListpack) return takeAll(new ListpackReader(yield* input.string()));
  for (let left = yield* input.length(); left > 0; left -= 1) {
    const node = type === Type.listOfListpacks ? yield* input.length() : PLAIN_NODE;
    const bytes = yield* input.string();
    if (type === Type.listOfZiplists) takeAll(new ZiplistReader(bytes));
    else if (node === PACKED_NODE) takeAll(new ListpackReader(bytes));
    else if (node === PLAIN_NODE) visitor.member(bytes);
    else invalid("a node of a list has an unknown encoding");
  }
}

function* readScored(input: RdbInput, type: number, visitor: ValueVisitor): Decoding<void> {
  const take = (member: Uint8Array, score: number): void =>
    Number.isNaN(score) ? invalid("a score is not a number") : visitor.scored(member, score);
  if (type === Type.zsetZiplist || type === Type.zsetListpack) {
    const bytes = yield* input.string();
    const elements = type === Type.zsetZiplist ? new ZiplistReader(bytes) : new ListpackReader(bytes);
    while (!elements.isAtEnd) {
      const member = elements.next();
      const score = elements instanceof ListpackReader ? elements.element() : elements.next();
      take(member, typeof score === "object" ? parseScore(score) : Number(score));
    }
    return;
  }
  for (let left = yield* input.length(); left > 0; left -= 1)
    take(yield* input.string(), type === Type.zset ? yield* input.double() : yield* readTextScore(input));
}

/** The lengths from 253 on stand for these scores. */
const SPECIAL_SCORES = [Number.NaN, Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY];
const SCORE_BYTES_MAX = 252;

function* readTextScore(input: RdbInput): Decoding<number> {
  const length = yield* input.byte();
  return SPECIAL_SCORES[length - SCORE_BYTES_MAX - 1] ?? parseScore(yield* input.bytes(length));
}

const parseScore = (text: Uint8Array): number =>
  text.length === 0 || text.length > SCORE_BYTES_MAX ? Number.NaN : Number(latin1(text).replace(/inf$/, "Infinity"));
