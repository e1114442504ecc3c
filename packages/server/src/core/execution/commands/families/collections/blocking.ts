import { latin1, latin1Bytes, type Rules } from "../../../../base/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import {
  secondsOutOfRange,
  TIMEOUT_NEGATIVE,
  TIMEOUT_NOT_A_FLOAT,
  TIMEOUT_TEXT_BYTES_MAX,
} from "../../machinery/arguments/timeouts.ts";
import { LMOVE, LMPOP, RPOPLPUSH, ZMPOP } from "../../machinery/events/collection-rules.ts";
import { emits } from "../../machinery/events/rules.ts";
import { longWithLargeCountOption } from "../../machinery/limits/duration.ts";
import { array } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { defineCommands, type KeyLayout, type ShardCommand } from "../../machinery/spec/define.ts";
import { type BlockingRequest, type CommandSpec, type Handler, NIL_ARRAY, type Reply, TWO_KEYS } from "../../types.ts";
import {
  moveElement,
  moveOf,
  parseMultiPop as parseListPop,
  popAndPush,
  popFromMany as popFromLists,
  type Side,
} from "../lists/list-push-pop.ts";
import { parseMultiPop as parseSortedSetPop, popFromMany } from "../sorted-sets/sorted-set-pop.ts";
import { arg } from "./arguments.ts";
import { numkeysLayout } from "./numkeys.ts";

type Args = readonly Uint8Array[];

const SECONDS = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i;
/** Longer timeouts are treated as infinite. */
const SECONDS_MAX = 2 ** 32;

/** Parses a timeout in seconds and returns it in milliseconds. 0 means no timeout. */
function parseTimeout(text: Uint8Array): number {
  const given = text.length > TIMEOUT_TEXT_BYTES_MAX ? "" : latin1(text);
  const seconds = SECONDS.test(given) ? Number(given) : Number.NaN;
  if (!Number.isFinite(seconds)) throw new ReplyError(TIMEOUT_NOT_A_FLOAT);
  if (seconds < 0) throw new ReplyError(TIMEOUT_NEGATIVE);
  return seconds > SECONDS_MAX ? 0 : Math.ceil(seconds * 1_000);
}

const last = (args: Args): Uint8Array => arg(args, args.length - 1);
const keysBefore = (args: Args): Args => args.slice(0, -1);

/**
 * Implements BLPOP and BRPOP: pops one element from the first non-empty list, and replies with the key and the element.
 */
const popFirst =
  (side: Side): Handler =>
  (context, slot, args) => {
    const taken = popFromLists(context, slot, { keys: keysBefore(args), side, count: 1 });
    const [key, items] = itemsOf(taken);
    return key === undefined || items === undefined ? NIL_ARRAY : array([key, ...itemsOf(items)]);
  };

const popByScore =
  (isMax: boolean): Handler =>
  (context, slot, args) => {
    const taken = popFromMany(context, slot, { keys: keysBefore(args), isMax, count: 1 });
    const [key, items] = itemsOf(taken);
    return key === undefined || items === undefined ? NIL_ARRAY : array([key, ...itemsOf(itemsOf(items)[0] as Reply)]);
  };

const itemsOf = (reply: Reply): readonly Reply[] => (reply.type === "array" ? reply.items : []);

/** Describes how a command of the form `key [key ...] timeout` blocks until it can pop one element. */
const blocksForOne =
  (kind: RowKind) =>
  (args: Args): BlockingRequest => {
    const keys = keysBefore(args);
    return { kind, keys, timeoutMs: parseTimeout(last(args)), countMax: 1, from: (at) => [arg(keys, at), last(args)] };
  };

const LIST_KEYS = blocksForOne(RowKind.list);
const SORTED_KEYS = blocksForOne(RowKind.sortedSet);
/** For BLMOVE and BRPOPLPUSH, which wait only for their source. */
const FIRST_KEY = (args: Args): BlockingRequest => ({ ...LIST_KEYS([arg(args, 0), last(args)]), from: () => args });

