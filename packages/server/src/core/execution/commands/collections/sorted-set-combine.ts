import { type Level, type Rules, rulesAt, type Slot } from "../../../base/index.ts";
import {
  abortCommand,
  BufferedCollection,
  ElementBatch,
  forEachMerged,
  NO_STORE,
  type Tree,
} from "../../../storage/btree/index.ts";
import { RowKind } from "../../../storage/store/index.ts";
import { ReplyError, toCheck } from "../abort.ts";
import { defineCommands } from "../define.ts";
import { err, NOT_AN_INTEGER, WRONG_TYPE } from "../errors.ts";
import { stores } from "../events/rules.ts";
import { word } from "../keywords.ts";
import { array, integer } from "../replies.ts";
import { slotFor } from "../slots.ts";
import type { CommandContext, CommandSpec, Handler } from "../types.ts";
import { arg, throwSyntaxError } from "./arguments.ts";
import { withTemporaryMemory } from "./budget.ts";
import { Collection } from "./collection.ts";
import { parseIntegerAtLeast } from "./members.ts";
import { NUMKEYS_POSITIVE, numkeysLayout, parseNumkeys, TOO_MANY_KEYS } from "./numkeys.ts";
import { boundOf, inOrderOf, type Members } from "./rehash.ts";
import { ReplyItems } from "./reply-items.ts";
import { checkItemsSize } from "./reply-size.ts";
import { parseScore, SCORE_KEY_BYTES, scoreKey, scoreOfKey } from "./score.ts";
import { double, inOrderOfScores, SortedSet } from "./sorted-set.ts";
import { storeSet } from "./sorted-set-store.ts";
import { HASH_BYTES, SET, SORTED_SET } from "./types.ts";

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
  const inputs = keys.map((key, at): Members => {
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

function combined(one: number, other: number, how: Aggregate): number {
  if (how === "min") return Math.min(one, other);
  if (how === "max") return Math.max(one, other);
  const sum = one + other;
  return Number.isNaN(sum) ? 0 : sum;
}

/** Creates an empty result. Its members will be in hash order, and have score keys as values. */
const newResult = (): ElementBatch => new ElementBatch(HASH_BYTES, 8, SCORE_KEY_BYTES);

interface WeightedSource {
  readonly source: Source;
  readonly weight: number;
}

const withWeights = (sources: readonly Source[], weights: readonly number[]): WeightedSource[] =>
  sources.map((source, at) => ({ source, weight: weights[at] as number }));

/** Redis adds scores in this order. The order decides how a sum is rounded, and what infinities of both signs give. */
const smallestFirst = (one: WeightedSource, other: WeightedSource): number => one.source.count - other.source.count;

function union(sources: readonly Source[], { weights, aggregate }: Combination, level: Level): ElementBatch {
  const members = newResult();
  const order = withWeights(sources, weights);
  // Level 2 adds scores in the order of the keys, and its rules must not change.
  if (rulesAt(level).sumsSmallestSetFirst) order.sort(smallestFirst);
  const trees = order.map(({ source }) => source.tree);
  forEachMerged(trees, (indexes) => {
    let sum: number | undefined;
    for (const at of indexes) {
      const { source, weight } = order[at] as WeightedSource;
      const score = weighted(source.score(), weight);
      sum = sum === undefined ? score : combined(sum, score, aggregate);
    }
    const { key, name } = trees[indexes[0] as number] as Tree;
    members.add(key, name, scoreKey(sum as number));
  });
  return members;
}

/** Stops after `limit` members, unless `limit` is 0. */
function intersect(sources: readonly Source[], { weights, aggregate }: Combination, limit = 0): ElementBatch {
  const members = newResult();
  const [first, ...others] = withWeights(sources, weights).sort(smallestFirst) as [WeightedSource, ...WeightedSource[]];
  const { tree } = first.source;
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    if (!others.every(({ source }) => source.tree.advanceTo(tree))) continue;
    let score = weighted(first.source.score(), first.weight);
    for (const { source, weight } of others) score = combined(score, weighted(source.score(), weight), aggregate);
    members.add(tree.key, tree.name, scoreKey(score));
    if (members.count === limit) break;
  }
  return members;
}

function subtract([first, ...others]: readonly Source[]): ElementBatch {
  const members = newResult();
  const { tree, score } = first as Source;
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    if (!others.some((other) => other.tree.advanceTo(tree))) members.add(tree.key, tree.name, scoreKey(score()));
  }
  return members;
}

function combine(
  context: CommandContext,
  slot: Slot,
  operation: Operation,
  given: Combination,
  target?: Uint8Array,
): ElementBatch {
  return withTemporaryMemory(context, () => {
    let sources = sourcesOf(context, slot, given.keys, operation, target);
    // COUNT is the sum of the weights.
    if (given.aggregate === "count") sources = sources.map((source) => ({ ...source, score: () => 1 }));
    if (operation === "union") return union(sources, given, context.level);
    return operation === "inter" ? intersect(sources, given) : subtract(sources);
  });
}

