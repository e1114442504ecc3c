import { EMPTY_BYTES, inRanges, type Rules, repeat, rulesAt, type Slot, type Steps } from "../../../../base/index.ts";
import { INT64_MIN, parseAnyInteger } from "../../machinery/arguments/integer-text.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { emits } from "../../machinery/events/rules.ts";
import { err } from "../../machinery/replies/errors.ts";
import { array, bulk, integer, replyObjectsMax } from "../../machinery/replies/replies.ts";
import { tooManyElements } from "../../machinery/replies/reply-errors.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps, stepElementsOf } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, NIL, OK, ONE_KEY, type Reply, ZERO } from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { chargeForMemory, withTemporaryMemoryInSteps } from "../collections/budget.ts";
import { type Collection, checkElementSize, findCollection } from "../collections/collection.ts";
import { InPlaceEditor } from "../collections/in-place-editor.ts";
import { largeLrange } from "../collections/large/reads.ts";
import { commit } from "../collections/large/trees.ts";
import { parseInteger, parseIntegerAtLeast } from "../collections/members.ts";
import { packer } from "../collections/packer.ts";
import { checkPackedSize } from "../collections/reply-size.ts";
import { LIST } from "../collections/types.ts";

type Args = readonly Uint8Array[];

const NO_SUCH_KEY = err("no such key");
const OUT_OF_RANGE = err("index out of range");
const COUNT_NEGATIVE = err("COUNT can't be negative");
const MAXLEN_NEGATIVE = err("MAXLEN can't be negative");
const RANK_OUT_OF_RANGE = err("value is out of range, value must between -9223372036854775807 and 9223372036854775807");
const RANK_ZERO = err(
  "RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list",
);

/** Resolves a negative index, which counts from the end. */
const absolute = (index: number, count: number): number => (index < 0 ? index + count : index);

/** The fast path for reads. `CollectionReader` explains why it is an editor. */
const reader = new InPlaceEditor(LIST);

function range(context: CommandContext, slot: Slot, args: Args): Reply {
  const [first, last] = [parseInteger(arg(args, 1)), parseInteger(arg(args, 2))];
  if (!reader.find(context, slot, arg(args, 0))) return array([]);
  const { tree } = reader;
  const from = Math.max(0, absolute(first, tree.count));
  const to = Math.min(tree.count, absolute(last, tree.count) + 1);
  checkPackedSize(context, to - from);
  packer.begin(context);
  let exists = from < to && tree.seekAt(from);
  for (let left = to - from; exists && left > 0; left -= 1) {
    packer.value(tree);
    exists = left > 1 && tree.next();
  }
  return packer.items("array", Math.max(0, to - from));
}

function elementAt(context: CommandContext, slot: Slot, args: Args): Reply {
  const given = parseInteger(arg(args, 1));
  const count = reader.count(context, slot, arg(args, 0));
  const index = absolute(given, count);
  if (index < 0 || index >= count) return NIL;
  reader.tree.seekAt(index);
  return bulk(reader.tree.value);
}

function trim(context: CommandContext, slot: Slot, args: Args): Reply {
  const [first, last] = [parseInteger(arg(args, 1)), parseInteger(arg(args, 2))];
  const list = findCollection(context, slot, arg(args, 0), LIST);
  if (list === undefined) return OK;
  const { tree } = list;
  const from = Math.max(0, absolute(first, tree.count));
  const to = Math.min(tree.count, absolute(last, tree.count) + 1);
  if (from >= to) tree.clear();
  else {
    tree.removeRange(to, tree.count);
    tree.removeRange(0, from);
  }
  list.save();
  return OK;
}

/** Calls `found` with the index of each element that equals `element`, until `found` returns false. */
function eachEqual(
  { tree, context }: Collection,
  element: Uint8Array,
  isBackwards: boolean,
  found: (index: number) => boolean,
  examinedMax: number = Number.POSITIVE_INFINITY,
): Steps {
  let exists = tree.seekAt(isBackwards ? tree.count - 1 : 0);
  let examined = 0;
  return repeat(stepElementsOf(context), () => {
    if (!exists || examined >= examinedMax) return false;
    if (tree.hasValue(element) && !found(isBackwards ? tree.count - 1 - examined : examined)) return false;
    exists = isBackwards ? tree.previous() : tree.next();
    examined += 1;
    return true;
  });
}

