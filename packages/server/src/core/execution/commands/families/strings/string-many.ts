import { type Rules, rulesAt, type Slot, STRING_BYTES_MAX } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { parseShortInteger } from "../../machinery/arguments/integer-text.ts";
import { parseExpiry, parseStringOptions, type StringOptions } from "../../machinery/arguments/string-options.ts";
import { emitExpiredAtOnce, SET_WITH_TTL, SET_WITHOUT_TTL } from "../../machinery/events/key-rules.ts";
import { emits } from "../../machinery/events/rules.ts";
import type { EventRule } from "../../machinery/events/types.ts";
import { NO_SCAN_OR_COPY, READS_NO_VALUE } from "../../machinery/limits/costs.ts";
import { err, SYNTAX_ERROR, wrongArity } from "../../machinery/replies/errors.ts";
import { valuesTooLong } from "../../machinery/replies/reply-errors.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { readString, stringLength } from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { ALL_SUCCEEDED, MULTI_SHARD } from "../../machinery/spec/tips.ts";
import {
  ALL_KEYS,
  type CommandContext,
  type CommandSpec,
  NIL,
  NO_KEYS,
  OK,
  ONE,
  type Reply,
  ZERO,
} from "../../types.ts";
import { checksWithLimit, isStringOrMissing, putString, valueTooLong } from "./string-row.ts";

function getAll(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): Reply {
  const items: Reply[] = [];
  let bytes = 0;
  let isComplete = true;
  for (let i = 0; i < keys.length; i += 1) {
    const key = keys[i] as Uint8Array;
    const row = context.get(slot, key);
    if (row === undefined) {
      isComplete = false;
      continue;
    }
    bytes += row === null || isStringOrMissing(row) ? stringLength(row) : row.payload.length;
    if (bytes > context.replyBytesMax) return isComplete ? valuesTooLong(context.replyBytesMax) : abortCommand();
    const value = row !== null && isStringOrMissing(row) ? readString(context, slot, key, row) : null;
    if (value === undefined) isComplete = false;
    else items.push(value === null ? NIL : { type: "bulk", bytes: value });
  }
  return isComplete ? { type: "array", items } : abortCommand();
}

/**
 * Counts the keys that exist. Returns undefined if some are not in memory, in which case nothing may be written yet.
 */
function countExisting(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): number | undefined {
  let existing = 0;
  let isComplete = true;
  for (let i = 0; i < args.length; i += 2) {
    const exists = context.exists(slot, args[i] as Uint8Array);
    if (exists === undefined) isComplete = false;
    else if (exists) existing += 1;
  }
  return isComplete ? existing : undefined;
}

function putAll(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): void {
  for (let i = 0; i < args.length; i += 2) {
    putString(context, slot, args[i] as Uint8Array, args[i + 1] as Uint8Array, 0);
  }
}

/** Checks that every key has a value, and that no value is too long. */
function checkPairs(name: string, args: readonly Uint8Array[], bytesMax: number): Reply | undefined {
  if (args.length % 2 !== 0) return wrongArity(name);
  for (let i = 1; i < args.length; i += 2) {
    const refusal = valueTooLong(args[i] as Uint8Array, bytesMax);
    if (refusal !== undefined) return refusal;
  }
  return undefined;
}

const INVALID_KEY_COUNT = err("invalid numkeys value or out of range");
const KEY_COUNT_MAX = 2 ** 31 - 1;

/** Returns the index of the first option of MSETEX, or NaN if `numkeys` is invalid. */
function pairsEnd(args: readonly Uint8Array[]): number {
  const count = parseShortInteger(args[0] as Uint8Array);
  return count >= 1 && count <= KEY_COUNT_MAX ? 1 + 2 * count : Number.NaN;
}

function checkSetAll(args: readonly Uint8Array[], rules: Rules): Reply | undefined {
  const end = pairsEnd(args);
  if (Number.isNaN(end)) return INVALID_KEY_COUNT;
  const options = end > args.length ? undefined : parseStringOptions("msetex", args, end);
  if (options === undefined) return SYNTAX_ERROR;
  const expiry =
    options.form === undefined ? 0 : parseExpiry("msetex", options.form, options.time as Uint8Array, 0, rules);
  return typeof expiry === "number" ? checkPairs("msetex", args.slice(1, end), STRING_BYTES_MAX) : expiry;
}

/** The arguments must have passed `checkSetAll`. */
const optionsOf = (args: readonly Uint8Array[]): StringOptions =>
  parseStringOptions("msetex", args, pairsEnd(args)) as StringOptions;

