import { inRanges, type Rules, rulesAt, type Slot, type Steps } from "../../../../base/index.ts";
import { abortCommand, BufferedCollection, ElementList, NO_STORE, type Tree } from "../../../../storage/btree/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import { stores } from "../../machinery/events/rules.ts";
import { err, NOT_AN_INTEGER, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { array, integer } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps, type StepFields, stepElementsOf } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import type { CommandContext, CommandSpec, Reply } from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { chargeForLast, SORTED_SET_COPIES, withTemporaryMemoryInSteps } from "../collections/budget.ts";
import { Collection } from "../collections/collection.ts";
import { mapWithPrefetch } from "../collections/for-each-with-prefetch.ts";
import { visitAlong, visitUnion } from "../collections/large/merge.ts";
import { storeMembers } from "../collections/large/store.ts";
import { keyedByScore } from "../collections/large/trees.ts";
import { parseIntegerAtLeast } from "../collections/members.ts";
import { NUMKEYS_POSITIVE, numkeysLayout, parseNumkeys, TOO_MANY_KEYS } from "../collections/numkeys.ts";
import { boundOf, inOrderOf, type Members } from "../collections/rehash.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { checkItemsSize } from "../collections/reply-size.ts";
import { HASH_BYTES, SET, SORTED_SET } from "../collections/types.ts";
import { parseScore, SCORE_KEY_BYTES, scoreKey, scoreOfKey } from "./score.ts";
import { double, SortedSet } from "./sorted-set.ts";

type Args = readonly Uint8Array[];
type Operation = "union" | "inter" | "diff";
type Aggregate = "sum" | "min" | "max" | "count";

const NOT_A_WEIGHT = err("weight value is not a float");
const LIMIT_NEGATIVE = err("LIMIT can't be negative");

interface Combination {
  readonly keys: Args;
  readonly weights: readonly number[];
  readonly aggregate: Aggregate;
  readonly withScores: boolean;
}

/** Parses `numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE function] [WITHSCORES]` at position `from`. */
function combination(name: string, operation: Operation, args: Args, from: number, rules: Rules): Combination {
  const { keys, end } = parseNumkeys(
    args,
    from,
    err(`at least 1 input key is needed for '${name}' command`),
    NOT_AN_INTEGER,
  );
  let weights = keys.map(() => 1);
  let aggregate: Aggregate = "sum";
  let withScores = false;
  const isWeighted = operation !== "diff";
  for (let at = end; at < args.length; at += 1) {
    const option = word(arg(args, at));
    if (isWeighted && option === "weights" && at + keys.length < args.length) {
      weights = args.slice(at + 1, at + 1 + keys.length).map((text) => parseScore(text, NOT_A_WEIGHT));
      at += keys.length;
    } else if (isWeighted && option === "aggregate" && at + 1 < args.length) {
      at += 1;
      const how = word(arg(args, at));
      if (how !== "sum" && how !== "min" && how !== "max" && (how !== "count" || !rules.hasAggregateCount))
        throwSyntaxError();
      aggregate = how;
    } else if (from === 0 && option === "withscores") withScores = true;
    else throwSyntaxError();
  }
  return { keys, weights, aggregate, withScores };
}

/** An input of a set operation: a sorted set, or a plain set whose members all have the score 1. */
interface Source {
  /** The members in hash order, which is the same for all inputs. */
  readonly tree: Tree;
  /** The number of members at the key. The tree may lack those that cannot affect the result. */
  readonly count: number;
  /** Returns the score of the member at the tree's cursor. */
  score(): number;
}

const EMPTY = new BufferedCollection(SET.shapes, undefined, NO_STORE, 0 as Slot).tree(0);

