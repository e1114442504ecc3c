import type { Slot } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import type { Row } from "../../../../storage/store/index.ts";
import { toNumberIfSafe } from "../../machinery/arguments/integer-text.ts";
import { emits, readsFirstKey } from "../../machinery/events/rules.ts";
import { errorReply, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { readRange, stringLength } from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { ALL_KEYS, type CommandContext, type CommandSpec, OK, ONE, ONE_KEY, type Reply, ZERO } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import { rowsOf } from "../collections/collection.ts";
import { isStringOrMissing, putString } from "../strings/string-row.ts";
import { estimate, REGISTERS } from "./estimate.ts";
import {
  cachedCardinalityOf,
  EMPTY_SKETCH,
  HEADER_BYTES,
  hasSketchHeader,
  isDense,
  mergeInto,
  SKETCH_BYTES_MAX,
  Sketch,
} from "./sketch.ts";
import { areValidRuns } from "./sparse.ts";

type Args = readonly Uint8Array[];

const NOT_A_SKETCH = errorReply("WRONGTYPE", "Key is not a valid HyperLogLog string value.");
const CORRUPT = errorReply("INVALIDOBJ", "Corrupted HLL object detected");

/** The work of hashing an element, in addition to that of each of its bytes. */
const ELEMENT_WORK_BYTES = 512;
const HASHED_BYTE_WORK_BYTES = 8;
/** The work of one pass over all registers. */
const PASS_WORK_BYTES = 4 * REGISTERS;

/** Returns the key's sketch, or an empty one for a missing key. Only its header has been checked. */
function storedSketch(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null): Uint8Array {
  if (row === null) return EMPTY_SKETCH;
  if (!isStringOrMissing(row)) throw new ReplyError(WRONG_TYPE);
  const length = stringLength(row);
  const bytes = readRange(context, slot, key, row, 0, Math.min(length, SKETCH_BYTES_MAX)) ?? abortCommand();
  if (!hasSketchHeader(bytes, length)) throw new ReplyError(NOT_A_SKETCH);
  if (length > SKETCH_BYTES_MAX) throw new ReplyError(CORRUPT);
  return bytes;
}

/** SET and APPEND can store any bytes after the header. */
function validated(context: CommandContext, sketch: Uint8Array): Uint8Array {
  chargeOrAbort(context, sketch.length);
  if (!isDense(sketch) && !areValidRuns(sketch.subarray(HEADER_BYTES))) throw new ReplyError(CORRUPT);
  return sketch;
}

function add(context: CommandContext, slot: Slot, args: Args): Reply {
  const key = arg(args, 0);
  const [row = null] = rowsOf(context, slot, [key]);
  const sketch = new Sketch(validated(context, storedSketch(context, slot, key, row)));
  let isChanged = row === null;
  for (let at = 1; at < args.length; at += 1) {
    const element = arg(args, at);
    chargeOrAbort(context, ELEMENT_WORK_BYTES + HASHED_BYTE_WORK_BYTES * element.length + sketch.scannedBytes);
    if (sketch.add(element)) isChanged = true;
  }
  if (!isChanged) return ZERO;
  putString(context, slot, key, sketch.encode(), row?.expiresAtMs ?? 0);
  return ONE;
}

/** Returns the registers of the keys' union, with one byte each. It holds only one of the sketches at a time. */
function unionOf(context: CommandContext, slot: Slot, keys: Args, rows: readonly (Row | null)[]) {
  const registers = new Uint8Array(REGISTERS);
  let hasDense = false;
  chargeOrAbort(context, PASS_WORK_BYTES);
  for (const [at, row] of rows.entries()) {
    const sketch = storedSketch(context, slot, arg(keys, at), row);
    if (isDense(sketch)) {
      hasDense = true;
      chargeOrAbort(context, PASS_WORK_BYTES);
    }
    mergeInto(registers, validated(context, sketch));
  }
  return { registers, hasDense };
}

function count(context: CommandContext, slot: Slot, keys: Args): Reply {
  const rows = rowsOf(context, slot, keys);
  const cached =
    keys.length === 1 ? cachedCardinalityOf(storedSketch(context, slot, arg(keys, 0), rows[0] ?? null)) : undefined;
  return { type: "integer", value: toNumberIfSafe(cached ?? estimate(unionOf(context, slot, keys, rows).registers)) };
}

function merge(context: CommandContext, slot: Slot, keys: Args): Reply {
  const rows = rowsOf(context, slot, keys);
  const { registers: union, hasDense } = unionOf(context, slot, keys, rows);
  const target = new Sketch(storedSketch(context, slot, arg(keys, 0), rows[0] ?? null));
  if (hasDense) target.makeDense();
  for (let index = 0; index < REGISTERS; index += 1) {
    const value = union[index] as number;
    if (value === 0) continue;
    chargeOrAbort(context, target.scannedBytes);
    target.raise(index, value);
  }
  putString(context, slot, arg(keys, 0), target.encode(), rows[0]?.expiresAtMs ?? 0);
  return OK;
}

export const hyperloglogCommands: readonly CommandSpec[] = defineCommands("hyperloglog", [
  {
    name: "pfadd",
    syntax: "PFADD key [element ...]",
    summary: "Adds elements to a HyperLogLog, and returns 1 if that has changed it.",
    since: "2.8.9",
    complexity: "O(N) for N elements",
    duration: "short",
    opcode: 480,
    level: 3,
    arity: -2,
    flags: ["write", "denyoom", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW insert"],
    replies: ["integer"],
    events: emits("pfadd"),
    run: add,
  },
  {
    name: "pfcount",
    syntax: "PFCOUNT key [key ...]",
    summary: "Estimates the number of distinct elements in the union of HyperLogLogs, with a standard error of 0.81%.",
    since: "2.8.9",
    complexity: "O(N) for N keys",
    duration: "short",
    opcode: 481,
    level: 3,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RW access"],
    replies: ["integer"],
    // Redis declares these keys as written, so the default rule would emit no `keymiss` for them.
    events(command) {
      for (const key of command.args) command.emitMiss(key);
    },
    run: count,
  },
  {
    name: "pfmerge",
    syntax: "PFMERGE destkey [sourcekey ...]",
    summary: "Adds the elements of the other HyperLogLogs to the first one.",
    since: "2.8.9",
    complexity: "O(N) for N keys",
    duration: "short",
    opcode: 482,
    level: 3,
    arity: -2,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["RW access insert", "RO access"],
    replies: ["simple"],
    events: readsFirstKey(emits("pfadd")),
    run: merge,
  },
]);
