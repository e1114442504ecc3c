import { EMPTY_BYTES, type Level, repeat, type Slot, type Steps } from "../../../../base/index.ts";
import { type Cursor, ElementBatch } from "../../../../storage/btree/index.ts";
import { isWord } from "../../machinery/arguments/keywords.ts";
import { emits, stores } from "../../machinery/events/rules.ts";
import { err } from "../../machinery/replies/errors.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps, stepElementsOf } from "../../machinery/runtime/steps.ts";
import { defineCommands, type ShardCommand } from "../../machinery/spec/define.ts";
import {
  type CommandContext,
  type CommandSpec,
  type Handler,
  ONE_KEY,
  type Reply,
  TWO_KEYS,
  ZERO,
} from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { chargeForResult, SORTED_SET_COPIES, withTemporaryMemoryInSteps } from "../collections/budget.ts";
import { largeZrange } from "../collections/large/reads.ts";
import { largeZremrange } from "../collections/large/remove-range.ts";
import { storeByScore } from "../collections/large/store.ts";
import { visitRange } from "../collections/large/trees.ts";
import { parseInteger } from "../collections/members.ts";
import { packer } from "../collections/packer.ts";
import { checkPackedSize } from "../collections/reply-size.ts";
import { type MemberBound, parseMemberBound, parseScoreBound, SCORE_KEY_BYTES, type ScoreBound } from "./score.ts";
import { SortedSet } from "./sorted-set.ts";
import { fastPath } from "./sorted-set-editor.ts";
import { type LexRange, needsScan, scanLexRange } from "./sorted-set-lex.ts";
import { boundaryKey, eachFrom, indexOfMember, indexOfScore } from "./sorted-set-ranks.ts";

type Args = readonly Uint8Array[];
type By = "rank" | "score" | "member";

const LIMIT_ALONE = err("syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX");
const SCORES_BY_MEMBER = err("syntax error, WITHSCORES not supported in combination with BYLEX");

type Bounds =
  | { readonly by: "rank"; readonly from: number; readonly to: number }
  | { readonly by: "score"; readonly from: ScoreBound; readonly to: ScoreBound }
  | { readonly by: "member"; readonly from: MemberBound; readonly to: MemberBound };

function boundsOf(by: By, first: Uint8Array, last: Uint8Array): Bounds {
  if (by === "rank") return { by, from: parseInteger(first), to: parseInteger(last) };
  if (by === "score") return { by, from: parseScoreBound(first), to: parseScoreBound(last) };
  return { by, from: parseMemberBound(first), to: parseMemberBound(last) };
}

interface Interval {
  /** The first rank. */
  readonly from: number;
  /** The rank after the last one. */
  readonly to: number;
}

/** Converts bounds to an interval of ranks. If `isReverse`, rank bounds count from the highest score. */
function intervalOf(tree: Cursor, bounds: Bounds, isReverse: boolean): Interval {
  const { count } = tree;
  if (bounds.by === "score")
    return { from: indexOfScore(tree, bounds.from, false), to: indexOfScore(tree, bounds.to, true) };
  if (bounds.by === "member")
    return { from: indexOfMember(tree, bounds.from, false), to: indexOfMember(tree, bounds.to, true) };
  const from = Math.max(0, bounds.from < 0 ? count + bounds.from : bounds.from);
  const to = Math.min(count, (bounds.to < 0 ? count + bounds.to : bounds.to) + 1);
  return isReverse ? { from: count - to, to: count - from } : { from, to };
}

interface Range {
  readonly bounds: Bounds;
  readonly isReverse: boolean;
  readonly offset: number;
  /** The maximum number of members. A negative number means no limit. */
  readonly limit: number;
  readonly withScores: boolean;
}

/** The options that a range command implies by its name, and those that it accepts. */
interface Form {
  readonly by?: By;
  readonly isReverse?: boolean;
  /** True for ZRANGE and ZRANGESTORE, which accept BYSCORE, BYLEX and REV. */
  readonly acceptsRangeOptions?: boolean;
  readonly withScores?: boolean;
}

