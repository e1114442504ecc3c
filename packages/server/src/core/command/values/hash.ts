import { latin1Bytes, type Slot } from "../../base/index.ts";
import { addDecimals, decimalText, parseDecimal, ZERO as ZERO_DECIMAL } from "../decimal.ts";
import { err, NOT_AN_INTEGER, wrongArity } from "../errors.ts";
import { exact, isInt64, parseInt64, parseShortInteger } from "../integer-text.ts";
import { bulk, integer } from "../replies.ts";
import { CHANGES, UNORDERED } from "../tips.ts";
import { type CommandContext, type CommandSpec, OK, ONE, type Reply, ZERO } from "../types.ts";
import { hashEndCommands } from "./hash-ends.ts";
import { randomFields, randomOptions } from "./hash-random.ts";
import { changing, countFields, getAll, getField, getFields, hasField, lengthOfField } from "./hash-reading.ts";
import { Hash } from "./hash-value.ts";
import { scanMembers, scanOptions } from "./members.ts";
import { eachMember, Refusal } from "./value.ts";
import { arg, type ValueCommand, valueCommands } from "./value-command.ts";

const NOT_A_FLOAT = err("value is not a valid float");
const HASH_NOT_A_FLOAT = err("hash value is not a float");
const HASH_NOT_AN_INTEGER = err("hash value is not an integer");
const WOULD_OVERFLOW = err("increment or decrement would overflow");
const NOT_FINITE = err("increment would produce NaN or Infinity");
const INFINITE = err("value is NaN or Infinity");

type Args = readonly Uint8Array[];

function setFields(context: CommandContext, slot: Slot, args: Args): number {
  if (args.length === 3 && changing.begin(context, slot, arg(args, 0))) {
    const isNew = changing.set(arg(args, 1), arg(args, 2));
    if (isNew !== undefined) return isNew ? 1 : 0;
  }
  const hash = Hash.of(context, slot, arg(args, 0));
  let added = 0;
  const fields = args.filter((_, at) => at % 2 === 1);
  eachMember(hash, fields, (field, at) => {
    if (hash.set(field, arg(args, 2 + at * 2), 0)) added += 1;
  });
  hash.save();
  return added;
}

const pairsOf =
  (name: string) =>
  (args: Args): void => {
    if (args.length % 2 === 0) throw new Refusal(wrongArity(name));
  };

function removeFields(context: CommandContext, slot: Slot, args: Args): Reply {
  if (args.length === 2 && changing.begin(context, slot, arg(args, 0))) {
    const wasThere = changing.remove(arg(args, 1));
    if (wasThere !== undefined) return wasThere ? ONE : ZERO;
  }
  const hash = Hash.find(context, slot, arg(args, 0));
  if (hash === undefined) return ZERO;
  let removed = 0;
  eachMember(hash, args.slice(1), (field) => {
    if (!hash.has(field)) return;
    hash.remove(field);
    removed += 1;
  });
  if (removed > 0) hash.save();
  return integer(removed);
}

function incrementBy(context: CommandContext, slot: Slot, args: Args): Reply {
  if (changing.begin(context, slot, arg(args, 0))) {
    const short = changing.add(arg(args, 1), parseShortInteger(arg(args, 2)));
    if (short !== undefined) return integer(short);
  }
  const hash = Hash.of(context, slot, arg(args, 0));
  const isThere = hash.has(arg(args, 1));
  const before = isThere ? parseInt64(hash.shown) : 0n;
  if (before === undefined) throw new Refusal(HASH_NOT_AN_INTEGER);
  const sum = before + integerOf(arg(args, 2));
  if (!isInt64(sum)) throw new Refusal(WOULD_OVERFLOW);
  hash.set(arg(args, 1), latin1Bytes(String(sum)), isThere ? hash.endsAtMs : 0);
  hash.save();
  return { type: "integer", value: exact(sum) };
}

