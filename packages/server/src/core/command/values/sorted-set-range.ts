import { EMPTY_BYTES, type Level, type Slot } from "../../base/index.ts";
import { MemberList, type Places } from "../../tree/index.ts";
import { err } from "../errors.ts";
import { integer } from "../replies.ts";
import { type CommandContext, type Reply, ZERO } from "../types.ts";
import { isWord } from "../words.ts";
import { parseInteger } from "./members.ts";
import { packer } from "./packer.ts";
import { type MemberBound, parseMemberBound, parseScoreBound, SCORE_KEY_BYTES, type ScoreBound } from "./score.ts";
import { sorted } from "./sorted-changing.ts";
import { type LexRange, needsScan, scanLexRange } from "./sorted-lex.ts";
import { eachFrom, indexOfMember, indexOfScore, keyBehind } from "./sorted-places.ts";
import { SortedSet } from "./sorted-set.ts";
import { storeSet } from "./sorted-set-store.ts";
import { Refusal } from "./value.ts";
import { arg, command, refuseSyntax, type ValueCommand } from "./value-command.ts";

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
  /** The first index. */
  readonly from: number;
  /** The one behind the last. */
  readonly to: number;
}

/** Where the members of a range are. `isReverse`: ranks count from the highest score. */
function intervalOf(tree: Places, bounds: Bounds, isReverse: boolean): Interval {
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
  /** Negative: all. */
  readonly limit: number;
  readonly withScores: boolean;
}

/** What the options of a command may say beyond what its name says. */
interface Form {
  readonly by?: By;
  readonly isReverse?: boolean;
  /** ZRANGE and ZRANGESTORE say all by options. */
  readonly isFree?: boolean;
  readonly withScores?: boolean;
}

/** `args` from the first bound on. */
function rangeOf(
  args: Args,
  { by: given, isReverse: reversed = false, isFree = false, withScores: may = true }: Form,
): Range {
  let by: By = given ?? "rank";
  let isReverse = reversed;
  let withScores = false;
  let offset = 0;
  let limit = -1;
  let isLimited = false;
  for (let at = 2; at < args.length; at += 1) {
    const option = arg(args, at);
    if (may && isWord(option, "withscores")) withScores = true;
    else if (isWord(option, "limit") && at + 2 < args.length) {
      offset = parseInteger(arg(args, at + 1));
      limit = parseInteger(arg(args, at + 2));
      isLimited = true;
      at += 2;
    } else if (isFree && !isReverse && isWord(option, "rev")) isReverse = true;
    else if (isFree && by === "rank" && isWord(option, "byscore")) by = "score";
    else if (isFree && by === "rank" && isWord(option, "bylex")) by = "member";
    else refuseSyntax();
  }
  if (isLimited && by === "rank") throw new Refusal(LIMIT_ALONE);
  if (withScores && by === "member") throw new Refusal(SCORES_BY_MEMBER);
  // The higher bound comes first then.
  const isTurned = isReverse && by !== "rank";
  const bounds = boundsOf(by, arg(args, isTurned ? 1 : 0), arg(args, isTurned ? 0 : 1));
  return { bounds, isReverse, offset, limit, withScores };
}

/** Calls `give` at each member of a range, in its order. */
function eachInRange(tree: Places, range: Range, level: Level, give: () => void): void {
  const { bounds, isReverse, offset, limit } = range;
  if (offset < 0) return;
  if (bounds.by === "score") return eachBetween(tree, range, bounds.from, bounds.to, give);
  if (bounds.by === "member" && needsScan(tree, bounds, level)) return eachScanned(tree, range, bounds, give);
  const { from, to } = intervalOf(tree, bounds, isReverse);
  const left = to - from - offset;
  const count = limit < 0 ? left : Math.min(limit, left);
  if (isReverse) eachFrom(tree, to - 1 - offset, count, -1, give);
  else eachFrom(tree, from + offset, count, 1, give);
}

/** The same by scores: where the range ends shows on the way, so that nobody has to look for it. */
function eachBetween(tree: Places, range: Range, low: ScoreBound, high: ScoreBound, give: () => void): void {
  const { isReverse, offset, limit } = range;
  const first = keyBehind(low, false);
  const end = keyBehind(high, true);
  tree.seek(isReverse ? end : first, EMPTY_BYTES);
  let isThere = isReverse ? tree.previous() : tree.settle();
  if (isThere && offset > 0) isThere = isReverse ? goBack(tree, offset) : tree.skip(offset);
  for (let left = limit; isThere && left !== 0; left -= 1) {
    if (isReverse ? tree.compareKey(first) < 0 : tree.compareKey(end) >= 0) return;
    give();
    isThere = left !== 1 && (isReverse ? tree.previous() : tree.next());
  }
}

/** The same for a lexicographical range whose members are not adjacent. */
function eachScanned(tree: Places, { isReverse, offset, limit }: Range, bounds: LexRange, give: () => void): void {
  if (limit === 0) return;
  let seen = 0;
  scanLexRange(tree, bounds, isReverse, () => {
    seen += 1;
    if (seen > offset) give();
    return limit < 0 || seen - offset < limit;
  });
}

function goBack(tree: Places, members: number): boolean {
  const index = tree.rank() - members;
  return index >= 0 && tree.seekAt(index);
}