/** Parses a range and its options. `args` starts with the first bound. */
function rangeOf(
  args: Args,
  { by: given, isReverse: reversed = false, acceptsRangeOptions = false, withScores: acceptsWithScores = true }: Form,
): Range {
  let by: By = given ?? "rank";
  let isReverse = reversed;
  let withScores = false;
  let offset = 0;
  let limit = -1;
  let isLimited = false;
  for (let at = 2; at < args.length; at += 1) {
    const option = arg(args, at);
    if (acceptsWithScores && isWord(option, "withscores")) withScores = true;
    else if (isWord(option, "limit") && at + 2 < args.length) {
      offset = parseInteger(arg(args, at + 1));
      limit = parseInteger(arg(args, at + 2));
      isLimited = true;
      at += 2;
    } else if (acceptsRangeOptions && !isReverse && isWord(option, "rev")) isReverse = true;
    else if (acceptsRangeOptions && by === "rank" && isWord(option, "byscore")) by = "score";
    else if (acceptsRangeOptions && by === "rank" && isWord(option, "bylex")) by = "member";
    else throwSyntaxError();
  }
  if (isLimited && by === "rank") throw new ReplyError(LIMIT_ALONE);
  if (withScores && by === "member") throw new ReplyError(SCORES_BY_MEMBER);
  // Reverse ranges by score or member give the upper bound first.
  const isSwapped = isReverse && by !== "rank";
  const bounds = boundsOf(by, arg(args, isSwapped ? 1 : 0), arg(args, isSwapped ? 0 : 1));
  return { bounds, isReverse, offset, limit, withScores };
}

/** Calls `visit` with the cursor at each member of a range, in the range's order. */
function eachInRange(tree: Cursor, range: Range, level: Level, visit: () => void): void {
  const { bounds, isReverse, offset, limit } = range;
  if (offset < 0) return;
  if (bounds.by === "score") return eachBetween(tree, range, bounds.from, bounds.to, visit);
  if (bounds.by === "member" && needsScan(tree, bounds, level)) return eachScanned(tree, range, bounds, visit);
  const { from, to } = intervalOf(tree, bounds, isReverse);
  const left = to - from - offset;
  const count = limit < 0 ? left : Math.min(limit, left);
  if (isReverse) eachFrom(tree, to - 1 - offset, count, -1, visit);
  else eachFrom(tree, from + offset, count, 1, visit);
}

/** Implements `eachInRange` for score bounds. It detects the end of the range while iterating, which saves a seek. */
function eachBetween(tree: Cursor, range: Range, low: ScoreBound, high: ScoreBound, visit: () => void): void {
  const { isReverse, offset, limit } = range;
  const first = boundaryKey(low, false);
  const end = boundaryKey(high, true);
  tree.seek(isReverse ? end : first, EMPTY_BYTES);
  let exists = isReverse ? tree.previous() : tree.moveToElement();
  if (exists && offset > 0) exists = isReverse ? skipBackwards(tree, offset) : tree.skip(offset);
  for (let left = limit; exists && left !== 0; left -= 1) {
    if (isReverse ? tree.compareKey(first) < 0 : tree.compareKey(end) >= 0) return;
    visit();
    exists = left !== 1 && (isReverse ? tree.previous() : tree.next());
  }
}

/** Implements `eachInRange` for a lexicographical range whose members are not adjacent. */
function eachScanned(tree: Cursor, { isReverse, offset, limit }: Range, bounds: LexRange, visit: () => void): void {
  if (limit === 0) return;
  let seen = 0;
  scanLexRange(tree, bounds, isReverse, () => {
    seen += 1;
    if (seen > offset) visit();
    return limit < 0 || seen - offset < limit;
  });
}

function skipBackwards(tree: Cursor, members: number): boolean {
  const index = tree.rank() - members;
  return index >= 0 && tree.seekAt(index);
}

const rangeHandler =
  (form: Form): Handler =>
  (context, slot, args) => {
    const range = rangeOf(args.slice(1), form);
    const { withScores } = range;
    let count = 0;
    packer.begin(context);
    if (fastPath.find(context, slot, arg(args, 0))) {
      if (range.bounds.by === "rank") {
        const { from, to } = intervalOf(fastPath.tree, range.bounds, range.isReverse);
        checkPackedSize(context, (to - from) * (withScores ? 2 : 1));
      }
      eachInRange(fastPath.tree, range, context.level, () => {
        fastPath.pack(withScores);
        count += 1;
      });
    }
    return withScores ? packer.entries("pairs", count * 2) : packer.items("array", count);
  };

const GENERIC: Form = { acceptsRangeOptions: true };