const combineAndReply =
  (name: string, operation: Operation): Handler =>
  (context, slot, args) => {
    const given = combination(name, operation, args, 0, rulesAt(context.level));
    const members = inOrderOfScores(combine(context, slot, operation, given));
    checkItemsSize(context, members.count);
    const order = members.sorted();
    const reply = new ReplyItems(context);
    for (const at of order) reply.bulk(members.nameOf(at));
    if (!given.withScores) return array(reply.items);
    return {
      type: "pairs",
      entries: reply.items.map(
        (member, at) => [member, double(scoreOfKey(members.keyOf(order[at] as number)))] as const,
      ),
    };
  };

const combineAndStore =
  (name: string, operation: Operation): Handler =>
  (context, slot, args) => {
    const given = combination(name, operation, args, 1, rulesAt(context.level));
    const members = combine(context, slot, operation, given, arg(args, 0));
    return storeSet(context, slot, arg(args, 0), (set) => set.fill(members));
  };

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
    opcode: 370,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...numkeysLayout(0),
    check: toCheck((args, rules) => combination("zunion", "union", args, 0, rules)),
    run: combineAndReply("zunion", "union"),
  },
  {
    name: "zinter",
    syntax:
      "ZINTER numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>] [WITHSCORES]",
    summary: "Returns the intersection of sorted sets.",
    since: "6.2.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    opcode: 371,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...numkeysLayout(0),
    check: toCheck((args, rules) => combination("zinter", "inter", args, 0, rules)),
    run: combineAndReply("zinter", "inter"),
  },
  {
    name: "zdiff",
    syntax: "ZDIFF numkeys key [key ...] [WITHSCORES]",
    summary: "Returns the members of the first sorted set that are in none of the others.",
    since: "6.2.0",
    complexity: "O(N K log M) for K sets, of which the first has N members and the largest has M",
    opcode: 372,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["array", "pairs"],
    ...numkeysLayout(0),
    check: toCheck((args, rules) => combination("zdiff", "diff", args, 0, rules)),
    run: combineAndReply("zdiff", "diff"),
  },
  {
    name: "zunionstore",
    syntax:
      "ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>]",
    summary: "Stores the union of sorted sets and returns its size.",
    since: "2.0.0",
    complexity: "O(N log N) for N members in all sets",
    opcode: 373,
    level: 2,
    arity: -4,
    flags: ["write", "denyoom"],
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("zunionstore"),
    ...numkeysLayout(1, true),
    check: toCheck((args, rules) => combination("zunionstore", "union", args, 1, rules)),
    run: combineAndStore("zunionstore", "union"),
  },
  {
    name: "zinterstore",
    syntax:
      "ZINTERSTORE destination numkeys key [key ...] [WEIGHTS weight [weight ...]] [AGGREGATE <SUM | MIN | MAX | COUNT>]",
    summary: "Stores the intersection of sorted sets and returns its size.",
    since: "2.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    opcode: 374,
    level: 2,
    arity: -4,
    flags: ["write", "denyoom"],
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("zinterstore"),
    ...numkeysLayout(1, true),
    check: toCheck((args, rules) => combination("zinterstore", "inter", args, 1, rules)),
    run: combineAndStore("zinterstore", "inter"),
  },
  {
    name: "zdiffstore",
    syntax: "ZDIFFSTORE destination numkeys key [key ...]",
    summary: "Stores the result of ZDIFF and returns its size.",
    since: "6.2.0",
    complexity: "O(N K log M) for K sets, of which the first has N members and the largest has M",
    opcode: 375,
    level: 2,
    arity: -4,
    flags: ["write", "denyoom"],
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("zdiffstore"),
    ...numkeysLayout(1, true),
    check: toCheck((args, rules) => combination("zdiffstore", "diff", args, 1, rules)),
    run: combineAndStore("zdiffstore", "diff"),
  },
  {
    name: "zintercard",
    syntax: "ZINTERCARD numkeys key [key ...] [LIMIT limit]",
    summary: "Returns the size of the intersection of sorted sets. Counting stops at the limit.",
    since: "7.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    opcode: 376,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["integer"],
    check: toCheck(cardOptions),
    ...numkeysLayout(0),
    run: (context, slot, args) => {
      const { keys, limit } = cardOptions(args);
      const given: Combination = { keys, weights: keys.map(() => 1), aggregate: "sum", withScores: false };
      return withTemporaryMemory(context, () =>
        integer(intersect(sourcesOf(context, slot, keys, "inter"), given, limit).count),
      );
    },
  },
]);
