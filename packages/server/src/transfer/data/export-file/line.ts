import { DATABASES, ELEMENT_BYTES_MAX, KEY_BYTES_MAX } from "../../../core/base/index.ts";
import type { ValueType } from "../../../core/rdb/index.ts";
import { NAME_BYTES_MAX } from "../../../core/search/index.ts";
import { hiddenDifferenceOf } from "../../../platform/invisible-characters.ts";
import type { Origin } from "../extras/extras.ts";
import type { IndexEntry } from "../indexes/index-definition.ts";
import { UNSPLIT_STRING_BYTES_MAX } from "../limits.ts";
import type { LeftOut, LeftOutKey } from "../record.ts";
import { TRANSFER_TYPES } from "../types/table.ts";
import { isStep } from "../values/stream-steps.ts";
import { type Chunk, type Item, isValueType, itemsOf, safeTime, type Value, withFieldExpiry } from "../values/value.ts";
import { type Decode, decodeBytes, encodeBytes, InvalidLine, quoted } from "./json-bytes.ts";

/*
 * The lines of an export file, which docs/run/data.md describes. A file is a sequence of sections, each from a header
 * to a footer. A section has the lowest version that can express it, so an older sherd reads what it can and refuses
 * the rest.
 */

const FORMAT = "sherd-export";

export const VERSION = {
  /** Keys of database 0. */
  plain: 1,
  /** Adds other databases, and scripts. */
  databases: 2,
  /** Adds values in chunks, the names of keys that were left out, function libraries and users. */
  chunks: 3,
  /** Adds JSON documents and Bloom filters. */
  modules: 4,
  /** Adds runs of zeros in chunks. */
  sparse: 5,
  /** Adds the definitions of search indexes. */
  indexes: 6,
} as const;

/** A line has at most one very large element, in which escapes take two bytes for one. The rest of a line is short. */
export const LINE_BYTES_MAX: number = 2 * (ELEMENT_BYTES_MAX + UNSPLIT_STRING_BYTES_MAX);

/** A later release has written the section, which may well be intact. */
export class NewerVersion extends InvalidLine {}

type Fields = Readonly<Record<string, unknown>>;

export interface KeyLine {
  readonly kind: "key";
  readonly key: Uint8Array;
  readonly type: ValueType;
  readonly expiresAtMs: number | undefined;
  /** The value, if it is on this line. */
  readonly items: Chunk;
  /** `PlainLineParser` gives the finished value instead, whose owner must dispose of it. */
  readonly value?: Value | undefined;
  /** The number of chunk lines that follow otherwise. */
  readonly chunks: number;
  /** The whole line, for `LineWarnings`. `PlainLineParser` omits it, because it accepts no unknown fields. */
  readonly fields?: Fields;
}

export type Line =
  | ({ readonly kind: "header"; readonly database: number } & Origin)
  | KeyLine
  /** Only the type on the key's line tells how to read the items. */
  | {
      readonly kind: "chunk";
      readonly number: unknown;
      readonly zeros: number;
      readonly itemsAs: (type: ValueType) => Chunk;
    }
  | { readonly kind: "left-out"; readonly key: LeftOutKey }
  | { readonly kind: "script" | "function"; readonly text: Uint8Array }
  | { readonly kind: "index"; readonly index: IndexEntry; readonly unknownFields: readonly string[] }
  | { readonly kind: "user"; readonly text: string }
  | {
      readonly kind: "footer";
      readonly keys: number;
      readonly leftOut: ReadonlyMap<string, number>;
      readonly continues: boolean;
    };

const lineOf = (fields: Fields): string => `${JSON.stringify(fields)}\n`;

export const headerLine = (
  version: number,
  database: number,
  startedAt: Date,
  { snapshotAtMs, cluster, expirySuspended = [] }: Origin = {},
): string =>
  lineOf({
    format: FORMAT,
    version,
    ...(version > VERSION.plain && { database }),
    startedAt: startedAt.toISOString(),
    ...(snapshotAtMs !== undefined && { snapshotAt: new Date(snapshotAtMs).toISOString() }),
    ...(expirySuspended.length > 0 && { expirySuspended }),
    cluster,
  });

/** `continues` announces another section, which reveals a file that is truncated between two sections. */
export function footerLine(keys: number, leftOut: LeftOut, continues = false): string {
  const counts = [...leftOut.byReason].map(([reason, { count }]) => [reason, count]);
  return lineOf({
    keys,
    ...(counts.length > 0 && { leftOut: Object.fromEntries(counts) }),
    ...(continues && { continues }),
  });
}

