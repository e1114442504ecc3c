/**
 * GET, SET and the other commands on the whole value of one string. In a command's declaration, `check` validates the
 * arguments before the command is sent to a shard, and `run` is the handler. `CommandSpec` documents the other fields.
 *
 * Each handler first looks its key up, in one of three ways:
 * - `context.get` returns the row, or null if the key does not exist.
 * - `context.metadata` does the same, but the row has only the value's length instead of its bytes.
 * - `context.exists` returns true or false.
 *
 * All three return undefined if the command cannot continue, and the handler then aborts. The usual cause is
 * that the key's row is not in memory. In that case the handler runs again when the row has been fetched.
 */

import { assert, type Rules, rulesAt, type Slot } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { newRow, RowKind } from "../../../../storage/store/index.ts";
import { EX, type ExpireForm, NO_TTL, PX } from "../../machinery/arguments/expire-time.ts";
import { isWord } from "../../machinery/arguments/keywords.ts";
import { conditionOf, parseExpiry, parseStringOptions } from "../../machinery/arguments/string-options.ts";
import { GETEX, SET, SET_WITH_TTL } from "../../machinery/events/key-rules.ts";
import { DELETES, emits, readsFirstKey } from "../../machinery/events/rules.ts";
import { NO_SCAN_OR_COPY, READS_NO_VALUE } from "../../machinery/limits/costs.ts";
import { longWithOption } from "../../machinery/limits/duration.ts";
import { SYNTAX_ERROR, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { pagedIfLarge } from "../../machinery/runtime/string-pages.ts";
import { defineCommands, type ShardCommand } from "../../machinery/spec/define.ts";
import {
  type CommandContext,
  type CommandSpec,
  NIL,
  NO_KEYS,
  OK,
  ONE,
  ONE_KEY,
  type Reply,
  ZERO,
} from "../../types.ts";
import { meetsCondition } from "./string-conditions.ts";
import { bulkOf, CHECK_VALUE, isStringOrMissing, putString, stringBytesMaxOf, valueTooLong } from "./string-row.ts";

/** Runs SET with options. This is a separate function so that plain SET allocates nothing for options. */
function setWithOptions(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[0] as Uint8Array;
  const row = orAbort(context.metadata(slot, key));
  const options = parseStringOptions("set", args, 2);
  if (options === undefined) return SYNTAX_ERROR;
  let expiresAtMs = options.keepTtl && row !== null ? row.expiresAtMs : NO_TTL;
  // `form` is EX, PX, EXAT or PXAT.
  if (options.form !== undefined) {
    const expiry = parseExpiry("set", options.form, options.time as Uint8Array, context.nowMs, rulesAt(context.level));
    if (typeof expiry !== "number") return expiry;
    expiresAtMs = expiry;
  }
  let oldValue: Reply | undefined;
  if (options.get || options.condition !== undefined) {
    const rowWithValue = orAbort(context.get(slot, key));
    if (!isStringOrMissing(rowWithValue)) return WRONG_TYPE;
    if (options.get) oldValue = bulkOf(context, slot, key, rowWithValue);
    const isMet =
      options.condition === undefined || meetsCondition(context, slot, key, rowWithValue, options.condition);
    if (isMet === false) return oldValue ?? NIL;
    // Any other result is an error.
    if (isMet !== true) return isMet;
  }
  // XX requires that the key exists, and NX that it does not.
  if (row === null ? options.xx : options.nx) return oldValue ?? NIL;
  putString(context, slot, key, args[1] as Uint8Array, expiresAtMs);
  return oldValue ?? OK;
}

/**
 * Validates the arguments of SET before it is replicated. Below format level 3, `bytesMax` is lower, and conditions
 * such as IFEQ are not accepted.
 */
function checkSet(args: readonly Uint8Array[], rules: Rules): Reply | undefined {
  const error = valueTooLong(args[1] as Uint8Array, stringBytesMaxOf(rules));
  if (error !== undefined || args.length === 2) return error;
  const options = parseStringOptions("set", args, 2);
  if (options === undefined || (options.condition !== undefined && !rules.hasSetComparisons)) return SYNTAX_ERROR;
  if (options.form === undefined) return undefined;
  // The current time is not known before the command is in the log, so 0 stands in for it.
  const expiry = parseExpiry("set", options.form, options.time as Uint8Array, 0, rules);
  return typeof expiry === "number" ? undefined : expiry;
}

/** Returns true if SET needs the key's old value, because it has GET or a condition such as IFEQ. */
function readsValue(args: readonly Uint8Array[]): boolean {
  for (let at = 2; at < args.length; at += 1) {
    const name = args[at] as Uint8Array;
    // `conditionOf` takes an option and its operand. The operand does not matter here, so `name` stands in for it.
    if (isWord(name, "get") || conditionOf(name, name) !== undefined) return true;
  }
  return false;
}

/** Implements SETEX and PSETEX, whose arguments are key, TTL and value. */
function setWithExpiry(name: string, form: ExpireForm): Pick<ShardCommand, "check" | "run"> {
  return {
    check(args, rules) {
      const expiry = parseExpiry(name, form, args[1] as Uint8Array, 0, rules);
      return typeof expiry === "number" ? valueTooLong(args[2] as Uint8Array, stringBytesMaxOf(rules)) : expiry;
    },
    run(context, slot, args) {
      const key = args[0] as Uint8Array;
      orAbort(context.exists(slot, key));
      const expiry = parseExpiry(name, form, args[1] as Uint8Array, context.nowMs, rulesAt(context.level));
      if (typeof expiry !== "number") return expiry;
      putString(context, slot, key, args[2] as Uint8Array, expiry);
      return OK;
    },
  };
}

function getAndSetExpiry(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[0] as Uint8Array;
  const row = orAbort(context.get(slot, key));
  if (row === null) return NIL;
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const options = parseStringOptions("getex", args, 1);
  assert(options !== undefined, "GETEX was checked before it was replicated");
  let { expiresAtMs } = row;
  if (options.persist) expiresAtMs = NO_TTL;
  if (options.form !== undefined) {
    // `check` has not validated the time, because Redis reports an invalid time only if the key exists.
    const expiry = parseExpiry(
      "getex",
      options.form,
      options.time as Uint8Array,
      context.nowMs,
      rulesAt(context.level),
    );
    if (typeof expiry !== "number") return expiry;
    expiresAtMs = expiry;
  }
  const value = bulkOf(context, slot, key, row);
  if (expiresAtMs === row.expiresAtMs) return value;
  if (expiresAtMs !== NO_TTL && expiresAtMs <= context.expiryCutoffMs(slot)) context.delete(slot, key);
  else
    context.put(
      slot,
      key,
      pagedIfLarge(context, slot, key, newRow(row.kind, expiresAtMs, context.version, row.payload)),
    );
  return value;
}

export const stringCommands: readonly CommandSpec[] = defineCommands("string", [
  {
    name: "get",
    syntax: "GET key",
    summary: "Returns the string stored at a key, or null if the key does not exist.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: "lookup",
    opcode: 1,
    level: 1,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk", "nil"],
    cost: NO_SCAN_OR_COPY,
    run(context, slot, args) {
      const key = args[0] as Uint8Array;
      const row = context.get(slot, key);
      // The reply is discarded after a cache miss. Returning one saves the most common read the cost of an exception.
      if (row === undefined) return context.missCount > 0 ? NIL : abortCommand();
      return isStringOrMissing(row) ? bulkOf(context, slot, key, row) : WRONG_TYPE;
    },
  },
  {
    name: "set",
    syntax:
      "SET key value [NX | XX | IFEQ value | IFNE value | IFDEQ digest | IFDNE digest] [GET] [EX seconds | PX " +
      "milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | KEEPTTL]",
    summary:
      "Stores a string, replacing a value of any type. NX requires a new key and XX an existing one. IFEQ and " +
      "IFNE make the write depend on the current string, and IFDEQ and IFDNE on its DIGEST. GET returns the " +
      "previous string.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: longWithOption(2, "ifdeq", "ifdne"),
    opcode: 2,
    level: 1,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW access update variable_flags"],
    replies: ["simple", "bulk", "nil"],
    events: SET,
    // For admission control, `values` gives the keys whose values the command reads. A plain SET reads no value.
    cost: { values: (args) => (readsValue(args) ? ONE_KEY : NO_KEYS) },
    check: checkSet,
    run(context, slot, args) {
      if (args.length > 2) return setWithOptions(context, slot, args);
      const key = args[0] as Uint8Array;
      // SET does not read the old value. It looks the key up because `put` must know whether the key exists, in order
      // to update the key count and to free the old value's pages.
      orAbort(context.exists(slot, key));
      // A handler's arguments may become invalid when it returns, so `put` copies the value. It skips the copy only for
      // a large value in a buffer that is known never to change (`canRetainWithoutCopy`).
      const payload = args[1] as Uint8Array;
      const row = newRow(RowKind.string, NO_TTL, context.version, payload);
      // A value that is too long for one row is written as pages, and `put` then gets their head row.
      context.put(slot, key, pagedIfLarge(context, slot, key, row));
      return OK;
    },
  },
  {
    name: "setnx",
    syntax: "SETNX key value",
    summary: "Stores a string, but only if the key does not exist.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 5,
    level: 1,
    arity: 3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["OW insert"],
    replies: ["integer"],
    events: emits("set"),
    cost: READS_NO_VALUE,
    ...CHECK_VALUE,
    run(context, slot, args) {
      const key = args[0] as Uint8Array;
      const row = orAbort(context.metadata(slot, key));
      if (row !== null) return ZERO;
      putString(context, slot, key, args[1] as Uint8Array, NO_TTL);
      return ONE;
    },
  },
  {
    name: "setex",
    syntax: "SETEX key seconds value",
    summary: "Stores a string with a TTL in seconds.",
    since: "2.0.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 6,
    level: 1,
    arity: 4,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["OW update"],
    replies: ["simple"],
    events: SET_WITH_TTL,
    cost: READS_NO_VALUE,
    ...setWithExpiry("setex", EX),
  },
  {
    name: "psetex",
    syntax: "PSETEX key milliseconds value",
    summary: "Stores a string with a TTL in milliseconds.",
    since: "2.6.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 7,
    level: 1,
    arity: 4,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["OW update"],
    replies: ["simple"],
    events: SET_WITH_TTL,
    cost: READS_NO_VALUE,
    ...setWithExpiry("psetex", PX),
  },
  {
    name: "getset",
    syntax: "GETSET key value",
    summary: "Stores a string and returns the previous one.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 8,
    level: 1,
    arity: 3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["bulk", "nil"],
    events: readsFirstKey(emits("set")),
    ...CHECK_VALUE,
    run(context, slot, args) {
      const key = args[0] as Uint8Array;
      const row = orAbort(context.get(slot, key));
      if (!isStringOrMissing(row)) return WRONG_TYPE;
      const oldValue = bulkOf(context, slot, key, row);
      putString(context, slot, key, args[1] as Uint8Array, NO_TTL);
      return oldValue;
    },
  },
  {
    name: "getdel",
    syntax: "GETDEL key",
    summary: "Deletes a key and returns the string that it held.",
    since: "6.2.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 9,
    level: 1,
    arity: 2,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access delete"],
    replies: ["bulk", "nil"],
    events: readsFirstKey(DELETES),
    run(context, slot, args) {
      const key = args[0] as Uint8Array;
      const row = orAbort(context.get(slot, key));
      if (row === null) return NIL;
      if (!isStringOrMissing(row)) return WRONG_TYPE;
      const oldValue = bulkOf(context, slot, key, row);
      context.delete(slot, key);
      return oldValue;
    },
  },
  {
    name: "getex",
    syntax: "GETEX key [EX seconds | PX milliseconds | EXAT unix-time-seconds | PXAT unix-time-milliseconds | PERSIST]",
    summary: "Returns the string stored at a key and optionally sets or removes its TTL.",
    since: "6.2.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 10,
    level: 1,
    arity: -2,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["bulk", "nil"],
    events: GETEX,
    check: (args) => (parseStringOptions("getex", args, 1) === undefined ? SYNTAX_ERROR : undefined),
    run: getAndSetExpiry,
  },
]);