/** Opens the inputs at all keys, in the hash order of the key `target`. Call it within `withTemporaryMemory`. */
function sourcesOf(
  context: CommandContext,
  slot: Slot,
  keys: Args,
  operation: Operation,
  target = arg(keys, 0),
): Source[] {
  const rows = keys.map((key) => context.get(slot, key));
  if (rows.includes(undefined)) abortCommand();
  const inputs = mapWithPrefetch(context, keys, (key, at): Members => {
    const row = rows[at] ?? null;
    if (row === null) return { tree: EMPTY, slot, hasScores: false };
    const hasScores = row.kind === RowKind.sortedSet;
    if (!hasScores && row.kind !== RowKind.set) throw new ReplyError(WRONG_TYPE);
    const value = new Collection(context, slot, key, hasScores ? SORTED_SET : SET, row);
    return { tree: hasScores ? new SortedSet(value).inHashOrder() : value.tree, slot: value.slot, hasScores };
  });
  return inOrderOf(context, slotFor(slot, target), inputs, boundOf(inputs, operation)).map((tree, at) => {
    const input = inputs[at] as Members;
    return { tree, count: input.tree.count, score: input.hasScores ? () => scoreOfKey(tree.value) : () => 1 };
  });
}

/** As in Redis, infinity times zero is 0 instead of NaN. */
const weighted = (score: number, weight: number): number => {
  const product = score * weight;
  return Number.isNaN(product) ? 0 : product;
};

const plainProduct = (score: number, weight: number): number => score * weight;

function combined(one: number, other: number, how: Aggregate): number {
  // If `other` is NaN, these comparisons ignore it, and the sum starts again at 0.
  if (how === "min") return other < one ? other : one;
  if (how === "max") return other > one ? other : one;
  const sum = one + other;
  return Number.isNaN(sum) ? 0 : sum;
}

interface WeightedSource {
  readonly source: Source;
  readonly weight: number;
}

const withWeights = (sources: readonly Source[], weights: readonly number[]): WeightedSource[] =>
  sources.map((source, at) => ({ source, weight: weights[at] as number }));

/** Redis adds scores in this order. The order decides how a sum is rounded, and what infinities of both signs give. */
const smallestFirst = (one: WeightedSource, other: WeightedSource): number => one.source.count - other.source.count;

/** `ElementList` copies the key of each score, so all members can use this buffer. */
const scoreBuffer = new Uint8Array(SCORE_KEY_BYTES);

/** Like the other operations, this returns members in hash order, with score keys as their values. */
function* union(
  context: CommandContext,
  sources: readonly Source[],
  { weights, aggregate }: Combination,
): Steps<ElementList> {
  const members = new ElementList(HASH_BYTES);
  const order = withWeights(sources, weights);
  // Level 2 adds scores in the order of the keys, and its rules must not change.
  if (rulesAt(context.level).sumsSmallestSetFirst) order.sort(smallestFirst);
  const trees = order.map(({ source }) => source.tree);
  yield* visitUnion(context, trees, (indexes) => {
    let sum: number | undefined;
    for (const at of indexes) {
      const { source, weight } = order[at] as WeightedSource;
      const score = weighted(source.score(), weight);
      sum = sum === undefined ? score : combined(sum, score, aggregate);
    }
    members.addCurrent(trees[indexes[0] as number] as Tree, scoreKey(sum as number, scoreBuffer));
    chargeForLast(context, members, SORTED_SET_COPIES);
  });
  return members;
}

/** Stops after `limit` members, unless `limit` is 0. */
function* intersect(
  context: CommandContext,
  sources: readonly Source[],
  { weights, aggregate }: Combination,
  limit = 0,
  copies = SORTED_SET_COPIES,
): Steps<ElementList> {
  const members = new ElementList(HASH_BYTES);
  const [first, ...others] = withWeights(sources, weights).sort(smallestFirst) as [WeightedSource, ...WeightedSource[]];
  const { tree } = first.source;
  const hasMember = ({ source }: WeightedSource): boolean => source.tree.advanceTo(tree);
  const trees = others.map(({ source }) => source.tree);
  // Redis replaces NaN only in the first input.
  const product = rulesAt(context.level).intersectsUndefinedScores ? plainProduct : weighted;
  yield* visitAlong(context, tree, trees, () => {
    if (!others.every(hasMember)) return true;
    let score = weighted(first.source.score(), first.weight);
    for (const { source, weight } of others) score = combined(score, product(source.score(), weight), aggregate);
    members.addCurrent(tree, scoreKey(score, scoreBuffer));
    chargeForLast(context, members, copies);
    return members.count !== limit;
  });
  return members;
}

