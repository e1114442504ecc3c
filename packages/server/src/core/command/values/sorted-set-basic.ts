import type { Slot } from "../../base/index.ts";
import { err, SYNTAX_ERROR } from "../errors.ts";
import { array, bulk, integer } from "../replies.ts";
import { CHANGES } from "../tips.ts";
import { type CommandContext, NIL, NIL_ARRAY, ONE, type Reply, ZERO } from "../types.ts";
import { word } from "../words.ts";
import { eachRandom, parseCount, parseFrom, parseInteger, scanMembers, scanOptions, scanWhole } from "./members.ts";
import { keysBehindNumber, NUMKEYS_POSITIVE, numberedKeys } from "./numbered-keys.ts";
import { parseScore, scoreOfKey } from "./score.ts";
import { sorted } from "./sorted-changing.ts";
import { eachFrom } from "./sorted-places.ts";
import { double, SortedSet, scoreText } from "./sorted-set.ts";
import { eachMember, Items, Refusal } from "./value.ts";
import { arg, command, refuseSyntax, type ValueCommand } from "./value-command.ts";

type Args = readonly Uint8Array[];

const NX_AND_XX = err("XX and NX options at the same time are not compatible");
const GT_AND_LT = err("GT, LT, and/or NX options at the same time are not compatible");
const ONE_PAIR = err("INCR option supports a single increment-element pair");
const NOT_A_NUMBER = err("resulting score is not a number (NaN)");
const COUNT_POSITIVE = err("count should be greater than 0");
const OUT_OF_RANGE = err("value is out of range");

const FLAGS = ["nx", "xx", "gt", "lt", "ch", "incr"] as const;

interface Adding {
  readonly options: ReadonlySet<string>;
  readonly scores: readonly number[];
  readonly members: Args;
}

const NO_OPTIONS: ReadonlySet<string> = new Set();
const NINE = 0x39;

/** Scores begin with a digit or a sign, if they are not infinite. */
const mayBeOption = (text: Uint8Array): boolean => (text[0] ?? 0) > NINE;

function adding(args: Args): Adding {
  let options = NO_OPTIONS;
  let at = 1;
  for (; at < args.length && mayBeOption(arg(args, at)); at += 1) {
    const option = word(arg(args, at));
    if (!(FLAGS as readonly string[]).includes(option)) break;
    options = new Set([...options, option]);
  }
  const given = args.length - at;
  if (given <= 0 || given % 2 !== 0) refuseSyntax();
  if (options.has("nx") && options.has("xx")) throw new Refusal(NX_AND_XX);
  if ((options.has("gt") && (options.has("lt") || options.has("nx"))) || (options.has("lt") && options.has("nx")))
    throw new Refusal(GT_AND_LT);
  if (options.has("incr") && given > 2) throw new Refusal(ONE_PAIR);
  const scores: number[] = [];
  const members: Uint8Array[] = [];
  for (; at < args.length; at += 2) {
    scores.push(parseScore(arg(args, at)));
    members.push(arg(args, at + 1));
  }
  return { options, scores, members };
}

interface Added {
  added: number;
  changed: number;
  /** Of the last member; undefined: nothing was done with it. */
  score: number | undefined;
}

function addScores(set: SortedSet, { options, scores, members }: Adding): Added {
  const done: Added = { added: 0, changed: 0, score: undefined };
  eachMember(
    set.value,
    members,
    (member, at) => {
      const before = set.scoreOf(member);
      const given = scores[at] as number;
      const score = options.has("incr") ? (before ?? 0) + given : given;
      if (Number.isNaN(score)) throw new Refusal(NOT_A_NUMBER);
      done.score = undefined;
      if (before === undefined ? options.has("xx") : options.has("nx")) return;
      if (before !== undefined && ((options.has("gt") && score <= before) || (options.has("lt") && score >= before)))
        return;
      done.score = score;
      if (score === before) return;
      set.set(member, score, before);
      if (before === undefined) done.added += 1;
      else done.changed += 1;
    },
    set.byMember ?? set.tree,
  );
  return done;
}

