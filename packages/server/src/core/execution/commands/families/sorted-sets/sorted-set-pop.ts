import type { Slot } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { ZMPOP } from "../../machinery/events/collection-rules.ts";
import { emits } from "../../machinery/events/rules.ts";
import { LONG_WITH_LARGE_COUNT, longWithLargeCountOption } from "../../machinery/limits/duration.ts";
import { err } from "../../machinery/replies/errors.ts";
import { array, bulk } from "../../machinery/replies/replies.ts";
import { toCheck } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, type Handler, NIL_ARRAY, ONE_KEY, type Reply } from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { parseIntegerAtLeast, popCount } from "../collections/members.ts";
import { NUMKEYS_POSITIVE, numkeysLayout, parseNumkeys } from "../collections/numkeys.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { checkItemsSize } from "../collections/reply-size.ts";
import { scoreOfKey } from "./score.ts";
import { double, SortedSet } from "./sorted-set.ts";
import { eachFrom } from "./sorted-set-ranks.ts";

type Args = readonly Uint8Array[];

const COUNT_POSITIVE = err("count should be greater than 0");

export type Pair = readonly [Reply, Reply];

/** Removes and returns up to `count` members with the lowest or highest scores. */
function popMembers(set: SortedSet, count: number, isMax: boolean): Pair[] {
  const { count: size } = set.tree;
  const taken = Math.min(count, size);
  checkItemsSize(set.collection.context, taken);
  const found = new ReplyItems(set.collection.context);
  const entries: Pair[] = [];
  const { tree } = set;
  const { context, slot, key, type } = set.collection;
  eachFrom(tree, isMax ? size - 1 : 0, taken, isMax ? -1 : 1, () => {
    const { name } = tree;
    found.bulk(name);
    context.pops?.onPop(slot, key, { kind: type.kind, isLast: isMax }, name, size - taken);
    entries.push([bulk(name), double(scoreOfKey(tree.key))]);
  });
  set.removeRange(isMax ? size - taken : 0, isMax ? size : taken);
  if (taken > 0) set.collection.save();
  return entries;
}

const pop =
  (isMax: boolean): Handler =>
  (context, slot, args) => {
    const count = popCount(args);
    const set = SortedSet.find(context, slot, arg(args, 0));
    if (set === undefined) return array([]);
    const entries = popMembers(set, count ?? 1, isMax);
    return count === undefined ? array(entries.flat()) : { type: "pairs", entries };
  };

interface MultiPop {
  readonly keys: Args;
  readonly isMax: boolean;
  readonly count: number;
}

/** Parses `numkeys key [key ...] MIN|MAX [COUNT count]` at position `at`. */
export function parseMultiPop(args: Args, at: number): MultiPop {
  const { keys, end } = parseNumkeys(args, at, NUMKEYS_POSITIVE);
  const where = end < args.length ? word(arg(args, end)) : "";
  if (where !== "min" && where !== "max") throwSyntaxError();
  let count = 1;
  if (args.length > end + 1) {
    if (args.length !== end + 3 || word(arg(args, end + 1)) !== "count") throwSyntaxError();
    count = parseIntegerAtLeast(arg(args, end + 2), 1, COUNT_POSITIVE);
  }
  return { keys, isMax: where === "max", count };
}

export function popFromMany(context: CommandContext, slot: Slot, { keys, isMax, count }: MultiPop): Reply {
  for (const key of keys) {
    const set = SortedSet.find(context, slot, key);
    if (set === undefined) continue;
    return array([bulk(key), array(popMembers(set, count, isMax).map(array))]);
  }
  return NIL_ARRAY;
}

export const popCommands: readonly CommandSpec[] = defineCommands("sorted-set", [
  {
    name: "zpopmin",
    syntax: "ZPOPMIN key [count]",
    summary: "Removes and returns the members with the lowest scores.",
    since: "5.0.0",
    complexity: "O(M log N) to pop M of N members",
    duration: LONG_WITH_LARGE_COUNT,
    opcode: 348,
    level: 2,
    arity: -2,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access delete"],
    replies: ["array", "pairs"],
    events: emits("zpopmin"),
    check: toCheck(popCount),
    run: pop(false),
  },
  {
    name: "zpopmax",
    syntax: "ZPOPMAX key [count]",
    summary: "Removes and returns the members with the highest scores.",
    since: "5.0.0",
    complexity: "O(M log N) to pop M of N members",
    duration: LONG_WITH_LARGE_COUNT,
    opcode: 349,
    level: 2,
    arity: -2,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access delete"],
    replies: ["array", "pairs"],
    events: emits("zpopmax"),
    check: toCheck(popCount),
    run: pop(true),
  },
  {
    name: "zmpop",
    syntax: "ZMPOP numkeys key [key ...] <MIN | MAX> [COUNT count]",
    summary: "Pops the members with the lowest or highest scores from the first non-empty sorted set.",
    since: "7.0.0",
    complexity: "O(M log N) to pop M of N members",
    duration: longWithLargeCountOption(3, "short"),
    opcode: 350,
    level: 2,
    arity: -4,
    flags: ["write"],
    keyUses: ["RW access delete"],
    replies: ["array", "nilArray"],
    events: ZMPOP,
    check: toCheck((args) => parseMultiPop(args, 0)),
    ...numkeysLayout(0),
    run: (context, slot, args) => popFromMany(context, slot, parseMultiPop(args, 0)),
  },
]);