function integerOf(text: Uint8Array): bigint {
  const value = parseInt64(text);
  if (value === undefined) throw new Refusal(NOT_AN_INTEGER);
  return value;
}

function decimalOf(text: Uint8Array): ReturnType<typeof parseDecimal> & object {
  const value = parseDecimal(text);
  if (value === undefined) throw new Refusal(NOT_A_FLOAT);
  if (value === "infinite") throw new Refusal(INFINITE);
  return value;
}

function incrementByFloat(context: CommandContext, slot: Slot, args: Args): Reply {
  const hash = Hash.of(context, slot, arg(args, 0));
  const isThere = hash.has(arg(args, 1));
  const before = isThere ? parseDecimal(hash.shown) : ZERO_DECIMAL;
  if (before === undefined) throw new Refusal(HASH_NOT_A_FLOAT);
  const by = decimalOf(arg(args, 2));
  const sum = before === "infinite" ? undefined : decimalText(addDecimals(before, by));
  if (sum === undefined) throw new Refusal(NOT_FINITE);
  const bytes = latin1Bytes(sum);
  hash.set(arg(args, 1), bytes, isThere ? hash.endsAtMs : 0);
  hash.save();
  return bulk(bytes);
}

const OF_FIELDS = "O(N) with N fields that are named";
const OF_HASH = "O(N) with N fields of the hash";
const LOG = "O(log N) with N fields of the hash";
const ACCESS = ["RO access"];
const UPDATE = ["RW update"];