/** One member without options. Undefined: it takes more than a small change, and nothing is done. */
function addOne(context: CommandContext, slot: Slot, args: Args): Reply | undefined {
  const score = parseScore(arg(args, 1));
  if (!sorted.begin(context, slot, arg(args, 0))) return undefined;
  const member = arg(args, 2);
  const before = sorted.scoreOf(member);
  if (score !== before && !sorted.set(member, score, before)) return undefined;
  return before === undefined ? ONE : ZERO;
}

function add(context: CommandContext, slot: Slot, args: Args): Reply {
  const done = args.length === 3 && !mayBeOption(arg(args, 1)) ? addOne(context, slot, args) : undefined;
  if (done !== undefined) return done;
  const given = adding(args);
  const set = SortedSet.of(context, slot, arg(args, 0));
  const { added, changed, score } = addScores(set, given);
  if (added + changed > 0) set.value.save();
  if (given.options.has("incr")) return score === undefined ? NIL : double(score);
  return integer(given.options.has("ch") ? added + changed : added);
}

function incrementBy(context: CommandContext, slot: Slot, args: Args): Reply {
  if (sorted.begin(context, slot, arg(args, 0))) {
    const member = arg(args, 2);
    const before = sorted.scoreOf(member);
    const score = (before ?? 0) + parseScore(arg(args, 1));
    if (!Number.isNaN(score) && (score === before || sorted.set(member, score, before))) return double(score);
  }
  const set = SortedSet.of(context, slot, arg(args, 0));
  const by = parseScore(arg(args, 1));
  const { added, changed, score } = addScores(set, {
    options: new Set(["incr"]),
    scores: [by],
    members: [arg(args, 2)],
  });
  if (added + changed > 0) set.value.save();
  return double(score as number);
}

function remove(context: CommandContext, slot: Slot, args: Args): Reply {
  if (args.length === 2 && sorted.begin(context, slot, arg(args, 0))) {
    const score = sorted.scoreOf(arg(args, 1));
    if (score === undefined) return ZERO;
    if (sorted.remove(arg(args, 1), score)) return ONE;
  }
  const set = SortedSet.find(context, slot, arg(args, 0));
  if (set === undefined) return ZERO;
  let removed = 0;
  const step = (member: Uint8Array): void => {
    const score = set.scoreOf(member);
    if (score === undefined) return;
    set.delete(member, score);
    removed += 1;
  };
  eachMember(set.value, args.slice(1), step, set.byMember ?? set.tree);
  if (removed > 0) set.value.save();
  return integer(removed);
}

/** With its score, from 7.2.0 on. */
function rankOptions(args: Args): boolean {
  if (args.length > 3 || (args.length === 3 && word(arg(args, 2)) !== "withscore")) refuseSyntax();
  return args.length === 3;
}

const rank =
  (isReverse: boolean): ValueCommand["run"] =>
  (context, slot, args) => {
    const withScore = rankOptions(args);
    if (!sorted.find(context, slot, arg(args, 0))) return withScore ? NIL_ARRAY : NIL;
    return sorted.rank(arg(args, 1), isReverse, withScore);
  };

type Pair = readonly [Reply, Reply];

/** Takes so many members from one end. */
export function popMembers(set: SortedSet, count: number, isMax: boolean): Pair[] {
  const { count: size } = set.tree;
  const taken = Math.min(count, size);
  const found = new Items();
  const entries: Pair[] = [];
  const { tree } = set;
  eachFrom(tree, isMax ? size - 1 : 0, taken, isMax ? -1 : 1, () => {
    const { tail } = tree;
    found.bulk(tail);
    entries.push([bulk(tail), double(scoreOfKey(tree.key))]);
  });
  set.removeRange(isMax ? size - taken : 0, isMax ? size : taken);
  if (taken > 0) set.value.save();
  return entries;
}

function popCount(args: Args): number | undefined {
  if (args.length === 1) return undefined;
  if (args.length > 2) refuseSyntax();
  return parseCount(arg(args, 1));
}

