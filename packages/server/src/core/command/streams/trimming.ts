import type { Places } from "../../tree/index.ts";
import { err, SYNTAX_ERROR } from "../errors.ts";
import { parseFrom, parseInteger } from "../values/members.ts";
import { Refusal } from "../values/value.ts";
import { word } from "../words.ts";
import { type EntryId, ID_BYTES, type NewId, parseId, parseNewId } from "./id.ts";
import type { Stream } from "./stream.ts";

/**
 * Approximate trimming (`~`) removes entries in chunks of this many, or of about CHUNK_BYTES if that is fewer. Most
 * XADD commands therefore change only one end of the stream.
 */
const TOGETHER = 100;
const TOGETHER_BYTES = 4096;
/** The default LIMIT of approximate trimming. */
const LIMIT_DEFAULT = 100 * TOGETHER;

const BOTH = err("syntax error, MAXLEN and MINID options at the same time are not compatible");
const NOTHING_TO_LIMIT = err("syntax error, LIMIT cannot be used without specifying a trimming strategy");
const NO_STRATEGY = err("syntax error, XTRIM must be called with a trimming strategy");
const EXACT_LIMIT = err("syntax error, LIMIT cannot be used without the special ~ option");
const MAXLEN_NEGATIVE = err("The MAXLEN argument must be >= 0.");
const LIMIT_NEGATIVE = err("The LIMIT argument must be >= 0.");

export interface Trimming {
  /** The number of entries to keep (MAXLEN), or the lowest ID to keep (MINID). */
  readonly keeps: number | EntryId;
  readonly isRough: boolean;
  /** The maximum number of entries to remove, or 0 for no limit. */
  readonly limit: number;
}

export interface TrimOptions {
  readonly trimming: Trimming | undefined;
  readonly onlyOld: boolean;
  /** The ID argument of XADD, which follows the options at position `end`. */
  readonly id: NewId;
  readonly end: number;
}

const isSign = (text: Uint8Array | undefined, sign: string): boolean =>
  text?.length === 1 && text[0] === sign.charCodeAt(0);

/** Parses a non-negative integer. A negative number fails with `negative`, and a non-integer with the usual error. */
function parseAmount(text: Uint8Array, negative: typeof MAXLEN_NEGATIVE): number {
  if (parseInteger(text) < 0) throw new Refusal(negative);
  return parseFrom(text, 0, negative);
}

/** Returns whether the argument starts with `*` or a digit, which no option does. */
function beginsId(text: Uint8Array): boolean {
  const first = text[0] ?? 0;
  return first === 0x2a || (first >= 0x30 && first <= 0x39);
}

/** The options of `XADD key *`, the most common form. */
const PLAIN: TrimOptions = { trimming: undefined, onlyOld: false, id: undefined, end: 1 };

/** Parses the options of XADD and XTRIM, which follow the key. */
export function trimOptions(args: readonly Uint8Array[], isAdding: boolean): TrimOptions {
  if (isAdding && isSign(args[1], "*")) return PLAIN;
  let keeps: number | EntryId | undefined;
  let isRough = false;
  let limit: number | undefined;
  let onlyOld = false;
  let id: NewId;
  let at = 1;
  for (; at < args.length; at += 1) {
    const option = isAdding && beginsId(args[at] as Uint8Array) ? "" : word(args[at] as Uint8Array);
    const more = args.length - 1 - at;
    if ((option === "maxlen" || option === "minid") && more > 0) {
      if (keeps !== undefined) throw new Refusal(BOTH);
      isRough = more > 1 && isSign(args[at + 1], "~");
      at += isRough || (more > 1 && isSign(args[at + 1], "=")) ? 2 : 1;
      const given = args[at] as Uint8Array;
      keeps = option === "maxlen" ? parseAmount(given, MAXLEN_NEGATIVE) : parseId(given);
    } else if (option === "limit" && more > 0) {
      at += 1;
      limit = parseAmount(args[at] as Uint8Array, LIMIT_NEGATIVE);
    } else if (isAdding && option === "nomkstream") onlyOld = true;
    else if (isAdding) {
      id = parseNewId(args[at] as Uint8Array);
      break;
    } else throw new Refusal(SYNTAX_ERROR);
  }
  if (keeps === undefined && limit !== undefined && limit > 0) throw new Refusal(NOTHING_TO_LIMIT);
  if (keeps === undefined && !isAdding) throw new Refusal(NO_STRATEGY);
  if (limit !== undefined && !isRough) throw new Refusal(EXACT_LIMIT);
  const trimming = keeps === undefined ? undefined : { keeps, isRough, limit: limit ?? (isRough ? LIMIT_DEFAULT : 0) };
  return { trimming, onlyOld, id, end: at };
}

/** Returns the number of entries per chunk, assuming that all entries are as large as the first. */
function togetherIn(entries: Places): number {
  entries.seekAt(0);
  return Math.max(1, Math.min(TOGETHER, Math.floor(TOGETHER_BYTES / (ID_BYTES + entries.valueLength))));
}

/** Returns how many of `count` entries to remove if `excess` of them are beyond the threshold. */
function goneOf(entries: Places, count: number, tooMany: number, { isRough, limit }: Trimming): number {
  const most = limit === 0 ? tooMany : Math.min(tooMany, limit);
  return isRough && most > 0 && most < count ? most - (most % togetherIn(entries)) : most;
}

/** Returns true if a stream with `count` entries certainly needs no trimming. With MINID, the count cannot tell. */
export const staysWhole = (entries: Places, count: number, trimming: Trimming | undefined): boolean =>
  trimming === undefined ||
  (typeof trimming.keeps === "number" && goneOf(entries, count, Math.max(0, count - trimming.keeps), trimming) === 0);

/** Removes entries from the start of the stream, and returns their number. */
export function trim(stream: Stream, trimming: Trimming): number {
  const { entries } = stream;
  const { count } = entries;
  const { keeps } = trimming;
  const tooMany = typeof keeps === "number" ? Math.max(0, count - keeps) : stream.rankOf(keeps);
  const gone = goneOf(entries, count, tooMany, trimming);
  entries.removeRange(0, gone);
  return gone;
}
