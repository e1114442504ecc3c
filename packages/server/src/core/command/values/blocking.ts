import { latin1, latin1Bytes } from "../../base/index.ts";
import { RowKind } from "../../store/index.ts";
import { array } from "../replies.ts";
import { secondsOutOfRange, TIMEOUT_NEGATIVE, TIMEOUT_NOT_A_FLOAT, TIMEOUT_TEXT_BYTES_MAX } from "../timeouts.ts";
import { type Blocking, type CommandSpec, NIL_ARRAY, type Reply } from "../types.ts";
import {
  manyPop as manyElements,
  moveElement,
  moveOf,
  popAndPush,
  type Side,
  popFromMany as takeFromMany,
} from "./list-ends.ts";
import { keysBehindNumber } from "./numbered-keys.ts";
import { manyPop as manyMembers, popFromMany } from "./sorted-set-basic.ts";
import { Refusal } from "./value.ts";
import { arg, command, type ValueCommand, valueCommands } from "./value-command.ts";

type Args = readonly Uint8Array[];

const SECONDS = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i;
/** Longer ones are for ever. */
const SECONDS_MAX = 2 ** 32;

/** Milliseconds; 0: for ever. */
export function parseTimeout(text: Uint8Array): number {
  const given = text.length > TIMEOUT_TEXT_BYTES_MAX ? "" : latin1(text);
  const seconds = SECONDS.test(given) ? Number(given) : Number.NaN;
  if (!Number.isFinite(seconds)) throw new Refusal(TIMEOUT_NOT_A_FLOAT);
  if (seconds < 0) throw new Refusal(TIMEOUT_NEGATIVE);
  return seconds > SECONDS_MAX ? 0 : Math.ceil(seconds * 1_000);
}

const last = (args: Args): Uint8Array => arg(args, args.length - 1);
const keysBefore = (args: Args): Args => args.slice(0, -1);

/** The first element or member of the first key that has some: the key, and what `take` answers of it. */
const popFirst =
  (side: Side): ValueCommand["run"] =>
  (context, slot, args) => {
    const taken = takeFromMany(context, slot, { keys: keysBefore(args), side, count: 1 });
    const [key, items] = itemsOf(taken);
    return key === undefined || items === undefined ? NIL_ARRAY : array([key, ...itemsOf(items)]);
  };

const popBest =
  (isMax: boolean): ValueCommand["run"] =>
  (context, slot, args) => {
    const taken = popFromMany(context, slot, { keys: keysBefore(args), isMax, count: 1 });
    const [key, items] = itemsOf(taken);
    return key === undefined || items === undefined ? NIL_ARRAY : array([key, ...itemsOf(itemsOf(items)[0] as Reply)]);
  };

const itemsOf = (reply: Reply): readonly Reply[] => (reply.type === "array" ? reply.items : []);

/** One member of the first key that has some; the time comes last. */
const waitsForOne =
  (kind: RowKind) =>
  (args: Args): Blocking => {
    const keys = keysBefore(args);
    return { kind, keys, timeoutMs: parseTimeout(last(args)), most: 1, from: (at) => [arg(keys, at), last(args)] };
  };

const LIST_KEYS = waitsForOne(RowKind.list);
const SORTED_KEYS = waitsForOne(RowKind.sortedSet);
const FIRST_KEY = (args: Args): Blocking => ({ ...LIST_KEYS([arg(args, 0), last(args)]), from: () => args });

const TAKE = "RW access delete";
const MOVE = [TAKE, "RW insert"];
const TAKEN = "O(M log N) with M elements that are taken and N in the key";
const UNTIL = "waits until there is one, or for so many seconds";
const ALL_BUT_LAST = { keys: { first: 1, last: -2, step: 1 } } as const;
const TWO = { keys: { first: 1, last: 2, step: 1 } } as const;

type Blocks = NonNullable<CommandSpec["blocks"]>;
const checked = (blocks: Blocks): Pick<ValueCommand, "blocks" | "parse"> => ({ blocks, parse: blocks });

const ONE = latin1Bytes("1");
const COUNT = latin1Bytes("COUNT");

/** The timeout comes first, then the number of keys; behind them stands from which end, and how many. */
const timeoutFirst = (
  kind: RowKind,
  parse: (args: Args) => { readonly keys: Args; readonly count: number },
): Partial<ValueCommand> => ({
  ...keysBehindNumber(1),
  ...checked((args) => {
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
    return { kind, keys, timeoutMs: parseTimeout(arg(args, 0)), most: count, from };
  }),
});