/** Works like `eachInRange` and reads the same pages, but yields unless it must scan for a lexicographical range. */
function* eachInRangeInSteps(context: CommandContext, tree: Cursor, range: Range, visit: () => void): Steps {
  const { bounds, isReverse, offset, limit } = range;
  const stepElements = stepElementsOf(context);
  if (offset < 0) return;
  if (bounds.by === "score") {
    let count = 0;
    const visitAndCount = (): void => {
      count += 1;
      visit();
    };
    eachBetween(tree, { ...range, limit: limit === 0 ? 0 : 1 }, bounds.from, bounds.to, visitAndCount);
    const end = isReverse ? boundaryKey(bounds.from, false) : boundaryKey(bounds.to, true);
    return yield* repeat(stepElements, () => {
      if (count === 0 || count === limit) return false;
      const isInRange = isReverse
        ? tree.previous() && tree.compareKey(end) >= 0
        : tree.next() && tree.compareKey(end) < 0;
      if (isInRange) visitAndCount();
      return isInRange;
    });
  }
  if (bounds.by === "member" && needsScan(tree, bounds, context.level)) return eachScanned(tree, range, bounds, visit);
  const { from, to } = intervalOf(tree, bounds, isReverse);
  const count = Math.min(limit < 0 ? Number.POSITIVE_INFINITY : limit, to - from - offset);
  const ranks = { from: isReverse ? to - 1 - offset : from + offset, count, step: isReverse ? -1 : 1 } as const;
  yield* visitRange(tree, ranks, stepElements, visit);
}

function* storeRange(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const range = rangeOf(args.slice(2), { ...GENERIC, withScores: false });
  const set = SortedSet.find(context, slot, arg(args, 1));
  const found = new ElementBatch(SCORE_KEY_BYTES);
  const add = ({ key, name }: Cursor): void => {
    found.add(key, name);
    chargeForResult(context, SORTED_SET_COPIES * (key.length + name.length));
  };
  if (set !== undefined)
    yield* withTemporaryMemoryInSteps(
      context,
      eachInRangeInSteps(context, set.tree, range, () => add(set.tree)),
    );
  return yield* storeByScore(context, slot, arg(args, 0), found);
}

function countIn(tree: Cursor, bounds: Bounds, level: Level): number {
  if (bounds.by === "member" && needsScan(tree, bounds, level)) {
    let count = 0;
    scanLexRange(tree, bounds, false, () => {
      count += 1;
      return true;
    });
    return count;
  }
  const { from, to } = intervalOf(tree, bounds, false);
  return Math.max(0, to - from);
}

const countHandler =
  (by: By): Handler =>
  (context, slot, args) => {
    const bounds = boundsOf(by, arg(args, 1), arg(args, 2));
    return fastPath.find(context, slot, arg(args, 0)) ? integer(countIn(fastPath.tree, bounds, context.level)) : ZERO;
  };

/** Removes the members within the bounds, and returns their number. */
function removeIn(set: SortedSet, bounds: Bounds, level: Level): number {
  const { tree } = set;
  if (bounds.by === "member" && needsScan(tree, bounds, level)) {
    const found = new ElementBatch(SCORE_KEY_BYTES);
    scanLexRange(tree, bounds, false, () => {
      found.add(tree.key, tree.name);
      return true;
    });
    set.removeAll(found);
    return found.count;
  }
  const { from, to } = intervalOf(tree, bounds, false);
  return set.removeRange(from, to);
}

const removeHandler =
  (by: By): Handler =>
  (context, slot, args) => {
    const bounds = boundsOf(by, arg(args, 1), arg(args, 2));
    const set = SortedSet.find(context, slot, arg(args, 0));
    if (set === undefined) return ZERO;
    const count = removeIn(set, bounds, context.level);
    if (count > 0) set.collection.save();
    return integer(count);
  };

const readRange = (form: Form): Pick<ShardCommand, "check" | "run" | "inSteps"> => ({
  inSteps: largeZrange((args) => rangeOf(args.slice(1), form), intervalOf),
  check: toCheck((args) => rangeOf(args.slice(1), form)),
  run: rangeHandler(form),
});

const parseBounds =
  (by: By) =>
  (args: readonly Uint8Array[]): unknown =>
    boundsOf(by, arg(args, 1), arg(args, 2));