/** The memory of a number in an array, including the copy that is made while the array grows. */
const INDEX_BYTES = 24;

function* removeEqual(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const count = parseInteger(arg(args, 1));
  const list = findCollection(context, slot, arg(args, 0), LIST);
  if (list === undefined) return ZERO;
  const indexes: number[] = [];
  const collect = (index: number): boolean => {
    chargeForMemory(context, INDEX_BYTES);
    return indexes.push(index) !== Math.abs(count);
  };
  yield* withTemporaryMemoryInSteps(context, eachEqual(list, arg(args, 2), count < 0, collect));
  // Remove in descending order, so that the remaining indexes stay valid.
  if (count >= 0) indexes.reverse();
  yield* inRanges(indexes.length, stepElementsOf(context), (from, to) => {
    for (const index of indexes.slice(from, to)) list.tree.removeRange(index, index + 1);
  });
  if (indexes.length > 0) commit(list);
  return integer(indexes.length);
}

function setAt(context: CommandContext, slot: Slot, args: Args): Reply {
  const list = findCollection(context, slot, arg(args, 0), LIST);
  if (list === undefined) throw new ReplyError(NO_SUCH_KEY);
  const index = absolute(parseInteger(arg(args, 1)), list.tree.count);
  if (index < 0 || index >= list.tree.count) throw new ReplyError(OUT_OF_RANGE);
  checkElementSize(context.level, EMPTY_BYTES, arg(args, 2));
  list.tree.seekAt(index);
  list.tree.replace(arg(args, 2));
  list.save();
  return OK;
}

function insertOptions(args: Args): boolean {
  const where = word(arg(args, 1));
  if (where !== "before" && where !== "after") throwSyntaxError();
  return where === "after";
}

function* insertBeside(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const isAfter = insertOptions(args);
  const list = findCollection(context, slot, arg(args, 0), LIST);
  if (list === undefined) return ZERO;
  let pivotIndex = -1;
  yield* eachEqual(list, arg(args, 2), false, (index) => {
    pivotIndex = index;
    return false;
  });
  if (pivotIndex < 0) return integer(-1);
  list.insertAt(pivotIndex + (isAfter ? 1 : 0), arg(args, 3));
  commit(list);
  return integer(list.tree.count);
}

interface PositionOptions {
  readonly rank: number;
  /** The number of matches to return. 0 means all, and undefined means one match that is not wrapped in an array. */
  readonly count: number | undefined;
  readonly lengthMax: number;
}

function positionOptions(args: Args, rules: Rules): PositionOptions {
  let rank = 1;
  let count: number | undefined;
  let lengthMax = 0;
  for (let at = 2; at < args.length; at += 2) {
    const option = word(arg(args, at));
    if (at + 1 === args.length) throwSyntaxError();
    if (option === "rank") {
      rank = parseInteger(arg(args, at + 1));
      if (rank === 0) throw new ReplyError(RANK_ZERO);
      if (rules.checksRankRange && parseAnyInteger(arg(args, at + 1)) === INT64_MIN)
        throw new ReplyError(RANK_OUT_OF_RANGE);
    } else if (option === "count") count = parseIntegerAtLeast(arg(args, at + 1), 0, COUNT_NEGATIVE);
    else if (option === "maxlen") lengthMax = parseIntegerAtLeast(arg(args, at + 1), 0, MAXLEN_NEGATIVE);
    else throwSyntaxError();
  }
  return { rank, count, lengthMax };
}

