/**
 * The commands on hashes, except those on the TTLs of fields. A hash is stored as a B+tree (`storage/btree/`), and a
 * handler accesses it in one of two ways:
 * - `fastPath` reads fields, and changes one field in place. It allocates almost nothing.
 * - `Hash`, the slow path, can make any change. It buffers its changes until `save`.
 *
 * HSET, HDEL and HINCRBY are written once for both, and `edit` chooses between them.
 *
 * Both paths throw if a row or page is not in memory, if the command exceeds a limit, or if its reply is an error such
 * as WRONGTYPE. `runHandler` turns the exception into `ABORTED` or into the error reply.
 */

import { latin1Bytes, runToEnd, type Slot, type Steps } from "../../../../base/index.ts";
import { addDecimals, decimalText, parseDecimal, ZERO as ZERO_DECIMAL } from "../../machinery/arguments/decimal.ts";
import { NO_TTL } from "../../machinery/arguments/expire-time.ts";
import { setsFields } from "../../machinery/events/collection-rules.ts";
import { emits } from "../../machinery/events/rules.ts";
import { err, wrongArity } from "../../machinery/replies/errors.ts";
import { bulk, integer } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { NONDETERMINISTIC_OUTPUT, UNORDERED } from "../../machinery/spec/tips.ts";
import {
  type CommandContext,
  type CommandSpec,
  type Handler,
  OK,
  ONE,
  ONE_KEY,
  type Reply,
  ZERO,
} from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { changeMembers, forEachMember } from "../collections/for-each-with-prefetch.ts";
import { defineEdit } from "../collections/in-place-editor.ts";
import { largeHashRead } from "../collections/large/reads.ts";
import { largeHdel, largeHmset, largeHset } from "../collections/large/writes.ts";
import { scanAtOnce, scanChecks, scanMembers, scanOptions } from "../collections/members.ts";
import { type ReplyItems } from "../collections/reply-items.ts";
import {
  countFields,
  type FastHash,
  fastPath,
  getAll,
  getField,
  getFields,
  hasField,
  lengthOfField,
} from "./hash-fast-path.ts";
import { randomFields, randomOptions } from "./hash-random.ts";
import { Hash, integerOf } from "./hash-slow-path.ts";

const NOT_A_FLOAT = err("value is not a valid float");
const HASH_NOT_A_FLOAT = err("hash value is not a float");
const NOT_FINITE = err("increment would produce NaN or Infinity");
const INFINITE = err("value is NaN or Infinity");

type Args = readonly Uint8Array[];
type AnyHash = Hash | FastHash;

const edit = defineEdit(fastPath, (context, slot, key, row) => new Hash(context, slot, key, row));

const setField = (hash: AnyHash, args: Args, at: number): boolean => hash.set(arg(args, at), arg(args, at + 1), NO_TTL);

function setAll(hash: AnyHash, args: Args): Reply {
  const added = changeMembers(hash, args, 1, 2, setField);
  hash.save();
  return integer(added);
}

/** Implements HSET and HMSET, and returns the number of new fields. */
const setFields: Handler = (context, slot, args) => edit(context, slot, args, args.length === 3, setAll, undefined);

/** Returns the check that each field after the key has a value. */
const checkFieldValuePairs =
  (name: string) =>
  (args: Args): Reply | undefined =>
    args.length % 2 === 0 ? wrongArity(name) : undefined;

function removeField(hash: AnyHash, args: Args, at: number): boolean {
  if (!hash.hasField(arg(args, at))) return false;
  hash.remove(arg(args, at));
  return true;
}

function increment(hash: AnyHash, args: Args): Reply {
  const sum = hash.increment(arg(args, 1), arg(args, 2));
  hash.save();
  return typeof sum === "number" ? integer(sum) : { type: "integer", value: sum };
}

function decimalOf(text: Uint8Array): ReturnType<typeof parseDecimal> & object {
  const value = parseDecimal(text);
  if (value === undefined) throw new ReplyError(NOT_A_FLOAT);
  if (value === "infinite") throw new ReplyError(INFINITE);
  return value;
}