type Blocks = NonNullable<CommandSpec["blocks"]>;
type BlockingFields = Pick<ShardCommand, "blocks" | "check">;

/**
 * Returns the fields that make a command a blocking one. From format level 3 on, the timeout must also be in range. As
 * in Valkey, that is checked last.
 */
function blockingFields(blocks: Blocks, parse: (args: Args) => unknown = blocks, timeoutOf = last): BlockingFields {
  const checkSyntax = toCheck((args) => parse(args));
  const check = (args: Args, rules: Rules): Reply | undefined => {
    const failure = checkSyntax(args, rules);
    if (!rules.checksTimeoutsStrictly) return failure;
    if (failure !== undefined && failure !== TIMEOUT_NOT_A_FLOAT) return failure;
    return secondsOutOfRange(timeoutOf(args)) ?? failure;
  };
  return { blocks, check };
}

const ONE = latin1Bytes("1");
const COUNT = latin1Bytes("COUNT");

/**
 * Works like `blockingFields` for BLMPOP and BZMPOP, whose arguments are `timeout numkeys key [key ...] side [COUNT
 * count]`.
 */
const timeoutFirst = (
  kind: RowKind,
  parse: (args: Args) => { readonly keys: Args; readonly count: number },
): BlockingFields & KeyLayout => {
  const blocks: Blocks = (args) => {
    const { keys, count } = parse(args);
    const end = arg(args, 2 + keys.length);
    const from = (at: number, most: number): Args => [
      arg(args, 0),
      ONE,
      arg(keys, at),
      end,
      COUNT,
      latin1Bytes(`${Math.min(count, most)}`),
    ];
    return { kind, keys, timeoutMs: parseTimeout(arg(args, 0)), countMax: count, from };
  };
  return { ...numkeysLayout(1), ...blockingFields(blocks, blocks, (args) => arg(args, 0)) };
};

const listCommands: readonly CommandSpec[] = defineCommands("list", [
  {
    name: "blpop",
    syntax: "BLPOP key [key ...] timeout",
    summary: "Pops the head of the first non-empty list. Blocks for up to timeout seconds while all are empty.",
    since: "2.0.0",
    complexity: "O(log N) for a list of N elements",
    duration: "short",
    opcode: 420,
    level: 2,
    arity: -3,
    flags: ["write", "noscript", "blocking"],
    keys: { first: 1, last: -2, step: 1 },
    keyUses: ["RW access delete"],
    replies: ["array", "nilArray"],
    events: emits("lpop"),
    ...blockingFields(LIST_KEYS),
    run: popFirst("left"),
  },
  {
    name: "brpop",
    syntax: "BRPOP key [key ...] timeout",
    summary: "Pops the tail of the first non-empty list. Blocks for up to timeout seconds while all are empty.",
    since: "2.0.0",
    complexity: "O(log N) for a list of N elements",
    duration: "short",
    opcode: 421,
    level: 2,
    arity: -3,
    flags: ["write", "noscript", "blocking"],
    keys: { first: 1, last: -2, step: 1 },
    keyUses: ["RW access delete"],
    replies: ["array", "nilArray"],
    events: emits("rpop"),
    ...blockingFields(LIST_KEYS),
    run: popFirst("right"),
  },
  {
    name: "brpoplpush",
    syntax: "BRPOPLPUSH source destination timeout",
    summary: "Works like RPOPLPUSH, but blocks for up to timeout seconds while the source is empty.",
    since: "2.2.0",
    complexity: "O(log N) for a list of N elements",
    duration: "short",
    opcode: 422,
    level: 2,
    arity: 4,
    flags: ["write", "denyoom", "noscript", "blocking"],
    keys: TWO_KEYS,
    keyUses: ["RW access delete", "RW insert"],
    replies: ["bulk", "nil", "nilArray"],
    events: RPOPLPUSH,
    ...blockingFields(FIRST_KEY),
    run: (context, slot, args) => moveElement(context, slot, popAndPush(args)),
  },
  {
    name: "blmove",
    syntax: "BLMOVE source destination <LEFT | RIGHT> <LEFT | RIGHT> timeout",
    summary: "Works like LMOVE, but blocks for up to timeout seconds while the source is empty.",
    since: "6.2.0",
    complexity: "O(log N) for a list of N elements",
    duration: "short",
    opcode: 423,
    level: 2,
    arity: 6,
    flags: ["write", "denyoom", "noscript", "blocking"],
    keys: TWO_KEYS,
    keyUses: ["RW access delete", "RW insert"],
    replies: ["bulk", "nil", "nilArray"],
    events: LMOVE,
    ...blockingFields(FIRST_KEY, (args) => [moveOf(args), FIRST_KEY(args)]),
    run: (context, slot, args) => moveElement(context, slot, moveOf(args)),
  },
  {
    name: "blmpop",
    syntax: "BLMPOP timeout numkeys key [key ...] <LEFT | RIGHT> [COUNT count]",
    summary: "Works like LMPOP, but blocks for up to timeout seconds while all lists are empty.",
    since: "7.0.0",
    complexity: "O(log N + M) to pop M of N elements",
    duration: longWithLargeCountOption(4, "short"),
    opcode: 424,
    level: 2,
    arity: -5,
    flags: ["write", "blocking"],
    keyUses: ["RW access delete"],
    replies: ["array", "nilArray"],
    events: LMPOP,
    ...timeoutFirst(RowKind.list, (args) => parseListPop(args, 1)),
    run: (context, slot, args) => popFromLists(context, slot, parseListPop(args, 1)),
  },
]);

