import { type Slot, type Steps } from "../../../../base/index.ts";
import type { Tree } from "../../../../storage/btree/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { ZADD } from "../../machinery/events/collection-rules.ts";
import { emits } from "../../machinery/events/rules.ts";
import { err, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { array, bulk, bulkAscii, doubleText, integer } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps, stepElementsOf } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { NONDETERMINISTIC_OUTPUT } from "../../machinery/spec/tips.ts";
import {
  type CommandContext,
  type CommandSpec,
  type Handler,
  NIL,
  NIL_ARRAY,
  ONE_KEY,
  type Reply,
  ZERO,
} from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { Collection } from "../collections/collection.ts";
import {
  changeMembers,
  forEachInSteps,
  forEachMember,
  forEachWithPrefetch,
} from "../collections/for-each-with-prefetch.ts";
import { defineEdit, type Edit } from "../collections/in-place-editor.ts";
import { commit } from "../collections/large/trees.ts";
import { largeZadd, largeZrem } from "../collections/large/writes.ts";
import {
  eachRandom,
  isScannedAtOnce,
  parseInteger,
  scanChecks,
  scanMembers,
  scanOptions,
  scanWhole,
} from "../collections/members.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { checkRandomCount, checkSampleSize } from "../collections/reply-size.ts";
import { SORTED_SET } from "../collections/types.ts";
import { parseScore, scoreOfKey } from "./score.ts";
import { double, SortedSet } from "./sorted-set.ts";
import { fastPath, type SortedSetEditor } from "./sorted-set-editor.ts";
import type { Pair } from "./sorted-set-pop.ts";

type Args = readonly Uint8Array[];

const NX_AND_XX = err("XX and NX options at the same time are not compatible");
const GT_AND_LT = err("GT, LT, and/or NX options at the same time are not compatible");
const ONE_PAIR = err("INCR option supports a single increment-element pair");
const OUT_OF_RANGE = err("value is out of range");

const FLAGS = ["nx", "xx", "gt", "lt", "ch", "incr"] as const;

interface AddOptions {
  readonly options: ReadonlySet<string>;
  /** The position of the first score among the arguments. */
  readonly from: number;
}

const NO_OPTIONS: ReadonlySet<string> = new Set();
const PLAIN: AddOptions = { options: NO_OPTIONS, from: 1 };
const NINE = 0x39;

/** A quick test that rules out most scores: a finite score starts with a digit, a sign or a dot, not with a letter. */
const mayBeOption = (text: Uint8Array): boolean => (text[0] ?? 0) > NINE;

function addOptions(args: Args): AddOptions {
  let options = NO_OPTIONS;
  let at = 1;
  for (; at < args.length && mayBeOption(arg(args, at)); at += 1) {
    const option = word(arg(args, at));
    if (!(FLAGS as readonly string[]).includes(option)) break;
    options = new Set([...options, option]);
  }
  const given = args.length - at;
  if (given <= 0 || given % 2 !== 0) throwSyntaxError();
  if (options.has("nx") && options.has("xx")) throw new ReplyError(NX_AND_XX);
  if ((options.has("gt") && (options.has("lt") || options.has("nx"))) || (options.has("lt") && options.has("nx")))
    throw new ReplyError(GT_AND_LT);
  if (options.has("incr") && given > 2) throw new ReplyError(ONE_PAIR);
  return { options, from: at };
}

function checkAdd(args: Args): void {
  for (let at = addOptions(args).from; at < args.length; at += 2) parseScore(arg(args, at));
}

/** Whether the options NX, XX, GT and LT allow a member's score to change from `before` to `score`. */
function isAllowed(options: ReadonlySet<string>, before: number | undefined, score: number): boolean {
  if (options === NO_OPTIONS) return true;
  if (before === undefined) return !options.has("xx");
  return !options.has("nx") && !(options.has("gt") && score <= before) && !(options.has("lt") && score >= before);
}

type AnySet = SortedSet | SortedSetEditor;

const open = (context: CommandContext, slot: Slot, key: Uint8Array, row: Collection["row"]): SortedSet =>
  new SortedSet(new Collection(context, slot, key, SORTED_SET, row));
const edit: Edit<AnySet, AddOptions> = defineEdit(fastPath, open);

/** Gives the member at `at` the score before it. Returns true if the reply of ZADD counts the member. */
function addMember(set: AnySet, args: Args, at: number, { options }: AddOptions): boolean {
  const score = parseScore(arg(args, at - 1));
  const before = set.scoreOf(arg(args, at));
  if (score === before || !isAllowed(options, before, score)) return false;
  set.set(arg(args, at), score, before);
  return before === undefined || (options !== NO_OPTIONS && options.has("ch"));
}

function addAll(set: AnySet, args: Args, given: AddOptions): Reply {
  const count = changeMembers(set, args, given.from + 1, 2, addMember, given);
  if (set.isChanged) set.save();
  return integer(count);
}

