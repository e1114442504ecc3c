/** The commands that describe a filter. */

import type { Slot } from "../../../../base/index.ts";
import { type BloomFilter, bitmapBytesOf, isScaling, itemsOf, type SubFilter } from "../../../../bloom/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { NO_SCAN_OR_COPY } from "../../machinery/limits/costs.ts";
import { errorReply, wrongArity } from "../../machinery/replies/errors.ts";
import { array, bulkText, byProtocol, integer } from "../../machinery/replies/replies.ts";
import { toCheck } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, NIL, ONE_KEY, type Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import { fail } from "./arguments.ts";
import { NOT_FOUND, StoredFilter } from "./stored-filter.ts";

type Args = readonly Uint8Array[];
type Field = readonly [label: string, valueOf: (filter: BloomFilter) => Reply];

/** The work of formatting a line of BF.DEBUG. */
const LINE_WORK_BYTES = 4_096;

/** Returns the size that Redis 8 reports, which includes its structures in memory. */
const sizeOf = (filter: BloomFilter): number => 32 + 64 * filter.subFilters.length + bitmapBytesOf(filter);

const FIELDS: ReadonlyMap<string, Field> = new Map<string, Field>([
  ["capacity", ["Capacity", ({ subFilters }) => integer(subFilters.reduce((sum, { capacity }) => sum + capacity, 0))]],
  ["size", ["Size", (filter) => integer(sizeOf(filter))]],
  ["filters", ["Number of filters", ({ subFilters }) => integer(subFilters.length)]],
  ["items", ["Number of items inserted", (filter) => integer(itemsOf(filter))]],
  ["expansion", ["Expansion rate", (filter) => (isScaling(filter) ? integer(filter.expansion) : NIL)]],
]);

function parseFields(args: Args): Field[] {
  if (args.length > 2) fail(wrongArity("bf.info"));
  if (args.length === 1) return [...FIELDS.values()];
  return [FIELDS.get(word(arg(args, 1))) ?? fail(errorReply("Invalid", "information value"))];
}

function info(context: CommandContext, slot: Slot, args: Args): Reply {
  const { filter } = StoredFilter.find(context, slot, arg(args, 0)) ?? fail(NOT_FOUND);
  const entries = parseFields(args).map(([text, read]) => [{ type: "simple", text }, read(filter)] as const);
  const map: Reply = { type: "map", entries };
  return args.length === 1 ? map : byProtocol(array(entries.map(([, value]) => value)), map);
}

function cardinality(context: CommandContext, slot: Slot, args: Args): Reply {
  const stored = StoredFilter.find(context, slot, arg(args, 0));
  return integer(stored === undefined ? 0 : itemsOf(stored.filter));
}

/** Formats a number between 0 and 1 like `%g` in C. */
function rateText(rate: number): string {
  const text = rate.toExponential(5);
  return Number(text) >= 1e-4 ? String(Number(text)) : text.replace(/\.?0*e/, "e").replace(/-(\d)$/, "-0$1");
}

const lineOf = ({ bytes, bits, hashes, capacity, items, errorRate }: SubFilter): string =>
  `bytes:${bytes} bits:${bits} hashes:${hashes} hashwidth:64 capacity:${capacity} size:${items} ratio:${rateText(errorRate)}`;

function debug(context: CommandContext, slot: Slot, args: Args): Reply {
  const { filter } = StoredFilter.find(context, slot, arg(args, 0)) ?? fail(NOT_FOUND);
  chargeOrAbort(context, LINE_WORK_BYTES * filter.subFilters.length);
  return array([`size:${itemsOf(filter)}`, ...filter.subFilters.map(lineOf)].map(bulkText));
}

export const bloomInfoCommands: readonly CommandSpec[] = defineCommands("bloom", [
  {
    name: "bf.info",
    syntax: "BF.INFO key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]",
    summary: "Describes a Bloom filter.",
    since: "8.0.0",
    complexity: "O(N) for N sub-filters",
    duration: "short",
    opcode: 686,
    level: 4,
    arity: -2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["map", "byProtocol"],
    cost: NO_SCAN_OR_COPY,
    check: toCheck(parseFields),
    run: info,
  },
  {
    name: "bf.card",
    syntax: "BF.CARD key",
    summary: "Returns the number of items that were new when they were added to a Bloom filter.",
    since: "8.0.0",
    complexity: "O(N) for N sub-filters",
    duration: "short",
    opcode: 687,
    level: 4,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["integer"],
    cost: NO_SCAN_OR_COPY,
    run: cardinality,
  },
  {
    name: "bf.debug",
    syntax: "BF.DEBUG key",
    summary: "Describes each sub-filter of a Bloom filter.",
    since: "8.0.0",
    complexity: "O(N) for N sub-filters",
    duration: "short",
    opcode: 688,
    level: 4,
    arity: 2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    cost: NO_SCAN_OR_COPY,
    describesReplica: true,
    run: debug,
  },
]);