function* position(context: CommandContext, slot: Slot, args: Args): Steps<Reply> {
  const { rank, count, lengthMax } = positionOptions(args, rulesAt(context.level));
  const list = findCollection(context, slot, arg(args, 0), LIST);
  if (list === undefined) return count === undefined ? NIL : array([]);
  const indexes: number[] = [];
  const indexesMax = rulesAt(context.level).boundsReplyElements
    ? replyObjectsMax(context.replyBytesMax)
    : Number.POSITIVE_INFINITY;
  let toSkip = Math.abs(rank) - 1;
  yield* eachEqual(
    list,
    arg(args, 1),
    rank < 0,
    (index) => {
      if (indexes.length === indexesMax) throw new ReplyError(tooManyElements(indexesMax));
      toSkip -= 1;
      return toSkip >= 0 || indexes.push(index) !== (count ?? 1);
    },
    lengthMax === 0 ? undefined : lengthMax,
  );
  if (count !== undefined) return array(indexes.map(integer));
  return indexes[0] === undefined ? NIL : integer(indexes[0]);
}

export const indexCommands: readonly CommandSpec[] = defineCommands("list", [
  {
    name: "llen",
    syntax: "LLEN key",
    summary: "Returns the number of elements in a list.",
    since: "1.0.0",
    complexity: "O(1)",
    duration: "lookup",
    opcode: 409,
    level: 2,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO"],
    replies: ["integer"],
    run: (context, slot, args) => integer(reader.count(context, slot, arg(args, 0))),
  },
  {
    name: "lindex",
    syntax: "LINDEX key index",
    summary: "Returns the element at an index. Negative indexes count from the tail.",
    since: "1.0.0",
    complexity: "O(log N) for a list of N elements",
    duration: "short",
    opcode: 410,
    level: 2,
    arity: 3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk", "nil"],
    check: toCheck((args) => parseInteger(arg(args, 1))),
    run: elementAt,
  },
  {
    name: "lrange",
    syntax: "LRANGE key start stop",
    summary: "Returns the elements between two inclusive indexes.",
    since: "1.0.0",
    complexity: "O(log N + M) to return M of N elements",
    duration: "long",
    opcode: 411,
    level: 2,
    arity: 4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    check: toCheck((args) => [parseInteger(arg(args, 1)), parseInteger(arg(args, 2))]),
    run: range,
    inSteps: largeLrange,
  },
  {
    name: "ltrim",
    syntax: "LTRIM key start stop",
    summary: "Keeps only the elements between two inclusive indexes. The rest is freed in the background.",
    since: "1.0.0",
    complexity: "O(log N) for a list of N elements",
    duration: "short",
    opcode: 412,
    level: 2,
    arity: 4,
    flags: ["write"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["simple"],
    events: emits("ltrim"),
    check: toCheck((args) => [parseInteger(arg(args, 1)), parseInteger(arg(args, 2))]),
    run: trim,
  },
  {
    name: "lrem",
    syntax: "LREM key count element",
    summary:
      "Removes up to count occurrences of an element, from the head (count > 0) or the tail (count < 0). 0 removes " +
      "all.",
    since: "1.0.0",
    complexity: "O(N) for N scanned elements",
    duration: "long",
    opcode: 413,
    level: 2,
    arity: 4,
    flags: ["write"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: emits("lrem"),
    check: toCheck((args) => parseInteger(arg(args, 1))),
    ...alwaysInSteps(removeEqual),
  },
  {
    name: "lset",
    syntax: "LSET key index element",
    summary: "Replaces the element at an index.",
    since: "1.0.0",
    complexity: "O(log N) for a list of N elements",
    duration: "short",
    opcode: 414,
    level: 2,
    arity: 4,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["simple"],
    events: emits("lset"),
    run: setAt,
  },
  {
    name: "linsert",
    syntax: "LINSERT key <BEFORE | AFTER> pivot element",
    summary: "Inserts an element before or after the first occurrence of the pivot.",
    since: "2.2.0",
    complexity: "O(N) for N scanned elements",
    duration: "long",
    opcode: 415,
    level: 2,
    arity: 5,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: emits("linsert"),
    check: toCheck(insertOptions),
    ...alwaysInSteps(insertBeside),
  },
  {
    name: "lpos",
    syntax: "LPOS key element [RANK rank] [COUNT num-matches] [MAXLEN len]",
    summary: "Returns the indexes at which an element occurs.",
    since: "6.0.6",
    complexity: "O(N) for N scanned elements",
    duration: "long",
    opcode: 416,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["integer", "nil", "array"],
    check: toCheck(positionOptions),
    ...alwaysInSteps(position),
  },
]);