const pop =
  (isMax: boolean): ValueCommand["run"] =>
  (context, slot, args) => {
    const count = popCount(args);
    const set = SortedSet.find(context, slot, arg(args, 0));
    if (set === undefined) return array([]);
    const entries = popMembers(set, count ?? 1, isMax);
    return count === undefined ? array(entries.flat()) : { type: "pairs", entries };
  };

interface ManyPop {
  readonly keys: Args;
  readonly isMax: boolean;
  readonly count: number;
}

/** `numkeys key [key ...] MIN|MAX [COUNT count]`. */
export function manyPop(args: Args, at: number): ManyPop {
  const { keys, end } = numberedKeys(args, at, NUMKEYS_POSITIVE);
  const where = end < args.length ? word(arg(args, end)) : "";
  if (where !== "min" && where !== "max") refuseSyntax();
  let count = 1;
  if (args.length > end + 1) {
    if (args.length !== end + 3 || word(arg(args, end + 1)) !== "count") refuseSyntax();
    count = parseFrom(arg(args, end + 2), 1, COUNT_POSITIVE);
  }
  return { keys, isMax: where === "max", count };
}

export function popFromMany(context: CommandContext, slot: Slot, { keys, isMax, count }: ManyPop): Reply {
  for (const key of keys) {
    const set = SortedSet.find(context, slot, key);
    if (set === undefined) continue;
    return array([bulk(key), array(popMembers(set, count, isMax).map(array))]);
  }
  return NIL_ARRAY;
}

interface RandomOptions {
  readonly count: number | undefined;
  readonly withScores: boolean;
}

function randomOptions(args: Args): RandomOptions {
  if (args.length === 1) return { count: undefined, withScores: false };
  const count = parseInteger(arg(args, 1));
  if (args.length > 3 || (args.length === 3 && word(arg(args, 2)) !== "withscores")) throw new Refusal(SYNTAX_ERROR);
  if (args.length === 3 && Math.abs(count) >= Number.MAX_SAFE_INTEGER) throw new Refusal(OUT_OF_RANGE);
  return { count, withScores: args.length === 3 };
}

function randomMembers(context: CommandContext, slot: Slot, args: Args): Reply {
  const { count, withScores } = randomOptions(args);
  const set = SortedSet.find(context, slot, arg(args, 0));
  if (set === undefined) return count === undefined ? NIL : array([]);
  const found = new Items();
  const entries: Pair[] = [];
  eachRandom(set.value, set.tree, count ?? 1, () => {
    const { tail } = set.tree;
    found.bulk(tail);
    if (withScores) entries.push([bulk(tail), double(scoreOfKey(set.tree.key))]);
  });
  if (count === undefined) return found.items[0] as Reply;
  return withScores ? { type: "pairs", entries } : array(found.items);
}

function scan(context: CommandContext, slot: Slot, args: Args): Reply {
  const set = SortedSet.find(context, slot, arg(args, 0));
  const { byMember } = set ?? {};
  if (byMember === undefined) {
    return scanWhole(set?.value, args, set?.tree, (tree, items) => {
      items.bulk(tree.tail);
      items.add(scoreText(scoreOfKey(tree.key)));
    });
  }
  return scanMembers(set?.value, args, byMember, (tree, items) => {
    items.bulk(tree.tail);
    items.add(scoreText(scoreOfKey(tree.value)));
  });
}

const OF_MEMBERS = "O(M log N) with M members that are named and N in the set";
const LOG = "O(log N) with N members in the set";
const POPPED = "O(M log N) with M members that are taken and N in the set";
const ACCESS = "RO access";
const TAKE = "RW access delete";