export const rangeCommands: readonly CommandSpec[] = defineCommands("sorted-set", [
  {
    name: "zrange",
    syntax: "ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]",
    summary: "Returns the members in a range of ranks, a range of scores (BYSCORE) or a lexicographical range (BYLEX).",
    since: "1.2.0",
    complexity: "O(log N + M) to return M of N members",
    duration: "long",
    opcode: 355,
    level: 2,
    arity: -4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...readRange(GENERIC),
  },
  {
    name: "zrevrange",
    syntax: "ZREVRANGE key start stop [WITHSCORES]",
    summary: "Returns the members in a range of ranks, counted from the highest score.",
    since: "1.2.0",
    complexity: "O(log N + M) to return M of N members",
    duration: "long",
    opcode: 356,
    level: 2,
    arity: -4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...readRange({ isReverse: true }),
  },
  {
    name: "zrangebyscore",
    syntax: "ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]",
    summary: "Returns the members whose scores are in a range, lowest score first.",
    since: "1.0.5",
    complexity: "O(log N + M) to return M of N members",
    duration: "long",
    opcode: 357,
    level: 2,
    arity: -4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...readRange({ by: "score" }),
  },
  {
    name: "zrevrangebyscore",
    syntax: "ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]",
    summary: "Returns the members whose scores are in a range, highest score first.",
    since: "2.2.0",
    complexity: "O(log N + M) to return M of N members",
    duration: "long",
    opcode: 358,
    level: 2,
    arity: -4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...readRange({ by: "score", isReverse: true }),
  },
  {
    name: "zrangebylex",
    syntax: "ZRANGEBYLEX key min max [LIMIT offset count]",
    summary: "Returns the members in a lexicographical range. Takes O(N) unless all scores in the set are equal.",
    since: "2.8.9",
    complexity: "O(log N + M) to return M of N members",
    duration: "long",
    opcode: 359,
    level: 2,
    arity: -4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...readRange({ by: "member", withScores: false }),
  },
  {
    name: "zrevrangebylex",
    syntax: "ZREVRANGEBYLEX key max min [LIMIT offset count]",
    summary:
      "Returns the members in a lexicographical range, in descending order. Takes O(N) unless all scores in the " +
      "set are equal.",
    since: "2.8.9",
    complexity: "O(log N + M) to return M of N members",
    duration: "long",
    opcode: 360,
    level: 2,
    arity: -4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...readRange({ by: "member", isReverse: true, withScores: false }),
  },
  {
    name: "zrangestore",
    syntax: "ZRANGESTORE destination source min max [BYSCORE | BYLEX] [REV] [LIMIT offset count]",
    summary: "Stores the result of ZRANGE and returns its size.",
    since: "6.2.0",
    complexity: "O(log N + M) to return M of N members",
    duration: "long",
    opcode: 361,
    level: 2,
    arity: -5,
    flags: ["write", "denyoom"],
    keys: TWO_KEYS,
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("zrangestore"),
    check: toCheck((args) => rangeOf(args.slice(2), { ...GENERIC, withScores: false })),
    ...alwaysInSteps(storeRange),
  },
  {
    name: "zcount",
    syntax: "ZCOUNT key min max",
    summary: "Counts the members whose scores are in a range.",
    since: "2.0.0",
    complexity: "O(log N) for a set of N members",
    duration: "short",
    opcode: 362,
    level: 2,
    arity: 4,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["integer"],
    check: toCheck(parseBounds("score")),
    run: countHandler("score"),
  },
  {
    name: "zlexcount",
    syntax: "ZLEXCOUNT key min max",
    summary: "Counts the members in a lexicographical range. Takes O(N) unless all scores in the set are equal.",
    since: "2.8.9",
    complexity: "O(log N) for a set of N members",
    duration: "short",
    opcode: 363,
    level: 2,
    arity: 4,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["integer"],
    check: toCheck(parseBounds("member")),
    run: countHandler("member"),
  },
  {
    name: "zremrangebyrank",
    syntax: "ZREMRANGEBYRANK key start stop",
    summary: "Removes the members in a range of ranks.",
    since: "2.0.0",
    complexity: "O(M log N) to remove M of N members",
    duration: "long",
    opcode: 364,
    level: 2,
    arity: 4,
    flags: ["write"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: emits("zremrangebyrank"),
    check: toCheck(parseBounds("rank")),
    run: removeHandler("rank"),
    inSteps: largeZremrange((args) => boundsOf("rank", arg(args, 1), arg(args, 2)), intervalOf),
  },
  {
    name: "zremrangebyscore",
    syntax: "ZREMRANGEBYSCORE key min max",
    summary: "Removes the members whose scores are in a range.",
    since: "1.2.0",
    complexity: "O(M log N) to remove M of N members",
    duration: "long",
    opcode: 365,
    level: 2,
    arity: 4,
    flags: ["write"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: emits("zremrangebyscore"),
    check: toCheck(parseBounds("score")),
    run: removeHandler("score"),
    inSteps: largeZremrange((args) => boundsOf("score", arg(args, 1), arg(args, 2)), intervalOf),
  },
  {
    name: "zremrangebylex",
    syntax: "ZREMRANGEBYLEX key min max",
    summary: "Removes the members in a lexicographical range. Takes O(N) unless all scores in the set are equal.",
    since: "2.8.9",
    complexity: "O(M log N) to remove M of N members",
    duration: "long",
    opcode: 366,
    level: 2,
    arity: 4,
    flags: ["write"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: emits("zremrangebylex"),
    check: toCheck(parseBounds("member")),
    run: removeHandler("member"),
  },
]);
