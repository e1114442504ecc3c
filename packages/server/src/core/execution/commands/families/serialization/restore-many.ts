import { EMPTY_BYTES, type Slot } from "../../../../base/index.ts";
import { abortCommand, hashMember, InlineCollectionBuilder, type Shape } from "../../../../storage/btree/index.ts";
import { newRow } from "../../../../storage/store/index.ts";
import { NO_TTL } from "../../machinery/arguments/expire-time.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import { emitChange } from "../../machinery/events/rules.ts";
import type { EventRule } from "../../machinery/events/types.ts";
import { err, SYNTAX_ERROR, wrongArity } from "../../machinery/replies/errors.ts";
import { array, integer } from "../../machinery/replies/replies.ts";
import { type CommandContext, ONE, type Reply, ZERO } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { type CollectionType, HASH, HASH_BYTES, LIST, SET, SORTED_SET } from "../collections/types.ts";
import { encodeField, NO_ORDINAL } from "../hashes/hash-field.ts";
import { encodeNextOrdinal, FIRST_ORDINAL, staysOrdered } from "../hashes/hash-order.ts";
import { SCORE_KEY_BYTES, scoreIn, scoreKey } from "../sorted-sets/score.ts";
import { putString } from "../strings/string-row.ts";
import * as small from "./small-value.ts";

type Args = readonly Uint8Array[];

/** The work that is charged for decoding, hashing and sorting. */
export const WORK_PER_BYTE = 32;

export const DECLINED: Reply = integer(small.DECLINED);
export const TOO_MANY_KEYS: Reply = err(`at most ${small.KEYS_MAX} keys are allowed; send several commands`);

export function checkRestoreMany(args: Args): Reply | undefined {
  if (args.length % 2 === 0) return wrongArity("sherd.mrestore");
  if (args.length > 1 + 2 * small.KEYS_MAX) return TOO_MANY_KEYS;
  if (args.some(({ length }, at) => at % 2 === 0 && length > small.BYTES_MAX))
    return err(`a value is longer than ${small.BYTES_MAX} bytes; use SET or RESTORE for it`);
  return ["nx", "replace"].includes(word(arg(args, 0))) ? undefined : SYNTAX_ERROR;
}

export function restoreMany(context: CommandContext, slot: Slot, args: Args): Reply {
  const replaces = word(arg(args, 0)) === "replace";
  const existing: (boolean | undefined)[] = [];
  let bytes = 0;
  for (let at = 1; at < args.length; at += 2) {
    existing.push(context.exists(slot, arg(args, at)));
    bytes += arg(args, at + 1).length;
  }
  if (existing.includes(undefined) || !context.charge(bytes * WORK_PER_BYTE)) abortCommand();
  return array(
    existing.map((exists, index) => {
      const key = arg(args, 2 * index + 1);
      const keySlot = slotFor(slot, key);
      // The command may name a key twice. Another lookup could exceed a limit, when it is too late to abort.
      if (!replaces && (exists === true || context.presenceOf?.(keySlot, key) === "present")) return ZERO;
      return store(context, keySlot, key, arg(args, 2 * index + 2));
    }),
  );
}

function store(context: CommandContext, slot: Slot, key: Uint8Array, value: Uint8Array): Reply {
  const type = small.typeOf(value);
  if (type === undefined) return DECLINED;
  const expiresAtMs = small.expiryOf(value);
  if (type === "string") {
    putString(context, slot, key, value.subarray(small.HEADER_BYTES), expiresAtMs);
    return ONE;
  }
  const parts = small.partsOf(type, value);
  const payload = parts && HEAD_ROWS[type](parts, context.pages.seedsOf(slot));
  if (payload === undefined) return DECLINED;
  if (expiresAtMs !== NO_TTL && expiresAtMs <= context.expiryCutoffMs(slot)) context.delete(slot, key);
  else context.put(slot, key, newRow(small.COLLECTIONS[type].kind, expiresAtMs, context.version, payload));
  return ONE;
}

const builderOf = ({ shapes }: CollectionType) => new InlineCollectionBuilder(shapes[0] as Shape);
const [hash, list, set, sortedSet] = [builderOf(HASH), builderOf(LIST), builderOf(SET), builderOf(SORTED_SET)];
const hashCode = new Uint8Array(HASH_BYTES);
const scoreBytes = new Uint8Array(SCORE_KEY_BYTES);

/** Returns undefined if the collection needs pages, or has a duplicate or an invalid score. */
type EncodeHeadRow = (parts: Args, seeds: readonly [number, number]) => Uint8Array | undefined;

const HEAD_ROWS: Readonly<Record<small.CollectionName, EncodeHeadRow>> = {
  hash(parts, seeds) {
    hash.reset();
    let ordinal = FIRST_ORDINAL;
    for (let at = 0; at < parts.length; at += 2) {
      const name = arg(parts, at);
      const value = arg(parts, at + 1);
      if (!staysOrdered(name, value, hash.count + 1)) ordinal = NO_ORDINAL;
      hashMember(name, hashCode, seeds);
      if (!hash.add(hashCode, name, encodeField(value, NO_TTL, ordinal))) return undefined;
      if (ordinal !== NO_ORDINAL) ordinal += 1;
    }
    return hash.encode(encodeNextOrdinal(ordinal));
  },
  list(parts) {
    list.reset();
    return parts.every((element) => list.add(EMPTY_BYTES, EMPTY_BYTES, element)) ? list.encode(EMPTY_BYTES) : undefined;
  },
  set(parts, seeds) {
    set.reset();
    for (const member of parts) {
      hashMember(member, hashCode, seeds);
      if (!set.add(hashCode, member, EMPTY_BYTES)) return undefined;
    }
    return set.encode(EMPTY_BYTES);
  },
  zset(parts) {
    sortedSet.reset();
    for (let at = 0; at < parts.length; at += 2) {
      const score = scoreIn(arg(parts, at + 1));
      const isAdded = !Number.isNaN(score) && sortedSet.add(scoreKey(score, scoreBytes), arg(parts, at), EMPTY_BYTES);
      if (!isAdded || sortedSet.repeatsName()) return undefined;
    }
    return sortedSet.encode(EMPTY_BYTES);
  },
};

/** A string has the events of SET, and a collection those of RESTORE, as if they were imported one by one. */
export const RESTORES_MANY: EventRule = (command) => {
  for (const change of command.changes) {
    const value = arg(command.args, command.args.indexOf(change.key) + 1);
    if (!change.exists) emitChange(command, change);
    else if (small.typeOf(value) !== "string") emitChange(command, { ...change, existed: false }, "restore");
    else if (small.expiryOf(value) === NO_TTL) emitChange(command, change, "set");
    else emitChange(command, change, "set", "expire");
  }
};