const commands: readonly ValueCommand[] = [
  {
    name: "hset",
    opcode: 300,
    arity: -4,
    flags: "write denyoom fast",
    since: "2.0.0",
    summary: "Gives fields of a hash values, and answers how many of them are new.",
    replies: "integer",
    complexity: OF_FIELDS,
    uses: UPDATE,
    parse: pairsOf("hset"),
    run: (context, slot, args) => integer(setFields(context, slot, args)),
  },
  {
    name: "hmset",
    opcode: 301,
    arity: -4,
    flags: "write denyoom fast",
    since: "2.0.0",
    summary: "As HSET, which is newer, and answers OK.",
    replies: "simple",
    complexity: OF_FIELDS,
    uses: UPDATE,
    parse: pairsOf("hmset"),
    run(context, slot, args) {
      setFields(context, slot, args);
      return OK;
    },
  },
  {
    name: "hsetnx",
    opcode: 302,
    arity: 4,
    flags: "write denyoom fast",
    since: "2.0.0",
    summary: "Gives a field a value if there is no such field.",
    replies: "integer",
    complexity: LOG,
    uses: ["RW insert"],
    run(context, slot, args) {
      const hash = Hash.of(context, slot, arg(args, 0));
      if (hash.has(arg(args, 1))) return ZERO;
      hash.set(arg(args, 1), arg(args, 2), 0);
      hash.save();
      return ONE;
    },
  },
  {
    name: "hget",
    opcode: 303,
    arity: 3,
    flags: "readonly fast",
    since: "2.0.0",
    summary: "The value of a field, or null if there is none.",
    replies: "bulk nil",
    complexity: LOG,
    uses: ACCESS,
    run: getField,
  },
  {
    name: "hmget",
    opcode: 304,
    arity: -3,
    flags: "readonly fast",
    since: "2.0.0",
    summary: "The values of fields, null for those that are not there.",
    replies: "array",
    complexity: OF_FIELDS,
    uses: ACCESS,
    isReplyOwn: true,
    run: getFields,
  },
  {
    name: "hgetall",
    opcode: 305,
    arity: 2,
    flags: "readonly",
    since: "2.0.0",
    summary: "All fields with their values.",
    replies: "map",
    complexity: OF_HASH,
    uses: ACCESS,
    tips: [UNORDERED],
    isReplyOwn: true,
    run: (context, slot, args) => getAll(context, slot, args, "both"),
  },
  {
    name: "hkeys",
    opcode: 306,
    arity: 2,
    flags: "readonly",
    since: "2.0.0",
    summary: "All fields.",
    replies: "array",
    complexity: OF_HASH,
    uses: ACCESS,
    tips: [UNORDERED],
    isReplyOwn: true,
    run: (context, slot, args) => getAll(context, slot, args, "fields"),
  },
  {
    name: "hvals",
    opcode: 307,
    arity: 2,
    flags: "readonly",
    since: "2.0.0",
    summary: "The values of all fields.",
    replies: "array",
    complexity: OF_HASH,
    uses: ACCESS,
    tips: [UNORDERED],
    isReplyOwn: true,
    run: (context, slot, args) => getAll(context, slot, args, "values"),
  },
  {
    name: "hlen",
    opcode: 308,
    arity: 2,
    flags: "readonly fast",
    since: "2.0.0",
    summary: "How many fields there are. Some may have ended, and are not removed yet.",
    replies: "integer",
    complexity: "O(1)",
    uses: ["RO"],
    run: countFields,
  },
  {
    name: "hexists",
    opcode: 309,
    arity: 3,
    flags: "readonly fast",
    since: "2.0.0",
    summary: "Whether there is a field.",
    replies: "integer",
    complexity: LOG,
    uses: ["RO"],
    run: (context, slot, args) => (hasField(context, slot, args) ? ONE : ZERO),
  },
  {
    name: "hstrlen",
    opcode: 310,
    arity: 3,
    flags: "readonly fast",
    since: "3.2.0",
    summary: "How many bytes the value of a field has.",
    replies: "integer",
    complexity: LOG,
    uses: ["RO"],
    run: lengthOfField,
  },
  {
    name: "hdel",
    opcode: 311,
    arity: -3,
    flags: "write fast",
    since: "2.0.0",
    summary: "Removes fields, and the key with the last one; answers how many there were.",
    replies: "integer",
    complexity: OF_FIELDS,
    uses: ["RW delete"],
    run: removeFields,
  },
  {
    name: "hincrby",
    opcode: 312,
    arity: 4,
    flags: "write denyoom fast",
    since: "2.0.0",
    summary: "Adds to a field that is a 64-bit integer, and answers the sum.",
    replies: "integer",
    complexity: LOG,
    uses: ["RW access update"],
    parse: (args) => integerOf(arg(args, 2)),
    run: incrementBy,
  },
  {
    name: "hincrbyfloat",
    opcode: 313,
    arity: 4,
    flags: "write denyoom fast",
    since: "2.6.0",
    summary: "Adds to a field that is a decimal fraction, exactly, and answers the sum.",
    replies: "bulk",
    complexity: LOG,
    uses: ["RW access update"],
    parse: (args) => decimalOf(arg(args, 2)),
    run: incrementByFloat,
  },
  {
    name: "hrandfield",
    opcode: 314,
    arity: -2,
    flags: "readonly",
    since: "6.2.0",
    summary: "A random field, or several: different ones, or with a negative count perhaps the same again. WITHVALUES.",
    replies: "bulk nil array pairs",
    complexity: "O(N) with N fields in the answer",
    uses: ACCESS,
    tips: [CHANGES],
    parse: randomOptions,
    run: randomFields,
  },
  {
    name: "hscan",
    opcode: 315,
    arity: -3,
    flags: "readonly",
    since: "2.8.0",
    summary: "Some fields with their values, and a cursor for those behind them: MATCH a pattern, COUNT about so many.",
    replies: "array",
    complexity: "O(N) with N fields in the answer",
    uses: ACCESS,
    tips: [CHANGES],
    parse: scanOptions,
    run(context, slot, args) {
      const hash = Hash.find(context, slot, arg(args, 0));
      return scanMembers(hash, args, hash?.tree, (tree, items) => {
        if (hash?.isLive !== true) return;
        items.bulk(tree.tail);
        items.bulk(hash.shown);
      });
    },
  },
];

/** Family "hash". */
export const hashCommands: readonly CommandSpec[] = [...valueCommands("hash", commands), ...hashEndCommands];