function incrementByFloat(context: CommandContext, slot: Slot, args: Args): Reply {
  const hash = Hash.open(context, slot, arg(args, 0));
  const exists = hash.hasField(arg(args, 1));
  const before = exists ? parseDecimal(hash.fieldValue) : ZERO_DECIMAL;
  if (before === undefined) throw new ReplyError(HASH_NOT_A_FLOAT);
  const by = decimalOf(arg(args, 2));
  const sum = before === "infinite" ? undefined : decimalText(addDecimals(before, by));
  if (sum === undefined) throw new ReplyError(NOT_FINITE);
  const bytes = latin1Bytes(sum);
  hash.set(arg(args, 1), bytes, exists ? hash.expiresAtMs : NO_TTL);
  hash.save();
  return bulk(bytes);
}

function* scan(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const options = scanOptions(args, "novalues");
  const hash = Hash.find(context, slot, arg(args, 0));
  const add = (items: ReplyItems): void => {
    if (hash?.isLive !== true) return;
    items.bulk(hash.tree.name);
    if (!options.isNamesOnly) items.bulk(hash.fieldValue);
  };
  if (hash?.isOrdered !== true || options.cursor !== 0) {
    const steps = scanMembers(hash, options, hash?.tree, (_, items) => add(items));
    // The time moves on during a pause, so the expiry of fields must be checked in one piece.
    return hash?.buffered.nextExpiryMs === 0 ? yield* steps : runToEnd(steps);
  }
  return scanAtOnce(context, options, (isMatch, items) =>
    hash.eachField(() => {
      if (isMatch(hash.tree.name)) add(items);
    }),
  );
}