function* subtract(context: CommandContext, [first, ...others]: readonly Source[]): Steps<ElementList> {
  const members = new ElementList(HASH_BYTES);
  const { tree, score } = first as Source;
  const trees = others.map((other) => other.tree);
  yield* visitAlong(context, tree, trees, () => {
    // The name is read before the score, because the order of page reads can affect the charges.
    if (others.some((other) => other.tree.advanceTo(tree))) return true;
    members.add(tree.key, tree.name, scoreKey(score(), scoreBuffer));
    chargeForLast(context, members, SORTED_SET_COPIES);
    return true;
  });
  return members;
}

function combine(
  context: CommandContext,
  slot: Slot,
  operation: Operation,
  given: Combination,
  target?: Uint8Array,
): Steps<ElementList> {
  function* steps(): Steps<ElementList> {
    let sources = sourcesOf(context, slot, given.keys, operation, target);
    // COUNT is the sum of the weights.
    if (given.aggregate === "count") sources = sources.map((source) => ({ ...source, score: () => 1 }));
    if (operation === "union") return yield* union(context, sources, given);
    return yield* operation === "inter" ? intersect(context, sources, given) : subtract(context, sources);
  }
  return withTemporaryMemoryInSteps(context, steps());
}

const combineAndReply = (name: string, operation: Operation): StepFields =>
  alwaysInSteps(function* (context, slot, args) {
    const given = combination(name, operation, args, 0, rulesAt(context.level));
    const stepElements = stepElementsOf(context);
    const found = yield* combine(context, slot, operation, given);
    checkItemsSize(context, found.count);
    const members = yield* keyedByScore(found, found.insertionOrder(), stepElements);
    const order = yield* members.sorted(stepElements);
    const reply = new ReplyItems(context);
    const entries: (readonly [Reply, Reply])[] = [];
    yield* inRanges(order.length, stepElements, (from, to) => {
      for (let i = from; i < to; i += 1) {
        const at = order[i] as number;
        reply.bulk(members.nameOf(at));
        if (given.withScores) entries.push([reply.items[i] as Reply, double(scoreOfKey(members.keyOf(at)))]);
      }
    });
    return given.withScores ? { type: "pairs", entries } : array(reply.items);
  });

const combineAndStore = (name: string, operation: Operation): StepFields =>
  alwaysInSteps(function* (context, slot, args) {
    const given = combination(name, operation, args, 1, rulesAt(context.level));
    const members = yield* combine(context, slot, operation, given, arg(args, 0));
    return yield* storeMembers(context, slot, arg(args, 0), SORTED_SET, members);
  });

/** Implements ZINTERCARD. */
function* countIntersection(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const { keys, limit } = cardOptions(args);
  const given: Combination = { keys, weights: keys.map(() => 1), aggregate: "sum", withScores: false };
  return integer((yield* intersect(context, sourcesOf(context, slot, keys, "inter"), given, limit, 1)).count);
}

/** Parses `numkeys key [key ...] [LIMIT limit]` for ZINTERCARD and SINTERCARD. */
export function cardOptions(args: Args): { readonly keys: Args; readonly limit: number } {
  const { keys, end } = parseNumkeys(args, 0, NUMKEYS_POSITIVE, NUMKEYS_POSITIVE, TOO_MANY_KEYS);
  if (end === args.length) return { keys, limit: 0 };
  if (args.length !== end + 2 || word(arg(args, end)) !== "limit") throwSyntaxError();
  return { keys, limit: parseIntegerAtLeast(arg(args, end + 1), 0, LIMIT_NEGATIVE) };
}