const sortedSetCommands: readonly CommandSpec[] = defineCommands("sorted-set", [
  {
    name: "bzpopmin",
    syntax: "BZPOPMIN key [key ...] timeout",
    summary: "Runs ZPOPMIN on the first non-empty sorted set. Blocks for up to timeout seconds while all are empty.",
    since: "5.0.0",
    complexity: "O(log N) for a set of N members",
    duration: "short",
    opcode: 380,
    level: 2,
    arity: -3,
    flags: ["write", "noscript", "blocking", "fast"],
    keys: { first: 1, last: -2, step: 1 },
    keyUses: ["RW access delete"],
    replies: ["array", "nilArray"],
    events: emits("zpopmin"),
    ...blockingFields(SORTED_KEYS),
    run: popByScore(false),
  },
  {
    name: "bzpopmax",
    syntax: "BZPOPMAX key [key ...] timeout",
    summary: "Runs ZPOPMAX on the first non-empty sorted set. Blocks for up to timeout seconds while all are empty.",
    since: "5.0.0",
    complexity: "O(log N) for a set of N members",
    duration: "short",
    opcode: 381,
    level: 2,
    arity: -3,
    flags: ["write", "noscript", "blocking", "fast"],
    keys: { first: 1, last: -2, step: 1 },
    keyUses: ["RW access delete"],
    replies: ["array", "nilArray"],
    events: emits("zpopmax"),
    ...blockingFields(SORTED_KEYS),
    run: popByScore(true),
  },
  {
    name: "bzmpop",
    syntax: "BZMPOP timeout numkeys key [key ...] <MIN | MAX> [COUNT count]",
    summary: "Works like ZMPOP, but blocks for up to timeout seconds while all sorted sets are empty.",
    since: "7.0.0",
    complexity: "O(M log N) to pop M of N members",
    duration: longWithLargeCountOption(4, "short"),
    opcode: 382,
    level: 2,
    arity: -5,
    flags: ["write", "blocking"],
    keyUses: ["RW access delete"],
    replies: ["array", "nilArray"],
    events: ZMPOP,
    ...timeoutFirst(RowKind.sortedSet, (args) => parseSortedSetPop(args, 1)),
    run: (context, slot, args) => popFromMany(context, slot, parseSortedSetPop(args, 1)),
  },
]);

/**
 * Blocking pops. The handlers never block: they reply with null, and the client's node then waits
 * (`service/keyspace/blocking.ts`).
 */
export const blockingCommands: readonly CommandSpec[] = [...listCommands, ...sortedSetCommands];