export const hashCommands: readonly CommandSpec[] = defineCommands("hash", [
  {
    name: "hset",
    syntax: "HSET key field value [field value ...]",
    summary: "Sets fields and returns how many of them are new.",
    since: "2.0.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 300,
    level: 2,
    arity: -4,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["integer"],
    events: setsFields("hset"),
    check: checkFieldValuePairs("hset"),
    run: setFields,
    inSteps: largeHset,
  },
  {
    name: "hmset",
    syntax: "HMSET key field value [field value ...]",
    summary: "Sets fields like HSET, but returns OK.",
    since: "2.0.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 301,
    level: 2,
    arity: -4,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["simple"],
    events: setsFields("hset"),
    check: checkFieldValuePairs("hmset"),
    run(context, slot, args) {
      setFields(context, slot, args);
      return OK;
    },
    inSteps: largeHmset,
  },
  {
    name: "hsetnx",
    syntax: "HSETNX key field value",
    summary: "Sets a field, but only if it does not exist.",
    since: "2.0.0",
    complexity: "O(log N) for a hash of N fields",
    duration: "short",
    opcode: 302,
    level: 2,
    arity: 4,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: setsFields("hset"),
    run(context, slot, args) {
      const hash = Hash.open(context, slot, arg(args, 0));
      if (hash.hasField(arg(args, 1))) return ZERO;
      hash.set(arg(args, 1), arg(args, 2), NO_TTL);
      hash.save();
      return ONE;
    },
  },
  {
    name: "hget",
    syntax: "HGET key field",
    summary: "Returns the value of a field, or null if the field does not exist.",
    since: "2.0.0",
    complexity: "O(log N) for a hash of N fields",
    duration: "lookup",
    opcode: 303,
    level: 2,
    arity: 3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk", "nil"],
    run: getField,
  },
  {
    name: "hmget",
    syntax: "HMGET key field [field ...]",
    summary: "Returns the values of several fields, with null for each missing field.",
    since: "2.0.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "lookup",
    opcode: 304,
    level: 2,
    arity: -3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    run: getFields,
  },
  {
    name: "hgetall",
    syntax: "HGETALL key",
    summary: "Returns all fields and their values.",
    since: "2.0.0",
    complexity: "O(N) for a hash of N fields",
    duration: "long",
    opcode: 305,
    level: 2,
    arity: 2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["map"],
    tips: [UNORDERED],
    run: (context, slot, args) => getAll(context, slot, args, "both"),
    inSteps: largeHashRead("both"),
  },
  {
    name: "hkeys",
    syntax: "HKEYS key",
    summary: "Returns the names of all fields.",
    since: "2.0.0",
    complexity: "O(N) for a hash of N fields",
    duration: "long",
    opcode: 306,
    level: 2,
    arity: 2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [UNORDERED],
    run: (context, slot, args) => getAll(context, slot, args, "fields"),
    inSteps: largeHashRead("fields"),
  },
  {
    name: "hvals",
    syntax: "HVALS key",
    summary: "Returns the values of all fields.",
    since: "2.0.0",
    complexity: "O(N) for a hash of N fields",
    duration: "long",
    opcode: 307,
    level: 2,
    arity: 2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [UNORDERED],
    run: (context, slot, args) => getAll(context, slot, args, "values"),
    inSteps: largeHashRead("values"),
  },
  {
    name: "hlen",
    syntax: "HLEN key",
    summary: "Returns the number of fields, including expired fields that have not been deleted yet.",
    since: "2.0.0",
    complexity: "O(1)",
    duration: "lookup",
    opcode: 308,
    level: 2,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO"],
    replies: ["integer"],
    run: countFields,
  },
  {
    name: "hexists",
    syntax: "HEXISTS key field",
    summary: "Returns 1 if a field exists, and 0 otherwise.",
    since: "2.0.0",
    complexity: "O(log N) for a hash of N fields",
    duration: "lookup",
    opcode: 309,
    level: 2,
    arity: 3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO"],
    replies: ["integer"],
    run: (context, slot, args) => (hasField(context, slot, args) ? ONE : ZERO),
  },
  {
    name: "hstrlen",
    syntax: "HSTRLEN key field",
    summary: "Returns the length of a field's value in bytes.",
    since: "3.2.0",
    complexity: "O(log N) for a hash of N fields",
    duration: "short",
    opcode: 310,
    level: 2,
    arity: 3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO"],
    replies: ["integer"],
    run: lengthOfField,
  },
  {
    name: "hdel",
    syntax: "HDEL key field [field ...]",
    summary: "Deletes fields and returns how many existed. Deleting the last field deletes the key.",
    since: "2.0.0",
    complexity: "O(M log N) for M given fields in a hash of N",
    duration: "short",
    opcode: 311,
    level: 2,
    arity: -3,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: emits("hdel"),
    run: forEachMember(edit, removeField, ZERO),
    inSteps: largeHdel,
  },
  {
    name: "hincrby",
    syntax: "HINCRBY key field increment",
    summary: "Adds to the 64-bit integer in a field and returns the result.",
    since: "2.0.0",
    complexity: "O(log N) for a hash of N fields",
    duration: "short",
    opcode: 312,
    level: 2,
    arity: 4,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["integer"],
    events: setsFields("hincrby"),
    check: toCheck((args) => integerOf(arg(args, 2))),
    run: (context, slot, args) => edit(context, slot, args, true, increment, undefined),
  },
  {
    name: "hincrbyfloat",
    syntax: "HINCRBYFLOAT key field increment",
    summary: "Adds to the decimal number in a field with exact arithmetic and returns the result.",
    since: "2.6.0",
    complexity: "O(log N) for a hash of N fields",
    duration: "short",
    opcode: 313,
    level: 2,
    arity: 4,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["bulk"],
    events: setsFields("hincrbyfloat"),
    check: toCheck((args) => decimalOf(arg(args, 2))),
    run: incrementByFloat,
  },
  {
    name: "hrandfield",
    syntax: "HRANDFIELD key [count [WITHVALUES]]",
    summary: "Returns random fields. With a negative count, the same field may be returned more than once.",
    since: "6.2.0",
    complexity: "O(N) for N returned fields",
    duration: "long",
    opcode: 314,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk", "nil", "array", "pairs"],
    tips: [NONDETERMINISTIC_OUTPUT],
    check: toCheck(randomOptions),
    ...alwaysInSteps(randomFields),
  },
  {
    name: "hscan",
    syntax: "HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES]",
    summary: "Returns some of the fields with their values, and the cursor for the next call.",
    since: "2.8.0",
    complexity: "O(N) for N returned fields",
    duration: "long",
    opcode: 315,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [NONDETERMINISTIC_OUTPUT],
    ...scanChecks("novalues"),
    ...alwaysInSteps(scan),
  },
]);
