import { type Steps } from "../../../../base/index.ts";
import type { Cursor } from "../../../../storage/btree/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { err, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { parseInteger, parseIntegerAtLeast } from "../collections/members.ts";
import { type EntryId, ID_BYTES, type NewId, parseId, parseNewId } from "./id.ts";
import { type DeletionPolicy, isDeletionPolicy, References } from "./references.ts";
import type { Stream } from "./stream.ts";

/**
 * Approximate trimming (`~`) removes entries in chunks of this many, or of about CHUNK_BYTES if that is fewer. Most
 * XADD commands therefore change only one end of the stream.
 */
const CHUNK_ENTRIES = 100;
const CHUNK_BYTES = 4096;
/** The default LIMIT of approximate trimming. */
const LIMIT_DEFAULT = 100 * CHUNK_ENTRIES;

const BOTH = err("syntax error, MAXLEN and MINID options at the same time are not compatible");
const NOTHING_TO_LIMIT = err("syntax error, LIMIT cannot be used without specifying a trimming strategy");
const NO_STRATEGY = err("syntax error, XTRIM must be called with a trimming strategy");
const EXACT_LIMIT = err("syntax error, LIMIT cannot be used without the special ~ option");
const MAXLEN_NEGATIVE = err("The MAXLEN argument must be >= 0.");
const LIMIT_NEGATIVE = err("The LIMIT argument must be >= 0.");

export interface TrimPolicy {
  /** The number of entries to keep (MAXLEN), or the lowest ID to keep (MINID). */
  readonly threshold: number | EntryId;
  readonly isApproximate: boolean;
  /** The maximum number of entries to remove, or 0 for no limit. */
  readonly limit: number;
  readonly policy: DeletionPolicy;
}

export interface TrimOptions {
  readonly trimming: TrimPolicy | undefined;
  readonly mustExist: boolean;
  /** The ID argument of XADD, which follows the options at position `end`. */
  readonly id: NewId;
  readonly end: number;
}

const isSign = (text: Uint8Array | undefined, sign: string): boolean =>
  text?.length === 1 && text[0] === sign.charCodeAt(0);

/** Parses a non-negative integer. A negative number fails with `negative`, and a non-integer with the usual error. */
function parseAmount(text: Uint8Array, negative: typeof MAXLEN_NEGATIVE): number {
  if (parseInteger(text) < 0) throw new ReplyError(negative);
  return parseIntegerAtLeast(text, 0, negative);
}

/** Returns whether the argument starts with `*` or a digit, which no option does. */
function beginsId(text: Uint8Array): boolean {
  const first = text[0] ?? 0;
  return first === 0x2a || (first >= 0x30 && first <= 0x39);
}

/** The options of `XADD key *`, the most common form. */
const PLAIN: TrimOptions = { trimming: undefined, mustExist: false, id: undefined, end: 1 };

/** Parses the options of XADD and XTRIM, which follow the key. Below format level 3 there are no deletion policies. */
export function trimOptions(args: readonly Uint8Array[], isAdding: boolean, hasPolicies = true): TrimOptions {
  if (isAdding && isSign(args[1], "*")) return PLAIN;
  let threshold: number | EntryId | undefined;
  let isApproximate = false;
  let limit: number | undefined;
  let policy: DeletionPolicy | undefined;
  let mustExist = false;
  let id: NewId;
  let at = 1;
  for (; at < args.length; at += 1) {
    const option = isAdding && beginsId(args[at] as Uint8Array) ? "" : word(args[at] as Uint8Array);
    const more = args.length - 1 - at;
    if ((option === "maxlen" || option === "minid") && more > 0) {
      if (threshold !== undefined) throw new ReplyError(BOTH);
      isApproximate = more > 1 && isSign(args[at + 1], "~");
      at += isApproximate || (more > 1 && isSign(args[at + 1], "=")) ? 2 : 1;
      const given = args[at] as Uint8Array;
      threshold = option === "maxlen" ? parseAmount(given, MAXLEN_NEGATIVE) : parseId(given);
    } else if (option === "limit" && more > 0) {
      at += 1;
      limit = parseAmount(args[at] as Uint8Array, LIMIT_NEGATIVE);
    } else if (isAdding && option === "nomkstream") mustExist = true;
    else if (hasPolicies && policy === undefined && isDeletionPolicy(option)) policy = option;
    else if (isAdding) {
      id = parseNewId(args[at] as Uint8Array);
      break;
    } else throw new ReplyError(SYNTAX_ERROR);
  }
  if (threshold === undefined && limit !== undefined && limit > 0) throw new ReplyError(NOTHING_TO_LIMIT);
  if (threshold === undefined && !isAdding) throw new ReplyError(NO_STRATEGY);
  if (limit !== undefined && !isApproximate) throw new ReplyError(EXACT_LIMIT);
  const trimming =
    threshold === undefined
      ? undefined
      : { threshold, isApproximate, limit: limit ?? (isApproximate ? LIMIT_DEFAULT : 0), policy: policy ?? "keepref" };
  return { trimming, mustExist, id, end: at };
}

/** Returns the number of entries per chunk, assuming that all entries are as large as the first. */
function entriesPerChunk(entries: Cursor): number {
  entries.seekAt(0);
  return Math.max(1, Math.min(CHUNK_ENTRIES, Math.floor(CHUNK_BYTES / (ID_BYTES + entries.valueLength))));
}

/** Returns how many of `count` entries to remove if `excess` of them are beyond the threshold. */
function countToRemove(entries: Cursor, count: number, excess: number, { isApproximate, limit }: TrimPolicy): number {
  const most = limit === 0 ? excess : Math.min(excess, limit);
  return isApproximate && most > 0 && most < count ? most - (most % entriesPerChunk(entries)) : most;
}

/** Returns true if a stream with `count` entries certainly needs no trimming. With MINID, the count cannot tell. */
export const needsNoTrimming = (entries: Cursor, count: number, trimming: TrimPolicy | undefined): boolean =>
  trimming === undefined ||
  (typeof trimming.threshold === "number" &&
    countToRemove(entries, count, Math.max(0, count - trimming.threshold), trimming) === 0);

/** Removes entries from the start of the stream, and returns their number. */
export function* trim(stream: Stream, trimming: TrimPolicy): Steps<number> {
  const { entries } = stream;
  const { count } = entries;
  const { threshold, policy } = trimming;
  const excess = typeof threshold === "number" ? Math.max(0, count - threshold) : stream.rankOf(threshold);
  const removals = countToRemove(entries, count, excess, trimming);
  // ACKED keeps the entries that groups still refer to. With MAXLEN, later entries are deleted in their place.
  if (policy === "acked" && removals > 0)
    return yield* new References(stream).deleteUnreferenced(typeof threshold === "number" ? count : excess, removals);
  if (policy === "delref" && removals > 0) yield* new References(stream).removeForFirstEntries(removals);
  entries.removeRange(0, removals);
  return removals;
}