function increment(set: AnySet, args: Args, { options, from }: AddOptions): Reply {
  const member = arg(args, from + 1);
  const before = set.scoreOf(member);
  const score = (before ?? 0) + parseScore(arg(args, from));
  // NaN is an error whatever the options say, and `set` reports it.
  if (!Number.isNaN(score) && !isAllowed(options, before, score)) return NIL;
  if (score !== before) set.set(member, score, before);
  if (set.isChanged) set.save();
  return double(score);
}

/** Implements ZADD. */
export function addToSortedSet(context: CommandContext, slot: Slot, args: Args): Reply {
  const isSimple = args.length === 3 && !mayBeOption(arg(args, 1));
  const given = isSimple ? PLAIN : addOptions(args);
  return edit(context, slot, args, isSimple, !isSimple && given.options.has("incr") ? increment : addAll, given);
}

/** Works like `addToSortedSet` for several members and without INCR, in steps. Its pages and charges are the same. */
export function* addToSortedSetInSteps(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const given = addOptions(args);
  const set = SortedSet.open(context, slot, arg(args, 0));
  const positions = Array.from({ length: (args.length - given.from) / 2 }, (_, at) => given.from + 1 + 2 * at);
  set.expectChanges(positions.length);
  let count = 0;
  const prefetch = (at: number): void => set.prefetch(arg(args, at), arg(args, at - 1));
  yield* forEachInSteps({ prefetch }, positions, stepElementsOf(context), (at) => {
    if (addMember(set, args, at, given)) count += 1;
  });
  if (set.isChanged) commit(set.collection);
  return integer(count);
}

function removeMember(set: AnySet, args: Args, at: number): boolean {
  const score = set.scoreOf(arg(args, at));
  if (score !== undefined) set.delete(arg(args, at), score);
  return score !== undefined;
}

/** Returns whether WITHSCORE was given, which Redis added in 7.2.0. */
function rankOptions(args: Args): boolean {
  if (args.length > 3 || (args.length === 3 && word(arg(args, 2)) !== "withscore")) throwSyntaxError();
  return args.length === 3;
}

const rank =
  (isReverse: boolean): Handler =>
  (context, slot, args) => {
    const withScore = rankOptions(args);
    if (!fastPath.find(context, slot, arg(args, 0))) return withScore ? NIL_ARRAY : NIL;
    return fastPath.rank(arg(args, 1), isReverse, withScore);
  };

interface RandomOptions {
  readonly count: number | undefined;
  readonly withScores: boolean;
}

function randomOptions(args: Args): RandomOptions {
  if (args.length === 1) return { count: undefined, withScores: false };
  const count = parseInteger(arg(args, 1));
  if (args.length > 3 || (args.length === 3 && word(arg(args, 2)) !== "withscores")) throw new ReplyError(SYNTAX_ERROR);
  if (args.length === 3 && Math.abs(count) >= Number.MAX_SAFE_INTEGER) throw new ReplyError(OUT_OF_RANGE);
  return { count, withScores: args.length === 3 };
}

function* randomMembers(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const { count, withScores } = randomOptions(args);
  checkRandomCount(context, args[1]);
  const set = SortedSet.find(context, slot, arg(args, 0));
  if (set === undefined) return count === undefined ? NIL : array([]);
  const found = new ReplyItems(context);
  const entries: Pair[] = [];
  checkSampleSize(set.collection, count ?? 1);
  yield* eachRandom(set.collection, set.tree, count ?? 1, () => {
    const { name } = set.tree;
    found.bulk(name);
    if (withScores) entries.push([bulk(name), double(scoreOfKey(set.tree.key))]);
  });
  if (count === undefined) return found.items[0] as Reply;
  return withScores ? { type: "pairs", entries } : array(found.items);
}

function* scan(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const options = scanOptions(args, "noscores");
  const set = SortedSet.find(context, slot, arg(args, 0));
  const byMember = set?.byMember;
  const visit = (tree: Tree, items: ReplyItems): void => {
    items.bulk(tree.name);
    if (options.isNamesOnly) return;
    // Redis does not use the double type here, not even in RESP3.
    items.add(bulkAscii(doubleText(scoreOfKey(tree === byMember ? tree.value : tree.key), context.level)));
  };
  return set === undefined || byMember === undefined || isScannedAtOnce(set.collection, options)
    ? scanWhole(set?.collection, options, set?.tree, visit)
    : yield* scanMembers(set.collection, options, byMember, visit);
}