const keysOfPairs = (args: readonly Uint8Array[]): Uint8Array[] =>
  args.slice(1, pairsEnd(args)).filter((_, at) => at % 2 === 0);

function setAllWithOptions(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const { nx, xx, keepTtl, form, time } = optionsOf(args);
  const expiry =
    form === undefined ? 0 : parseExpiry("msetex", form, time as Uint8Array, context.nowMs, rulesAt(context.level));
  if (typeof expiry !== "number") return expiry;
  const keys = keysOfPairs(args);
  const existing = countExisting(context, slot, args.slice(1, pairsEnd(args)));
  const metadata = keepTtl ? keys.map((key) => context.metadata(slot, key)) : [];
  if (existing === undefined || metadata.includes(undefined)) abortCommand();
  if ((nx && existing > 0) || (xx && existing < keys.length)) return ZERO;
  for (const [at, key] of keys.entries())
    putString(context, slot, key, args[2 * at + 2] as Uint8Array, metadata[at]?.expiresAtMs ?? expiry);
  return ONE;
}

const SETS_ALL: EventRule = (command) => {
  if (optionsOf(command.args).form === undefined) return SET_WITHOUT_TTL(command);
  const isInPast = command.reply === ONE && !command.changes.some(({ exists }) => exists);
  return isInPast ? emitExpiredAtOnce(command, keysOfPairs(command.args)) : SET_WITH_TTL(command);
};

/** Commands on several strings at once. */
export const stringManyCommands: readonly CommandSpec[] = defineCommands("string", [
  {
    name: "mget",
    syntax: "MGET key [key ...]",
    summary: "Returns the strings stored at several keys, with null for each key that is missing or has another type.",
    since: "1.0.0",
    complexity: "O(N) for N keys",
    duration: "lookup",
    opcode: 11,
    level: 1,
    arity: -2,
    flags: ["readonly", "fast"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["array"],
    cost: NO_SCAN_OR_COPY,
    tips: [MULTI_SHARD],
    run: getAll,
  },
  {
    name: "mset",
    syntax: "MSET key value [key value ...]",
    summary: "Stores several strings.",
    since: "1.0.1",
    complexity: "O(N) for N keys",
    duration: "short",
    opcode: 12,
    level: 1,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: { first: 1, last: -1, step: 2 },
    keyUses: ["OW update"],
    replies: ["simple"],
    events: emits("set"),
    cost: READS_NO_VALUE,
    tips: [MULTI_SHARD, ALL_SUCCEEDED],
    ...checksWithLimit((args, bytesMax) => checkPairs("mset", args, bytesMax)),
    run(context, slot, args) {
      orAbort(countExisting(context, slot, args));
      putAll(context, slot, args);
      return OK;
    },
  },
  {
    name: "msetnx",
    syntax: "MSETNX key value [key value ...]",
    summary: "Stores several strings, but only if none of the keys exists.",
    since: "1.0.1",
    complexity: "O(N) for N keys",
    duration: "short",
    opcode: 13,
    level: 1,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: { first: 1, last: -1, step: 2 },
    keyUses: ["OW insert"],
    replies: ["integer"],
    events: emits("set"),
    cost: READS_NO_VALUE,
    ...checksWithLimit((args, bytesMax) => checkPairs("msetnx", args, bytesMax)),
    run(context, slot, args) {
      const existing = orAbort(countExisting(context, slot, args));
      if (existing > 0) return ZERO;
      putAll(context, slot, args);
      return ONE;
    },
  },
  {
    name: "msetex",
    syntax:
      "MSETEX numkeys key value [key value ...] [NX | XX] [EX seconds | PX milliseconds | EXAT unix-time-seconds | " +
      "PXAT unix-time-milliseconds | KEEPTTL]",
    summary:
      "Stores several strings with one TTL, and returns 1. NX requires that none of the keys exists, and XX that " +
      "all of them do.",
    since: "9.1.0",
    complexity: "O(N) for N keys",
    duration: "short",
    opcode: 500,
    level: 3,
    arity: -4,
    flags: ["write", "denyoom"],
    keys: NO_KEYS,
    keysIn: keysOfPairs,
    keySpecs: [{ use: "OW update", at: 1, countedStep: 2 }],
    keyUses: ["OW update"],
    replies: ["integer"],
    events: SETS_ALL,
    check: checkSetAll,
    run: setAllWithOptions,
  },
]);