export const scriptLine = (text: Uint8Array): string => lineOf({ script: encodeBytes(text) });
export const functionLine = (code: Uint8Array): string => lineOf({ function: encodeBytes(code) });
export const indexLine = ({ args, aliases }: IndexEntry): string =>
  lineOf({ index: args.map(encodeBytes), ...(aliases.length > 0 && { aliases: aliases.map(encodeBytes) }) });
export const userLine = (rules: string): string => lineOf({ user: encodeBytes(Buffer.from(rules, "latin1")) });

/** A key that is too long is named by its beginning. */
export const leftOutLine = ({ key, database, reason }: LeftOutKey): string =>
  lineOf({ leftOutKey: encodeBytes(key.subarray(0, KEY_BYTES_MAX)), database, reason });

/** Throws InvalidLine. `decode` gives the bytes of a value, unless `LineChecks` needs them. */
export function parseLine(text: string, decode: Decode = decodeBytes): Line {
  let line: unknown;
  try {
    line = JSON.parse(text);
  } catch (error) {
    throw new InvalidLine(describeSyntaxError(text, error as Error));
  }
  if (!isObject(line)) throw new InvalidLine("it is not a JSON object");
  const fields = line;
  if ("format" in fields) return parseHeader(fields);
  if ("key" in fields) return parseKey(fields, decode);
  if ("chunk" in fields) return parseChunk(fields, decode);
  if ("leftOutKey" in fields) return parseLeftOut(fields);
  if ("script" in fields)
    return { kind: "script", text: decodeBytes(fields["script"], UNSPLIT_STRING_BYTES_MAX, '"script"') };
  if ("function" in fields)
    return { kind: "function", text: decodeBytes(fields["function"], UNSPLIT_STRING_BYTES_MAX, '"function"') };
  if ("user" in fields) return parseUser(fields);
  if ("keys" in fields) return parseFooter(fields);
  if ("index" in fields) return parseIndex(fields);
  throw new InvalidLine(
    'it has none of "format", "key", "chunk", "leftOutKey", "script", "function", "index", "user" and "keys"',
  );
}

/** The parser's message quotes a part of the line, which may have a password, so only its position is used. */
function describeSyntaxError(text: string, { message }: Error): string {
  const why = hiddenDifferenceOf(text.charAt(0).replace(/[ \t]/, "")) ?? /at position \d+/.exec(message)?.[0];
  const problem = why === undefined ? "it is not JSON" : `it is not JSON (${why})`;
  return /^\s*\{.*\}\s*$/s.test(text) ? problem : `${problem}; each line must be one whole object, from { to }`;
}

const isObject = (value: unknown): value is Fields =>
  typeof value === "object" && value !== null && !Array.isArray(value);
const isTime = (value: unknown): value is number => Number.isInteger(value);
const isCount = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

function parseHeader({ format, version, database = 0, cluster, snapshotAt, expirySuspended }: Fields): Line {
  if (format !== FORMAT) throw new InvalidLine(`the format is ${quoted(format)}, not "${FORMAT}"`);
  if (typeof version === "string")
    throw new InvalidLine(`"version" is ${quoted(version)}, but must be a number without quotes`);
  if (!isCount(version) || version < VERSION.plain || version > VERSION.indexes) {
    const message = `the format's version is ${quoted(version)}; this sherd reads versions 1 to ${VERSION.indexes}`;
    throw isCount(version) && version > VERSION.indexes ? new NewerVersion(message) : new InvalidLine(message);
  }
  if (!isCount(database) || database >= DATABASES) {
    throw new InvalidLine(`"database" is ${quoted(database)}, but must be 0 to ${DATABASES - 1}`);
  }
  return {
    kind: "header",
    database,
    cluster: typeof cluster === "string" ? cluster : undefined,
    snapshotAtMs: (typeof snapshotAt === "string" && Date.parse(snapshotAt)) || undefined,
    expirySuspended: expirySuspended === undefined ? undefined : [expirySuspended].flat().filter(isCount),
  };
}

function parseChunk(fields: Fields, decode: Decode): Line {
  const { chunk: number, zeros = 0 } = fields;
  if (!isCount(zeros)) throw new InvalidLine(`"zeros" is ${quoted(zeros)}, but must be a whole number of bytes`);
  return {
    kind: "chunk",
    number,
    zeros,
    itemsAs: (type) => decodeItems(type, fields, type === "string" ? decodeBytes : decode),
  };
}