const ranged =
  (form: Form): ValueCommand["run"] =>
  (context, slot, args) => {
    const range = rangeOf(args.slice(1), form);
    const { withScores } = range;
    let count = 0;
    packer.begin();
    if (sorted.find(context, slot, arg(args, 0))) {
      eachInRange(sorted.tree, range, context.level, () => {
        sorted.pack(withScores);
        count += 1;
      });
    }
    return withScores ? packer.entries("pairs", count * 2) : packer.items("array", count);
  };

const FREE: Form = { isFree: true };

function storeRange(context: CommandContext, slot: Slot, args: Args): Reply {
  const range = rangeOf(args.slice(2), { ...FREE, withScores: false });
  const set = SortedSet.find(context, slot, arg(args, 1));
  const found = new MemberList(SCORE_KEY_BYTES);
  if (set !== undefined) eachInRange(set.tree, range, context.level, () => found.add(set.tree.key, set.tree.tail));
  return storeSet(context, slot, arg(args, 0), (stored) => stored.fillByScore(found));
}

function countIn(tree: Places, bounds: Bounds, level: Level): number {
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

const counted =
  (by: By): ValueCommand["run"] =>
  (context, slot, args) => {
    const bounds = boundsOf(by, arg(args, 1), arg(args, 2));
    return sorted.find(context, slot, arg(args, 0)) ? integer(countIn(sorted.tree, bounds, context.level)) : ZERO;
  };

/** Returns how many members it removed. */
function removeIn(set: SortedSet, bounds: Bounds, level: Level): number {
  const { tree } = set;
  if (bounds.by === "member" && needsScan(tree, bounds, level)) {
    const found = new MemberList(SCORE_KEY_BYTES);
    scanLexRange(tree, bounds, false, () => {
      found.add(tree.key, tree.tail);
      return true;
    });
    set.removeAll(found);
    return found.count;
  }
  const { from, to } = intervalOf(tree, bounds, false);
  return set.removeRange(from, to);
}

const removed =
  (by: By): ValueCommand["run"] =>
  (context, slot, args) => {
    const bounds = boundsOf(by, arg(args, 1), arg(args, 2));
    const set = SortedSet.find(context, slot, arg(args, 0));
    if (set === undefined) return ZERO;
    const count = removeIn(set, bounds, context.level);
    if (count > 0) set.value.save();
    return integer(count);
  };

const LOG_AND = "O(log N + M) with N members in the set and M in the answer";
const LOG = "O(log N) with N members in the set";
const REMOVED = "O(M log N) with M members that are removed and N in the set";
const ACCESS = "RO access";
const FLAGS = "readonly";

const range = (name: string, opcode: number, since: string, summary: string, form: Form): ValueCommand =>
  command(name, opcode, -4, FLAGS, since, "array pairs", LOG_AND, ACCESS, summary, ranged(form), {
    parse: (args) => rangeOf(args.slice(1), form),
    isReplyOwn: true,
  });
const count = (name: string, opcode: number, since: string, summary: string, by: By): ValueCommand =>
  command(name, opcode, 4, "readonly fast", since, "integer", LOG, ACCESS, summary, counted(by), {
    parse: (args) => boundsOf(by, arg(args, 1), arg(args, 2)),
  });
const removal = (name: string, opcode: number, since: string, summary: string, by: By): ValueCommand =>
  command(name, opcode, 4, "write", since, "integer", REMOVED, "RW delete", summary, removed(by), {
    parse: (args) => boundsOf(by, arg(args, 1), arg(args, 2)),
  });

export const rangeCommands: readonly ValueCommand[] = [
  range(
    "zrange",
    355,
    "1.2.0",
    "Members from one place to another: by rank, BYSCORE or BYLEX; REV, LIMIT, WITHSCORES.",
    FREE,
  ),
  range("zrevrange", 356, "1.2.0", "Members by rank, from the highest score down.", { isReverse: true }),
  range("zrangebyscore", 357, "1.0.5", "Members from one score to another.", { by: "score" }),
  range("zrevrangebyscore", 358, "2.2.0", "The same from the highest score down.", { by: "score", isReverse: true }),
  range("zrangebylex", 359, "2.8.9", "Members in a lexicographical range; O(N) if scores differ.", {
    by: "member",
    withScores: false,
  }),
  range("zrevrangebylex", 360, "2.8.9", "The same from the last one back.", {
    by: "member",
    isReverse: true,
    withScores: false,
  }),
  command(
    "zrangestore",
    361,
    -5,
    "write denyoom",
    "6.2.0",
    "integer",
    LOG_AND,
    ["OW update", ACCESS],
    "Stores what ZRANGE would answer, and answers how many members that is.",
    storeRange,
    {
      keys: { first: 1, last: 2, step: 1 },
      parse: (args) => rangeOf(args.slice(2), { ...FREE, withScores: false }),
    },
  ),
  count("zcount", 362, "2.0.0", "How many members have scores from one to another.", "score"),
  count("zlexcount", 363, "2.8.9", "How many members are in a lexicographical range; O(N) if scores differ.", "member"),
  removal("zremrangebyrank", 364, "2.0.0", "Removes members from one place to another.", "rank"),
  removal("zremrangebyscore", 365, "1.2.0", "Removes members with scores from one to another.", "score"),
  removal(
    "zremrangebylex",
    366,
    "2.8.9",
    "Removes the members in a lexicographical range; O(N) if scores differ.",
    "member",
  ),
];
