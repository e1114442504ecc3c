import { bytesEqual, type Slot } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { LMOVE, LMPOP, RPOPLPUSH } from "../../machinery/events/collection-rules.ts";
import { emits } from "../../machinery/events/rules.ts";
import { LONG_WITH_LARGE_COUNT, longWithLargeCountOption } from "../../machinery/limits/duration.ts";
import { err } from "../../machinery/replies/errors.ts";
import { array, bulk, integer } from "../../machinery/replies/replies.ts";
import { toCheck } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import {
  type CommandContext,
  type CommandSpec,
  type Handler,
  NIL,
  NIL_ARRAY,
  ONE_KEY,
  type Reply,
  TWO_KEYS,
  ZERO,
} from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { Collection, findCollection, rowOf, saveAll } from "../collections/collection.ts";
import { defineEdit, type Edit, InPlaceEditor } from "../collections/in-place-editor.ts";
import { largePush } from "../collections/large/writes.ts";
import { parseIntegerAtLeast, popCount } from "../collections/members.ts";
import { NUMKEYS_POSITIVE, numkeysLayout, parseNumkeys } from "../collections/numkeys.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { checkItemsSize } from "../collections/reply-size.ts";
import { LIST } from "../collections/types.ts";

type Args = readonly Uint8Array[];
export type Side = "left" | "right";

const COUNT_POSITIVE = err("count should be greater than 0");

/** The slow path for pushes and pops. */
class List extends Collection {
  pop(side: Side): Reply {
    return take(this, side, 1)[0] as Reply;
  }
}

type AnyList = List | InPlaceEditor;

const edit: Edit<AnyList, Side> = defineEdit(
  new InPlaceEditor(LIST),
  (context, slot, key, row) => new List(context, slot, key, LIST, row),
);

const pushOne = (list: Collection | InPlaceEditor, side: Side, element: Uint8Array): void =>
  list.insertAt(side === "left" ? 0 : list.tree.count, element);

function pushAll(list: AnyList, args: Args, side: Side): Reply {
  const length = list.tree.count + args.length - 1;
  list.expectChanges(args.length - 1);
  for (let at = 1; at < args.length; at += 1) pushOne(list, side, arg(args, at));
  list.save();
  return integer(length);
}

const push =
  (side: Side, mustExist: boolean): Handler =>
  (context, slot, args) =>
    edit(context, slot, args, args.length === 2, pushAll, side, mustExist ? ZERO : undefined);

/** Removes and returns up to `count` elements from one end of the list. */
function take(list: Collection, side: Side, count: number): Reply[] {
  const { tree } = list;
  const { count: size } = tree;
  const taken = Math.min(count, size);
  checkItemsSize(list.context, taken);
  const found = new ReplyItems(list.context);
  let exists = taken > 0 && tree.seekAt(side === "left" ? 0 : size - 1);
  for (let left = taken; exists && left > 0; left -= 1) {
    const element = tree.stableValue;
    found.bulk(element);
    list.context.pops?.onPop(list.slot, list.key, { kind: LIST.kind, isLast: side === "right" }, element, size - taken);
    if (left > 1) exists = side === "left" ? tree.next() : tree.previous();
  }
  if (taken === 1) tree.remove();
  else if (side === "left") tree.removeRange(0, taken);
  else tree.removeRange(size - taken, size);
  return found.items as Reply[];
}

function popOne(list: AnyList, _args: Args, side: Side): Reply {
  const element = list.pop(side);
  list.save();
  return element;
}

const pop =
  (side: Side): Handler =>
  (context, slot, args) => {
    const count = popCount(args);
    if (count === undefined) return edit(context, slot, args, true, popOne, side, NIL);
    const list = findCollection(context, slot, arg(args, 0), LIST);
    if (list === undefined) return NIL_ARRAY;
    if (count === 0) return array([]);
    const items = take(list, side, count);
    list.save();
    return array(items);
  };

interface MultiPop {
  readonly keys: Args;
  readonly side: Side;
  readonly count: number;
}

function sideOf(text: Uint8Array): Side {
  const side = word(text);
  if (side !== "left" && side !== "right") throwSyntaxError();
  return side;
}

/** Parses `numkeys key [key ...] LEFT|RIGHT [COUNT count]` at position `at`. */
export function parseMultiPop(args: Args, at: number): MultiPop {
  const { keys, end } = parseNumkeys(args, at, NUMKEYS_POSITIVE);
  if (end >= args.length) throwSyntaxError();
  const side = sideOf(arg(args, end));
  if (args.length === end + 1) return { keys, side, count: 1 };
  if (args.length !== end + 3 || word(arg(args, end + 1)) !== "count") throwSyntaxError();
  return { keys, side, count: parseIntegerAtLeast(arg(args, end + 2), 1, COUNT_POSITIVE) };
}

export function popFromMany(context: CommandContext, slot: Slot, { keys, side, count }: MultiPop): Reply {
  for (const key of keys) {
    const list = findCollection(context, slot, key, LIST);
    if (list === undefined) continue;
    const items = take(list, side, count);
    list.save();
    return array([bulk(key), array(items)]);
  }
  return NIL_ARRAY;
}

export interface Move {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly fromSide: Side;
  readonly toSide: Side;
}

export const moveOf = (args: Args): Move => ({
  from: arg(args, 0),
  to: arg(args, 1),
  fromSide: sideOf(arg(args, 2)),
  toSide: sideOf(arg(args, 3)),
});