function parseIndex({ index, aliases = [], ...unknown }: Fields): Line {
  const words: readonly unknown[] = Array.isArray(index) ? index : [];
  const [name, ...rest] = words.map((word) => decodeBytes(word, UNSPLIT_STRING_BYTES_MAX, 'an element of "index"'));
  if (name === undefined) throw new InvalidLine('"index" must be an array with the arguments of FT.CREATE');
  if (!Array.isArray(aliases)) throw new InvalidLine('"aliases" must be an array of names');
  const names = aliases.map((alias: unknown) => decodeBytes(alias, NAME_BYTES_MAX, 'an element of "aliases"'));
  return { kind: "index", index: { args: [name, ...rest], aliases: names }, unknownFields: Object.keys(unknown) };
}

function parseUser({ user }: Fields): Line {
  const text = decodeBytes(user, UNSPLIT_STRING_BYTES_MAX, '"user"').toString("latin1");
  if (!/^user [^ ]+ /.test(text))
    throw new InvalidLine('"user" must be a line of ACL LIST, such as "user NAME on ..."');
  return { kind: "user", text };
}

function parseFooter({ keys, leftOut = {}, continues }: Fields): Line {
  if (!isCount(keys)) throw new InvalidLine(`"keys" is ${quoted(keys)}, but must be a whole number`);
  if (!isObject(leftOut) || !Object.values(leftOut).every(isCount)) {
    throw new InvalidLine(`"leftOut" is ${quoted(leftOut)}, but must map reasons to numbers of keys`);
  }
  return {
    kind: "footer",
    keys,
    leftOut: new Map(Object.entries(leftOut as Record<string, number>)),
    continues: continues === true,
  };
}

function parseLeftOut({ leftOutKey, database, reason }: Fields): Line {
  if (!isCount(database) || typeof reason !== "string")
    throw new InvalidLine('"leftOutKey" needs "database" and "reason"');
  return { kind: "left-out", key: { key: decodeBytes(leftOutKey, KEY_BYTES_MAX, '"leftOutKey"'), database, reason } };
}

function parseKey(fields: Fields, decode: Decode): KeyLine {
  const { type = "string", expiresAtMs: givenMs, chunks } = fields;
  if (!isValueType(type)) throw new InvalidLine(`the type ${quoted(type)} is not supported`);
  const key = decodeBytes(fields["key"], KEY_BYTES_MAX, '"key"');
  if (givenMs !== undefined && !isTime(givenMs)) {
    throw new InvalidLine(`"expiresAtMs" is ${quoted(givenMs)}, but must be a Unix time in whole milliseconds`);
  }
  const expiresAtMs = givenMs === undefined ? undefined : safeTime(givenMs);
  if (chunks === undefined)
    return { kind: "key", key, type, expiresAtMs, items: decodeItems(type, fields, decode), chunks: 0, fields };
  if (!isCount(chunks) || chunks === 0 || "value" in fields) {
    throw new InvalidLine('"chunks" must be a positive whole number, on a line without "value"');
  }
  return { kind: "key", key, type, expiresAtMs, items: [], chunks, fields };
}

const decodeParts = (parts: readonly unknown[], decode: Decode): Uint8Array[] =>
  parts.map((part) => decode(part, ELEMENT_BYTES_MAX, 'an element of "value"'));

function decodeItems(type: ValueType, { value, fieldsExpireAtMs }: Fields, decode: Decode): Chunk {
  const { lineForm, module, checkItems } = TRANSFER_TYPES[type];
  const size = lineForm === "pairs" ? 2 : 1;
  // The validation of a module's value needs its bytes.
  if (lineForm === "bytes")
    return [[(module === undefined ? decode : decodeBytes)(value, UNSPLIT_STRING_BYTES_MAX, '"value"')]];
  if (!Array.isArray(value) || value.length === 0 || value.length % size !== 0) {
    const contents = size === 2 ? "an even number of elements" : "elements";
    throw new InvalidLine(`"value" of a ${type} must be a non-empty array with ${contents}`);
  }
  if (lineForm === "steps") return value.map(decodeStep);
  const items = itemsOf(size, decodeParts(value, checkItems === undefined ? decode : decodeBytes));
  if (type !== "hash" || fieldsExpireAtMs === undefined) return items;
  if (
    !Array.isArray(fieldsExpireAtMs) ||
    fieldsExpireAtMs.length !== items.length ||
    !fieldsExpireAtMs.every((ms) => isTime(ms) && ms >= 0)
  ) {
    throw new InvalidLine(
      '"fieldsExpireAtMs" must have one Unix time in whole milliseconds for each field, or 0 for never',
    );
  }
  return items.map((item, at) => withFieldExpiry(item, safeTime(fieldsExpireAtMs[at] as number)));
}

function decodeStep(words: unknown): Item {
  const step = Array.isArray(words) ? decodeParts(words, decodeBytes) : [];
  if (!isStep(step)) throw new InvalidLine(`${quoted(words)} is not a step of a stream`);
  return step;
}
