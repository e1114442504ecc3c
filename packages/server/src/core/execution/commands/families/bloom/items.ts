/** The commands that create filters, add items and test for them. */

import type { Slot } from "../../../../base/index.ts";
import { DEFAULT_PARAMETERS } from "../../../../bloom/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import { emits } from "../../machinery/events/rules.ts";
import { NO_SCAN_OR_COPY } from "../../machinery/limits/costs.ts";
import { err } from "../../machinery/replies/errors.ts";
import { array } from "../../machinery/replies/replies.ts";
import { orAbort, toCheck } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, OK, ONE_KEY, type Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { fail, type Insertion, parseInsert, parseReserve } from "./arguments.ts";
import { FALSE, FULL, NOT_FOUND, StoredFilter, TRUE } from "./stored-filter.ts";

type Args = readonly Uint8Array[];

const WITH_DEFAULTS: Insertion = { parameters: DEFAULT_PARAMETERS, itemsAt: 1 };
/** The size of a bitmap for admission control, which fits an error rate of 0.1%. */
const USUAL_BYTES_PER_ITEM = 2;
/** For admission control. Adding an item to a filter of 1.4 MB was measured at 6 to 12 µs. */
const ADDED_ITEM_WORK_BYTES = 4_096;

function reserve(context: CommandContext, slot: Slot, args: Args): Reply {
  const key = arg(args, 0);
  if (StoredFilter.find(context, slot, key) !== undefined) return err("item exists");
  StoredFilter.reserve(context, slot, key, parseReserve(args)).finish();
  return OK;
}

/** As in Redis, the replies end with the first item for which a non-scaling filter has no room. */
function insert(context: CommandContext, slot: Slot, args: Args, { parameters, itemsAt }: Insertion): Reply[] {
  const key = arg(args, 0);
  const stored =
    StoredFilter.find(context, slot, key) ?? StoredFilter.reserve(context, slot, key, parameters ?? fail(NOT_FOUND));
  const replies: Reply[] = [];
  for (let at = itemsAt; at < args.length && replies.at(-1) !== FULL; at += 1) replies.push(stored.add(arg(args, at)));
  stored.finish();
  return replies;
}

/** As in Redis, a key of another type has no items. */
function test(context: CommandContext, slot: Slot, args: Args): Reply[] {
  const key = arg(args, 0);
  const row = orAbort(context.get(slot, key));
  const stored = row?.kind === RowKind.bloom ? StoredFilter.open(context, slot, key, row) : undefined;
  const replies: Reply[] = [];
  for (let at = 1; at < args.length; at += 1) replies.push(stored?.has(arg(args, at)) === true ? TRUE : FALSE);
  stored?.finish();
  return replies;
}

export const bloomItemCommands: readonly CommandSpec[] = defineCommands("bloom", [
  {
    name: "bf.reserve",
    syntax: "BF.RESERVE key error_rate capacity [EXPANSION expansion] [NONSCALING]",
    summary: "Creates an empty Bloom filter.",
    since: "8.0.0",
    complexity: "O(1)",
    duration: "short",
    opcode: 680,
    level: 4,
    arity: -4,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["simple"],
    cost: { growth: (args) => USUAL_BYTES_PER_ITEM * parseReserve(args).capacity },
    check: toCheck(parseReserve),
    events: emits("bf.reserve"),
    run: reserve,
  },
  {
    name: "bf.add",
    syntax: "BF.ADD key item",
    summary: "Adds an item to a Bloom filter, and returns whether it is new.",
    since: "8.0.0",
    complexity: "O(K) for K hashes in all sub-filters",
    duration: "short",
    opcode: 681,
    level: 4,
    arity: 3,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW access insert"],
    replies: ["boolean"],
    events: emits("bf.add"),
    run: (context, slot, args) => insert(context, slot, args, WITH_DEFAULTS)[0] as Reply,
  },
  {
    name: "bf.madd",
    syntax: "BF.MADD key item [item ...]",
    summary: "Adds items to a Bloom filter, and returns for each whether it is new.",
    since: "8.0.0",
    complexity: "O(N*K) for N items and K hashes in all sub-filters",
    duration: "short",
    opcode: 682,
    level: 4,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW access insert"],
    replies: ["array"],
    cost: { workPerArgument: ADDED_ITEM_WORK_BYTES },
    events: emits("bf.add"),
    run: (context, slot, args) => array(insert(context, slot, args, WITH_DEFAULTS)),
  },
  {
    name: "bf.insert",
    syntax:
      "BF.INSERT key [CAPACITY capacity] [ERROR error_rate] [EXPANSION expansion] [NOCREATE] [NONSCALING] ITEMS item [item ...]",
    summary: "Works like BF.MADD, and takes the parameters for a filter that does not exist yet.",
    since: "8.0.0",
    complexity: "O(N*K) for N items and K hashes in all sub-filters",
    duration: "short",
    opcode: 683,
    level: 4,
    arity: -4,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW access insert"],
    replies: ["array"],
    cost: {
      growth: (args) => USUAL_BYTES_PER_ITEM * (parseInsert(args).parameters?.capacity ?? 0),
      workPerArgument: ADDED_ITEM_WORK_BYTES,
    },
    check: toCheck(parseInsert),
    events: emits("bf.add"),
    run: (context, slot, args) => array(insert(context, slot, args, parseInsert(args))),
  },
  {
    name: "bf.exists",
    syntax: "BF.EXISTS key item",
    summary: "Returns whether an item may have been added to a Bloom filter.",
    since: "8.0.0",
    complexity: "O(K) for K hashes in all sub-filters",
    duration: "short",
    opcode: 684,
    level: 4,
    arity: 3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["boolean"],
    cost: NO_SCAN_OR_COPY,
    run: (context, slot, args) => test(context, slot, args)[0] as Reply,
  },
  {
    name: "bf.mexists",
    syntax: "BF.MEXISTS key item [item ...]",
    summary: "Returns for each item whether it may have been added to a Bloom filter.",
    since: "8.0.0",
    complexity: "O(N*K) for N items and K hashes in all sub-filters",
    duration: "short",
    opcode: 685,
    level: 4,
    arity: -3,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    cost: NO_SCAN_OR_COPY,
    run: (context, slot, args) => array(test(context, slot, args)),
  },
]);
