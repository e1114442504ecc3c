import { ZiplistReader, ZipmapReader } from "./compact-encodings.ts";
import { invalid, Type, type Vendor } from "./format.ts";
import type { Decoding, RdbInput } from "./input.ts";
import { type Elements, ListpackReader } from "./listpack.ts";
import { toFieldExpiryMs, type ValueVisitor } from "./value.ts";

/** What a value's encoding depends on, beyond its type. */
export interface Dialect {
  readonly vendor: Vendor;
  /** Since Redis 8.10, hashes can share a list of field names. A file defines these lists before its keys. */
  readonly templates?: ReadonlyMap<number, readonly Uint8Array[]>;
}

/** The names of a template are held in memory. Redis uses templates for small records. */
const TEMPLATE_FIELDS_MAX = 1_000_000;
const TOO_MANY_NAMES = `a hash template has more than ${TEMPLATE_FIELDS_MAX} fields`;

export function* readHash(input: RdbInput, type: number, dialect: Dialect, visitor: ValueVisitor): Decoding<void> {
  switch (type) {
    case Type.hashZipmap:
      return readPairs(new ZipmapReader(yield* input.string()), visitor);
    case Type.hashZiplist:
      return readPairs(new ZiplistReader(yield* input.string()), visitor);
    case Type.hashListpack:
      return readPairs(new ListpackReader(yield* input.string()), visitor);
    case Type.hashListpackWithTtls:
    case Type.hashListpackWithEarliestTtl:
      if (type === Type.hashListpackWithEarliestTtl) yield* input.signed(8);
      return readTriples(new ListpackReader(yield* input.string()), visitor);
    case Type.hashWithAbsoluteTtls:
      return yield* dialect.vendor === "valkey" ? readValkeyFields(input, visitor) : readRedisFields(input, 0, visitor);
    case Type.hashWithRelativeTtls:
      return yield* readRedisFields(input, (yield* input.signed(8)) - 1, visitor);
    case Type.hash:
      for (let left = yield* input.length(); left > 0; left -= 1)
        visitor.field(yield* input.string(), yield* input.string(), 0);
      return;
    default:
      return yield* readWithTemplate(input, type, dialect, visitor);
  }
}

function readPairs(elements: Elements, visitor: ValueVisitor): void {
  while (!elements.isAtEnd) visitor.field(elements.next(), elements.next(), 0);
}

function readTriples(elements: ListpackReader, visitor: ValueVisitor): void {
  while (!elements.isAtEnd) {
    const [name, value, ms] = [elements.next(), elements.next(), Number(elements.integer())];
    visitor.field(name, value, ms === 0 ? 0 : toFieldExpiryMs(ms));
  }
}

/** Each field begins with its expiry time minus `originMs`, or with 0. */
function* readRedisFields(input: RdbInput, originMs: number, visitor: ValueVisitor): Decoding<void> {
  for (let left = yield* input.length(); left > 0; left -= 1) {
    const ms = yield* input.length();
    visitor.field(yield* input.string(), yield* input.string(), ms === 0 ? 0 : toFieldExpiryMs(originMs + ms));
  }
}

/** Each field ends with its expiry time, or with -1. */
function* readValkeyFields(input: RdbInput, visitor: ValueVisitor): Decoding<void> {
  for (let left = yield* input.length(); left > 0; left -= 1) {
    const [name, value, ms] = [yield* input.string(), yield* input.string(), yield* input.signed(8)];
    visitor.field(name, value, ms === -1 ? 0 : toFieldExpiryMs(ms));
  }
}

/** Reads a count, and that many field names. */
export function* readTemplate(input: RdbInput): Decoding<Uint8Array[]> {
  const names: Uint8Array[] = [];
  const count = yield* input.length();
  if (count > TEMPLATE_FIELDS_MAX) invalid(TOO_MANY_NAMES);
  while (names.length < count) names.push((yield* input.string()).slice());
  return names;
}

/** A DUMP payload has its own template, either as a listpack (0) or as single strings (1). */
function* readOwnTemplate(input: RdbInput): Decoding<Uint8Array[]> {
  const form = yield* input.length();
  if (form === 1) return yield* readTemplate(input);
  if (form !== 0) invalid("a hash template has an unknown encoding");
  const names: Uint8Array[] = [];
  for (const elements = new ListpackReader(yield* input.string()); !elements.isAtEnd; )
    if (names.push(elements.next()) > TEMPLATE_FIELDS_MAX) invalid(TOO_MANY_NAMES);
  return names;
}

function* readWithTemplate(input: RdbInput, type: number, dialect: Dialect, visitor: ValueVisitor): Decoding<void> {
  const shared = (id: number): readonly Uint8Array[] =>
    dialect.templates?.get(id) ?? invalid(`a hash refers to the unknown template ${id}`);
  const hasOwn = type === Type.hashTemplateListpack || type === Type.hashTemplateValues;
  const own = hasOwn ? yield* readOwnTemplate(input) : undefined;
  if (type === Type.hashTemplateValues || type === Type.hashTemplateValuesById) {
    for (const name of own ?? shared(yield* input.length())) visitor.field(name, yield* input.string(), 0);
    return;
  }
  const values = new ListpackReader(yield* input.string());
  const id = Number(values.integer());
  for (const name of own ?? shared(id)) visitor.field(name, values.next(), 0);
  if (!values.isAtEnd) invalid("a hash has more values than its template has fields");
}
