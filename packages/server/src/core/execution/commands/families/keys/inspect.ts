import { latin1, rulesAt, type Slot } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { NO_EVENTS } from "../../machinery/events/rules.ts";
import { READS_NO_VALUE } from "../../machinery/limits/costs.ts";
import { err, NOT_AN_INTEGER, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { bulkText, integer } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { defineCommands, helpCommand } from "../../machinery/spec/define.ts";
import { ALL_SHARDS, ALL_SUCCEEDED, NONDETERMINISTIC_OUTPUT, SPECIAL_REPLY } from "../../machinery/spec/tips.ts";
import { type CommandContext, type CommandSpec, NIL, ONE, type Reply, SUBCOMMAND_KEY } from "../../types.ts";
import { ROW_OVERHEAD_BYTES } from "../../value-types/stored-type.ts";
import { storedTypeOf } from "../../value-types/table.ts";

const nameOf = (args: readonly Uint8Array[]): string => latin1(args[0] as Uint8Array).toLowerCase();

const NO_FREQUENCY = err("how often a key is used is not known within a transaction that writes; ask outside of it");
const NO_IDLE_TIME = err("idle time is not tracked for every key");
const NO_IDLE_TIME_OR_EVICTION = err("idle time is not tracked. Nothing is evicted here: every key is kept.");
const IDLE_TIME_NOT_KNOWN = err(
  "the idle time of a key is not known within a transaction or script that may write or that spans shards; ask outside of it",
);

function idleTimeOf(context: CommandContext, key: Uint8Array): Reply {
  const seconds = context.idleSecondsOf?.(key);
  if (seconds !== undefined) return integer(seconds);
  const rules = rulesAt(context.level);
  if (rules.tracksIdleTimes) return IDLE_TIME_NOT_KNOWN;
  return rules.evictsKeys ? NO_IDLE_TIME : NO_IDLE_TIME_OR_EVICTION;
}

/** Approximates Redis' logarithmic LFU counter, which saturates at 255 and also decays over time. */
function frequencyOf(uses: number | undefined): Reply {
  return uses === undefined ? NO_FREQUENCY : integer(Math.min(255, Math.floor(5 + Math.sqrt(uses / 5))));
}

/** The OBJECT subcommands share one opcode and this handler, which dispatches on the first argument. */
function describeObject(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const row = orAbort(context.get(slot, args[1] as Uint8Array));
  if (row === null) return NIL;
  switch (nameOf(args)) {
    case "encoding":
      return bulkText(storedTypeOf(row.kind).encoding({ context, slot, key: args[1] as Uint8Array, row }));
    case "refcount":
      return ONE;
    case "freq":
      return frequencyOf(context.accessCountOf(args[1] as Uint8Array));
    default:
      return idleTimeOf(context, args[1] as Uint8Array);
  }
}

const SAMPLES_DEFAULT = 5;

const samplesOf = (args: readonly Uint8Array[]): number =>
  args.length < 4 ? SAMPLES_DEFAULT : Number(parseInt64(args.at(-1) as Uint8Array));

/**
 * Runs MEMORY USAGE. A string's length is in its metadata, so only the short head row of a collection has to be read.
 */
function bytesOf(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[1] as Uint8Array;
  const metadata = orAbort(context.metadata(slot, key));
  if (metadata === null) return NIL;
  const bytes = key.length + metadata.payload.length + ROW_OVERHEAD_BYTES;
  if (metadata.kind === RowKind.string) return integer(bytes);
  const row = context.get(slot, key);
  if (row === undefined || row === null) abortCommand();
  return integer(bytes + storedTypeOf(row.kind).pagesBytes({ context, slot, key, row }, samplesOf(args)));
}

function checkSamples(args: readonly Uint8Array[]): Reply | undefined {
  for (let at = 2; at < args.length; at += 2) {
    if (word(args[at] as Uint8Array) !== "samples" || at + 1 === args.length) return SYNTAX_ERROR;
    const samples = parseInt64(args[at + 1] as Uint8Array);
    if (samples === undefined) return NOT_AN_INTEGER;
    if (samples < 0n) return SYNTAX_ERROR;
  }
  return undefined;
}

/** OBJECT and MEMORY. Their subcommands with a key run on shards, and the node handles the others. */
export const inspectCommands: readonly CommandSpec[] = [
  ...defineCommands("generic", [
    {
      name: "object",
      syntax: "OBJECT subcommand [argument ...]",
      summary: "Inspects how values are stored.",
      since: "2.2.3",
      arity: -2,
      flags: [],
      subcommands: [
        {
          name: "object|encoding",
          syntax: "OBJECT ENCODING key",
          summary:
            "Returns the encoding that Redis would use: int, embstr, raw, listpack, hashtable, intset, skiplist, " +
            "quicklist or stream.",
          since: "2.2.3",
          complexity: "O(1)",
          duration: "short",
          opcode: 79,
          level: 1,
          arity: 3,
          flags: ["readonly"],
          keys: SUBCOMMAND_KEY,
          keyUses: ["RO"],
          keepsIdleTime: true,
          describesReplica: true,
          replies: ["bulk", "nil"],
          events: NO_EVENTS,
          tips: [NONDETERMINISTIC_OUTPUT],
          run: describeObject,
        },
        {
          name: "object|freq",
          syntax: "OBJECT FREQ key",
          summary: "Returns an estimate of how often a key was accessed recently, on a scale up to 255.",
          since: "2.2.3",
          complexity: "O(1)",
          duration: "short",
          opcode: 79,
          level: 1,
          arity: 3,
          flags: ["readonly"],
          keys: SUBCOMMAND_KEY,
          keyUses: ["RO"],
          keepsIdleTime: true,
          describesReplica: true,
          replies: ["integer", "nil"],
          events: NO_EVENTS,
          tips: [NONDETERMINISTIC_OUTPUT],
          run: describeObject,
        },
        helpCommand("object", "6.2.0"),
        {
          name: "object|idletime",
          syntax: "OBJECT IDLETIME key",
          summary: "Returns the seconds since a key was last read or written. The result can be too low.",
          since: "2.2.3",
          complexity: "O(1)",
          duration: "short",
          opcode: 79,
          level: 1,
          arity: 3,
          flags: ["readonly"],
          keys: SUBCOMMAND_KEY,
          keyUses: ["RO"],
          keepsIdleTime: true,
          describesReplica: true,
          replies: ["integer", "nil"],
          events: NO_EVENTS,
          tips: [NONDETERMINISTIC_OUTPUT],
          run: describeObject,
        },
        {
          name: "object|refcount",
          syntax: "OBJECT REFCOUNT key",
          summary: "Returns 1 for every existing key.",
          since: "2.2.3",
          complexity: "O(1)",
          duration: "short",
          opcode: 79,
          level: 1,
          arity: 3,
          flags: ["readonly"],
          keys: SUBCOMMAND_KEY,
          keyUses: ["RO"],
          keepsIdleTime: true,
          describesReplica: true,
          replies: ["integer", "nil"],
          events: NO_EVENTS,
          tips: [NONDETERMINISTIC_OUTPUT],
          run: describeObject,
        },
      ],
    },
  ]),
  ...defineCommands("server", [
    {
      name: "memory",
      syntax: "MEMORY subcommand [argument ...]",
      summary: "Inspects memory usage.",
      since: "4.0.0",
      arity: -2,
      flags: [],
      subcommands: [
        {
          name: "memory|doctor",
          syntax: "MEMORY DOCTOR",
          summary: "Returns a readable analysis of this node's memory usage.",
          since: "4.0.0",
          arity: 2,
          flags: [],
          tips: [NONDETERMINISTIC_OUTPUT, ALL_SHARDS, SPECIAL_REPLY],
        },
        helpCommand("memory", "4.0.0"),
        {
          name: "memory|malloc-stats",
          syntax: "MEMORY MALLOC-STATS",
          summary: "Reports that allocator statistics are not available.",
          since: "4.0.0",
          arity: 2,
          flags: [],
          tips: [NONDETERMINISTIC_OUTPUT, ALL_SHARDS, SPECIAL_REPLY],
        },
        {
          name: "memory|purge",
          syntax: "MEMORY PURGE",
          summary: "Has no effect, because the garbage collector releases memory by itself.",
          since: "4.0.0",
          arity: 2,
          flags: [],
          tips: [ALL_SHARDS, ALL_SUCCEEDED],
        },
        {
          name: "memory|stats",
          syntax: "MEMORY STATS",
          summary: "Returns a breakdown of this node's memory usage.",
          since: "4.0.0",
          arity: 2,
          flags: [],
          tips: [NONDETERMINISTIC_OUTPUT, ALL_SHARDS, SPECIAL_REPLY],
        },
        {
          name: "memory|usage",
          syntax: "MEMORY USAGE key [SAMPLES count]",
          summary:
            "Estimates the bytes that a key and its value occupy when cached. Large collections are sampled: 5 " +
            "elements by default, or all with SAMPLES 0.",
          since: "4.0.0",
          complexity: "O(N) for N samples",
          duration: "long",
          opcode: 80,
          level: 1,
          arity: -3,
          flags: ["readonly"],
          keys: SUBCOMMAND_KEY,
          keyUses: ["RO"],
          keepsIdleTime: true,
          describesReplica: true,
          replies: ["integer", "nil"],
          events: NO_EVENTS,
          cost: READS_NO_VALUE,
          check: checkSamples,
          run: bytesOf,
        },
      ],
    },
  ]),
];