export const basicCommands: readonly ValueCommand[] = [
  command(
    "zadd",
    340,
    -4,
    "write denyoom fast",
    "1.2.0",
    "integer double nil",
    OF_MEMBERS,
    "RW update",
    "Gives members scores, and answers how many are new. NX XX: only new, only old ones; GT LT: only higher, only lower scores; CH: answers how many changed; INCR: adds.",
    add,
    { parse: adding },
  ),
  command(
    "zincrby",
    341,
    4,
    "write denyoom fast",
    "1.2.0",
    "double",
    LOG,
    "RW access update",
    "Adds to a member's score, and answers the sum.",
    incrementBy,
    { parse: (args) => parseScore(arg(args, 1)) },
  ),
  command(
    "zrem",
    342,
    -3,
    "write fast",
    "1.2.0",
    "integer",
    OF_MEMBERS,
    "RW delete",
    "Removes members, and the key with the last one; answers how many there were.",
    remove,
  ),
  command(
    "zcard",
    343,
    2,
    "readonly fast",
    "1.2.0",
    "integer",
    "O(1)",
    "RO",
    "How many members there are.",
    (context, slot, args) => integer(sorted.count(context, slot, arg(args, 0))),
  ),
  command(
    "zscore",
    344,
    3,
    "readonly fast",
    "1.2.0",
    "double nil",
    LOG,
    ACCESS,
    "A member's score, or null.",
    (context, slot, args) =>
      sorted.find(context, slot, arg(args, 0)) && sorted.seekMember(arg(args, 1)) ? double(sorted.score) : NIL,
  ),
  command(
    "zmscore",
    345,
    -3,
    "readonly fast",
    "6.2.0",
    "array",
    OF_MEMBERS,
    ACCESS,
    "The scores of members, null for those that are not there.",
    (context, slot, args) => {
      const members = args.slice(1);
      if (!sorted.find(context, slot, arg(args, 0))) return array(members.map(() => NIL));
      const scores: Reply[] = [];
      eachMember(sorted, members, (member) => scores.push(sorted.seekMember(member) ? double(sorted.score) : NIL));
      return array(scores);
    },
  ),
  command(
    "zrank",
    346,
    -3,
    "readonly fast",
    "2.0.0",
    "integer nil array nilArray",
    LOG,
    ACCESS,
    "How many members have a lower place; WITHSCORE: with the score.",
    rank(false),
    { parse: rankOptions },
  ),
  command(
    "zrevrank",
    347,
    -3,
    "readonly fast",
    "2.0.0",
    "integer nil array nilArray",
    LOG,
    ACCESS,
    "How many members have a higher place; WITHSCORE: with the score.",
    rank(true),
    { parse: rankOptions },
  ),
  command(
    "zpopmin",
    348,
    -2,
    "write fast",
    "5.0.0",
    "array pairs",
    POPPED,
    TAKE,
    "Takes the member with the lowest score, or several.",
    pop(false),
    { parse: popCount },
  ),
  command(
    "zpopmax",
    349,
    -2,
    "write fast",
    "5.0.0",
    "array pairs",
    POPPED,
    TAKE,
    "Takes the member with the highest score, or several.",
    pop(true),
    { parse: popCount },
  ),
  command(
    "zmpop",
    350,
    -4,
    "write",
    "7.0.0",
    "array nilArray",
    POPPED,
    TAKE,
    "Takes members with the lowest (MIN) or highest (MAX) scores from the first of several keys that has some.",
    (context, slot, args) => popFromMany(context, slot, manyPop(args, 0)),
    { parse: (args) => manyPop(args, 0), ...keysBehindNumber(0) },
  ),
  command(
    "zrandmember",
    351,
    -2,
    "readonly",
    "6.2.0",
    "bulk nil array pairs",
    "O(M log N) with M members in the answer",
    ACCESS,
    "A random member, or several: different ones, or with a negative count perhaps the same again. WITHSCORES.",
    randomMembers,
    { parse: randomOptions, tips: [CHANGES] },
  ),
  command(
    "zscan",
    352,
    -3,
    "readonly",
    "2.8.0",
    "array",
    "O(N) with N members in the answer",
    ACCESS,
    "Some members with their scores, and a cursor for those behind them: MATCH a pattern, COUNT about so many.",
    scan,
    { parse: scanOptions, tips: [CHANGES] },
  ),
];