export const combineCommands: readonly CommandSpec[] = defineCommands("sorted-set", [
  {
    name: "zunion",
    syntax:
      "ZUNION numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>] [WITHSCORES]",
    summary: "Returns the union of sorted sets.",
    since: "6.2.0",
    complexity: "O(N log N) for N members in all sets",
    duration: "long",
    opcode: 370,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...numkeysLayout(0),
    check: toCheck((args, rules) => combination("zunion", "union", args, 0, rules)),
    ...combineAndReply("zunion", "union"),
  },
  {
    name: "zinter",
    syntax:
      "ZINTER numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>] [WITHSCORES]",
    summary: "Returns the intersection of sorted sets.",
    since: "6.2.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    duration: "long",
    opcode: 371,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...numkeysLayout(0),
    check: toCheck((args, rules) => combination("zinter", "inter", args, 0, rules)),
    ...combineAndReply("zinter", "inter"),
  },
  {
    name: "zdiff",
    syntax: "ZDIFF numkeys key [key ...] [WITHSCORES]",
    summary: "Returns the members of the first sorted set that are in none of the others.",
    since: "6.2.0",
    complexity: "O(N K log M) for K sets, of which the first has N members and the largest has M",
    duration: "long",
    opcode: 372,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...numkeysLayout(0),
    check: toCheck((args, rules) => combination("zdiff", "diff", args, 0, rules)),
    ...combineAndReply("zdiff", "diff"),
  },
  {
    name: "zunionstore",
    syntax:
      "ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>]",
    summary: "Stores the union of sorted sets and returns its size.",
    since: "2.0.0",
    complexity: "O(N log N) for N members in all sets",
    duration: "long",
    opcode: 373,
    level: 2,
    arity: -4,
    flags: ["write", "denyoom"],
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("zunionstore"),
    ...numkeysLayout(1, true),
    check: toCheck((args, rules) => combination("zunionstore", "union", args, 1, rules)),
    ...combineAndStore("zunionstore", "union"),
  },
  {
    name: "zinterstore",
    syntax:
      "ZINTERSTORE destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>]",
    summary: "Stores the intersection of sorted sets and returns its size.",
    since: "2.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    duration: "long",
    opcode: 374,
    level: 2,
    arity: -4,
    flags: ["write", "denyoom"],
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("zinterstore"),
    ...numkeysLayout(1, true),
    check: toCheck((args, rules) => combination("zinterstore", "inter", args, 1, rules)),
    ...combineAndStore("zinterstore", "inter"),
  },
  {
    name: "zdiffstore",
    syntax: "ZDIFFSTORE destination numkeys key [key ...]",
    summary: "Stores the result of ZDIFF and returns its size.",
    since: "6.2.0",
    complexity: "O(N K log M) for K sets, of which the first has N members and the largest has M",
    duration: "long",
    opcode: 375,
    level: 2,
    arity: -4,
    flags: ["write", "denyoom"],
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("zdiffstore"),
    ...numkeysLayout(1, true),
    check: toCheck((args, rules) => combination("zdiffstore", "diff", args, 1, rules)),
    ...combineAndStore("zdiffstore", "diff"),
  },
  {
    name: "zintercard",
    syntax: "ZINTERCARD numkeys key [key ...] [LIMIT limit]",
    summary: "Returns the size of the intersection of sorted sets. Counting stops at the limit.",
    since: "7.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    duration: "long",
    opcode: 376,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["integer"],
    check: toCheck(cardOptions),
    ...numkeysLayout(0),
    ...alwaysInSteps((context, slot, args) =>
      withTemporaryMemoryInSteps(context, countIntersection(context, slot, args)),
    ),
  },
]);