export const popAndPush = (args: Args): Move => ({
  from: arg(args, 0),
  to: arg(args, 1),
  fromSide: "right",
  toSide: "left",
});

export function moveElement(context: CommandContext, slot: Slot, { from, to, fromSide, toSide }: Move): Reply {
  const source = findCollection(context, slot, from, LIST);
  if (source === undefined) return NIL;
  const isSame = bytesEqual(from, to);
  const target = isSame ? source : new Collection(context, slot, to, LIST, rowOf(context, slot, to, LIST));
  const [element] = take(source, fromSide, 1) as [Reply & { type: "bulk" }];
  pushOne(target, toSide, element.bytes);
  saveAll(isSame ? [source] : [source, target]);
  return element;
}

export const pushPopCommands: readonly CommandSpec[] = defineCommands("list", [
  {
    name: "lpush",
    syntax: "LPUSH key element [element ...]",
    summary: "Adds elements at the head of a list and returns the new length.",
    since: "1.0.0",
    complexity: "O(M log N) to add M elements to a list of N",
    duration: "short",
    opcode: 400,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: emits("lpush"),
    run: push("left", false),
    inSteps: largePush("left", false),
  },
  {
    name: "rpush",
    syntax: "RPUSH key element [element ...]",
    summary: "Adds elements at the tail of a list and returns the new length.",
    since: "1.0.0",
    complexity: "O(M log N) to add M elements to a list of N",
    duration: "short",
    opcode: 401,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: emits("rpush"),
    run: push("right", false),
    inSteps: largePush("right", false),
  },
  {
    name: "lpushx",
    syntax: "LPUSHX key element [element ...]",
    summary: "Works like LPUSH, but only if the list exists.",
    since: "2.2.0",
    complexity: "O(M log N) to add M elements to a list of N",
    duration: "short",
    opcode: 402,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: emits("lpush"),
    run: push("left", true),
    inSteps: largePush("left", true),
  },
  {
    name: "rpushx",
    syntax: "RPUSHX key element [element ...]",
    summary: "Works like RPUSH, but only if the list exists.",
    since: "2.2.0",
    complexity: "O(M log N) to add M elements to a list of N",
    duration: "short",
    opcode: 403,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: emits("rpush"),
    run: push("right", true),
    inSteps: largePush("right", true),
  },
  {
    name: "lpop",
    syntax: "LPOP key [count]",
    summary: "Removes and returns elements from the head of a list.",
    since: "1.0.0",
    complexity: "O(log N + M) to pop M of N elements",
    duration: LONG_WITH_LARGE_COUNT,
    opcode: 404,
    level: 2,
    arity: -2,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access delete"],
    replies: ["bulk", "nil", "array", "nilArray"],
    events: emits("lpop"),
    check: toCheck(popCount),
    run: pop("left"),
  },
  {
    name: "rpop",
    syntax: "RPOP key [count]",
    summary: "Removes and returns elements from the tail of a list.",
    since: "1.0.0",
    complexity: "O(log N + M) to pop M of N elements",
    duration: LONG_WITH_LARGE_COUNT,
    opcode: 405,
    level: 2,
    arity: -2,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW access delete"],
    replies: ["bulk", "nil", "array", "nilArray"],
    events: emits("rpop"),
    check: toCheck(popCount),
    run: pop("right"),
  },
  {
    name: "lmpop",
    syntax: "LMPOP numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
    summary: "Pops elements from the first non-empty list.",
    since: "7.0.0",
    complexity: "O(log N + M) to pop M of N elements",
    duration: longWithLargeCountOption(3, "short"),
    opcode: 406,
    level: 2,
    arity: -4,
    flags: ["write"],
    keyUses: ["RW access delete"],
    replies: ["array", "nilArray"],
    events: LMPOP,
    check: toCheck((args) => parseMultiPop(args, 0)),
    ...numkeysLayout(0),
    run: (context, slot, args) => popFromMany(context, slot, parseMultiPop(args, 0)),
  },
  {
    name: "lmove",
    syntax: "LMOVE source destination <LEFT | RIGHT> <LEFT | RIGHT>",
    summary: "Pops an element from a list, pushes it onto the same or another list, and returns it.",
    since: "6.2.0",
    complexity: "O(log N) for a list of N elements",
    duration: "short",
    opcode: 407,
    level: 2,
    arity: 5,
    flags: ["write", "denyoom"],
    keys: TWO_KEYS,
    keyUses: ["RW access delete", "RW insert"],
    replies: ["bulk", "nil"],
    events: LMOVE,
    check: toCheck(moveOf),
    run: (context, slot, args) => moveElement(context, slot, moveOf(args)),
  },
  {
    name: "rpoplpush",
    syntax: "RPOPLPUSH source destination",
    summary: "Moves the tail of a list to the head of the same or another list, and returns the element.",
    since: "1.2.0",
    complexity: "O(log N) for a list of N elements",
    duration: "short",
    opcode: 408,
    level: 2,
    arity: 3,
    flags: ["write", "denyoom"],
    keys: TWO_KEYS,
    keyUses: ["RW access delete", "RW insert"],
    replies: ["bulk", "nil"],
    events: RPOPLPUSH,
    run: (context, slot, args) => moveElement(context, slot, popAndPush(args)),
  },
]);