export const basicCommands: readonly CommandSpec[] = defineCommands("sorted-set", [
  {
    name: "zadd",
    syntax: "ZADD key [NX | XX] [GT | LT] [CH] [INCR] score member [score member ...]",
    summary:
      "Adds members or updates their scores, and returns how many are new. NX only adds, XX only updates, GT only " +
      "raises and LT only lowers a score.",
    since: "1.2.0",
    complexity: "O(M log N) for M given members in a set of N",
    duration: "short",
    opcode: 340,
    level: 2,
    arity: -4,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["integer", "double", "nil"],
    events: ZADD,
    check: toCheck(checkAdd),
    run: addToSortedSet,
    inSteps: largeZadd,
  },
  {
    name: "zincrby",
    syntax: "ZINCRBY key increment member",
    summary: "Adds to the score of a member and returns the new score.",
    since: "1.2.0",
    complexity: "O(log N) for a set of N members",
    duration: "short",
    opcode: 341,
    level: 2,
    arity: 4,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access update"],
    replies: ["double"],
    events: emits("zincr"),
    check: toCheck((args) => parseScore(arg(args, 1))),
    run: (context, slot, args) => edit(context, slot, args, true, increment, PLAIN),
  },
  {
    name: "zrem",
    syntax: "ZREM key member [member ...]",
    summary: "Removes members and returns how many existed. Removing the last member deletes the key.",
    since: "1.2.0",
    complexity: "O(M log N) for M given members in a set of N",
    duration: "short",
    opcode: 342,
    level: 2,
    arity: -3,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: emits("zrem"),
    run: forEachMember<AnySet>(defineEdit(fastPath, open), removeMember, ZERO),
    inSteps: largeZrem,
  },
  {
    name: "zcard",
    syntax: "ZCARD key",
    summary: "Returns the number of members in a sorted set.",
    since: "1.2.0",
    complexity: "O(1)",
    duration: "lookup",
    opcode: 343,
    level: 2,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO"],
    replies: ["integer"],
    run: (context, slot, args) => integer(fastPath.count(context, slot, arg(args, 0))),
  },
  {
    name: "zscore",
    syntax: "ZSCORE key member",
    summary: "Returns the score of a member, or null if the member does not exist.",
    since: "1.2.0",
    complexity: "O(log N) for a set of N members",
    duration: "lookup",
    opcode: 344,
    level: 2,
    arity: 3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["double", "nil"],
    run: (context, slot, args) =>
      fastPath.find(context, slot, arg(args, 0)) && fastPath.seekMember(arg(args, 1)) ? double(fastPath.score) : NIL,
  },
  {
    name: "zmscore",
    syntax: "ZMSCORE key member [member ...]",
    summary: "Returns the scores of several members, with null for each missing member.",
    since: "6.2.0",
    complexity: "O(M log N) for M given members in a set of N",
    duration: "short",
    opcode: 345,
    level: 2,
    arity: -3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    run: (context, slot, args) => {
      const members = args.slice(1);
      if (!fastPath.find(context, slot, arg(args, 0))) return array(members.map(() => NIL));
      const scores: Reply[] = [];
      forEachWithPrefetch(fastPath, members, (member) =>
        scores.push(fastPath.seekMember(member) ? double(fastPath.score) : NIL),
      );
      return array(scores);
    },
  },
  {
    name: "zrank",
    syntax: "ZRANK key member [WITHSCORE]",
    summary: "Returns the rank of a member, counted from the lowest score.",
    since: "2.0.0",
    complexity: "O(log N) for a set of N members",
    duration: "short",
    opcode: 346,
    level: 2,
    arity: -3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["integer", "nil", "array", "nilArray"],
    check: toCheck(rankOptions),
    run: rank(false),
  },
  {
    name: "zrevrank",
    syntax: "ZREVRANK key member [WITHSCORE]",
    summary: "Returns the rank of a member, counted from the highest score.",
    since: "2.0.0",
    complexity: "O(log N) for a set of N members",
    duration: "short",
    opcode: 347,
    level: 2,
    arity: -3,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["integer", "nil", "array", "nilArray"],
    check: toCheck(rankOptions),
    run: rank(true),
  },
  {
    name: "zrandmember",
    syntax: "ZRANDMEMBER key [count [WITHSCORES]]",
    summary: "Returns random members. With a negative count, the same member may be returned more than once.",
    since: "6.2.0",
    complexity: "O(M log N) to return M of N members",
    duration: "long",
    opcode: 351,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk", "nil", "array", "pairs"],
    tips: [NONDETERMINISTIC_OUTPUT],
    check: toCheck(randomOptions),
    ...alwaysInSteps(randomMembers),
  },
  {
    name: "zscan",
    syntax: "ZSCAN key cursor [MATCH pattern] [COUNT count] [NOSCORES]",
    summary: "Returns some of the members with their scores, and the cursor for the next call.",
    since: "2.8.0",
    complexity: "O(N) for N returned members",
    duration: "long",
    opcode: 352,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    tips: [NONDETERMINISTIC_OUTPUT],
    ...scanChecks("noscores"),
    ...alwaysInSteps(scan),
  },
]);
