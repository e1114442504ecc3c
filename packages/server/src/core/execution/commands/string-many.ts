import type { Slot } from "../../base/index.ts";
import { READS_NO_VALUE, RETURNS_VIEW } from "./costs.ts";
import { defineCommands } from "./define.ts";
import { wrongArity } from "./errors.ts";
import { emits } from "./events/rules.ts";
import { valuesTooLong } from "./reply-errors.ts";
import { stringLength } from "./string-pages.ts";
import { bulkOf, checksWithLimit, isString, putString, valueTooLong } from "./string-row.ts";
import { ALL_SUCCEEDED, MULTI_SHARD } from "./tips.ts";
import {
  ALL_KEYS,
  type CommandContext,
  type CommandSpec,
  NIL,
  NOT_RESIDENT,
  OK,
  ONE,
  type Reply,
  ZERO,
} from "./types.ts";

function getAll(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): Reply | typeof NOT_RESIDENT {
  const items: Reply[] = [];
  let hasPages = true;
  let bytes = 0;
  let resident = true;
  for (let i = 0; i < keys.length; i += 1) {
    const key = keys[i] as Uint8Array;
    const row = context.get(slot, key);
    if (row === undefined) {
      resident = false;
      continue;
    }
    bytes += row === null || isString(row) ? stringLength(row) : row.payload.length;
    if (bytes > context.replyBytesMax) return hasPages ? valuesTooLong(context.replyBytesMax) : NOT_RESIDENT;
    const item = isString(row) ? bulkOf(context, slot, key, row) : NIL;
    if (item === NOT_RESIDENT) hasPages = false;
    else items.push(item);
  }
  return resident && hasPages ? { type: "array", items } : NOT_RESIDENT;
}

/**
 * Counts the keys that exist. Returns undefined if some are not in memory, in which case nothing may be written yet.
 */
function existing(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): number | undefined {
  let found = 0;
  let resident = true;
  for (let i = 0; i < args.length; i += 2) {
    const exists = context.exists(slot, args[i] as Uint8Array);
    if (exists === undefined) resident = false;
    else if (exists) found += 1;
  }
  return resident ? found : undefined;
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

/** Commands on several strings at once. */
export const stringManyCommands: readonly CommandSpec[] = defineCommands("string", [
  {
    name: "mget",
    syntax: "MGET key [key ...]",
    summary: "Returns the strings stored at several keys, with null for each key that is missing or has another type.",
    since: "1.0.0",
    complexity: "O(N) for N keys",
    opcode: 11,
    level: 1,
    arity: -2,
    flags: ["readonly", "fast"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["array"],
    cost: RETURNS_VIEW,
    tips: [MULTI_SHARD],
    run: getAll,
  },
  {
    name: "mset",
    syntax: "MSET key value [key value ...]",
    summary: "Stores several strings.",
    since: "1.0.1",
    complexity: "O(N) for N keys",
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
      if (existing(context, slot, args) === undefined) return NOT_RESIDENT;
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
      const found = existing(context, slot, args);
      if (found === undefined) return NOT_RESIDENT;
      if (found > 0) return ZERO;
      putAll(context, slot, args);
      return ONE;
    },
  },
]);