const listCommands: readonly ValueCommand[] = [
  command(
    "blpop",
    420,
    -3,
    "write noscript blocking",
    "2.0.0",
    "array nilArray",
    TAKEN,
    TAKE,
    `As LPOP from the first list that has an element; ${UNTIL}.`,
    popFirst("left"),
    { ...ALL_BUT_LAST, ...checked(LIST_KEYS) },
  ),
  command(
    "brpop",
    421,
    -3,
    "write noscript blocking",
    "2.0.0",
    "array nilArray",
    TAKEN,
    TAKE,
    `As RPOP from the first list that has an element; ${UNTIL}.`,
    popFirst("right"),
    { ...ALL_BUT_LAST, ...checked(LIST_KEYS) },
  ),
  command(
    "brpoplpush",
    422,
    4,
    "write denyoom noscript blocking",
    "2.2.0",
    "bulk nil nilArray",
    TAKEN,
    MOVE,
    `As RPOPLPUSH; ${UNTIL}.`,
    (context, slot, args) => moveElement(context, slot, popAndPush(args)),
    { ...TWO, ...checked(FIRST_KEY) },
  ),
  command(
    "blmove",
    423,
    6,
    "write denyoom noscript blocking",
    "6.2.0",
    "bulk nil nilArray",
    TAKEN,
    MOVE,
    `As LMOVE; ${UNTIL}.`,
    (context, slot, args) => moveElement(context, slot, moveOf(args)),
    { ...TWO, blocks: FIRST_KEY, parse: (args) => [moveOf(args), FIRST_KEY(args)] },
  ),
  command(
    "blmpop",
    424,
    -5,
    "write blocking",
    "7.0.0",
    "array nilArray",
    TAKEN,
    TAKE,
    `As LMPOP; ${UNTIL}, which come first.`,
    (context, slot, args) => takeFromMany(context, slot, manyElements(args, 1)),
    timeoutFirst(RowKind.list, (args) => manyElements(args, 1)),
  ),
];

const sortedSetCommands: readonly ValueCommand[] = [
  command(
    "bzpopmin",
    380,
    -3,
    "write noscript blocking fast",
    "5.0.0",
    "array nilArray",
    TAKEN,
    TAKE,
    `As ZPOPMIN from the first sorted set that has a member; ${UNTIL}.`,
    popBest(false),
    { ...ALL_BUT_LAST, ...checked(SORTED_KEYS) },
  ),
  command(
    "bzpopmax",
    381,
    -3,
    "write noscript blocking fast",
    "5.0.0",
    "array nilArray",
    TAKEN,
    TAKE,
    `As ZPOPMAX from the first sorted set that has a member; ${UNTIL}.`,
    popBest(true),
    { ...ALL_BUT_LAST, ...checked(SORTED_KEYS) },
  ),
  command(
    "bzmpop",
    382,
    -5,
    "write blocking",
    "7.0.0",
    "array nilArray",
    TAKEN,
    TAKE,
    `As ZMPOP; ${UNTIL}, which come first.`,
    (context, slot, args) => popFromMany(context, slot, manyMembers(args, 1)),
    timeoutFirst(RowKind.sortedSet, (args) => manyMembers(args, 1)),
  ),
];

/** From level 3 on a timeout must be in range. As in Valkey, it is the last argument to be checked. */
function withTimeoutInRange(spec: CommandSpec): CommandSpec {
  const checkFromLevel3 = (args: Args): Reply | undefined => {
    const refusal = spec.check?.(args);
    if (refusal !== undefined && refusal !== TIMEOUT_NOT_A_FLOAT) return refusal;
    // Where the keys follow their number, the timeout comes first.
    return secondsOutOfRange(spec.keysIn === undefined ? last(args) : arg(args, 0)) ?? refusal;
  };
  return { ...spec, checkFromLevel3 };
}

/** Of families "list" and "sorted-set": those that wait. What runs on a shard answers at once; the client's node waits (`keyspace/blocking`). */
export const blockingCommands: readonly CommandSpec[] = [
  ...valueCommands("list", listCommands),
  ...valueCommands("sorted-set", sortedSetCommands),
].map(withTimeoutInRange);
