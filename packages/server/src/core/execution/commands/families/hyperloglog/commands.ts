import { rulesAt, type Slot } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../../storage/store/index.ts";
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
import { denseRegister } from "./dense.ts";
import { REGISTERS } from "./estimate.ts";
import {
  cachedCardinalityOf,
  EMPTY_SKETCH,
  encodeSketch,
  HEADER_BYTES,
  hasSketchHeader,
  isDense,
  SKETCH_BYTES_MAX,
  Sketch,
  Union,
} from "./sketch.ts";
import { areValidRuns } from "./sparse.ts";

type Args = readonly Uint8Array[];

const NOT_A_SKETCH = errorReply("WRONGTYPE", "Key is not a valid HyperLogLog string value.");
const CORRUPT = errorReply("INVALIDOBJ", "Corrupted HLL object detected");

/** The work of hashing an element, in addition to that of each of its bytes. */
const ELEMENT_WORK_BYTES = 512;
const HASHED_BYTE_WORK_BYTES = 8;
/** The work of one pass over all registers. */
const passWorkBytes = ({ level }: CommandContext): number =>
  rulesAt(level).chargesLessForRegisters ? REGISTERS : 4 * REGISTERS;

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
  const stored = validated(context, storedSketch(context, slot, key, row));
  const sketch = new Sketch(stored);
  let isChanged = row === null;
  for (let at = 1; at < args.length; at += 1) {
    const element = arg(args, at);
    chargeOrAbort(context, ELEMENT_WORK_BYTES + HASHED_BYTE_WORK_BYTES * element.length + sketch.scannedBytes);
    if (sketch.add(element)) isChanged = true;
  }
  if (!isChanged) return ZERO;
  const { length } = stored;
  const staysOneRow = row?.kind === RowKind.string && length <= context.pages.paging.rowBytesMax;
  if (staysOneRow && isDense(stored) && context.editRow !== undefined) {
    const applyInPlace = (bytes: Uint8Array): void => sketch.applyInPlace(bytes);
    context.editRow(slot, key, { lengthBefore: length, lengthAfter: length, chargedBytes: length, applyInPlace });
  } else putString(context, slot, key, sketch.encode(), row?.expiresAtMs ?? 0);
  return ONE;
}

/** Returns the keys' union. It holds only one of the sketches at a time. */
function unionOf(context: CommandContext, slot: Slot, keys: Args, rows: readonly (Row | null)[]): Union {
  const union = new Union();
  chargeOrAbort(context, passWorkBytes(context));
  for (const [at, row] of rows.entries()) {
    const sketch = storedSketch(context, slot, arg(keys, at), row);
    if (isDense(sketch)) chargeOrAbort(context, passWorkBytes(context));
    union.add(validated(context, sketch));
  }
  return union;
}

function count(context: CommandContext, slot: Slot, keys: Args): Reply {
  const rows = rowsOf(context, slot, keys);
  const cached =
    keys.length === 1 ? cachedCardinalityOf(storedSketch(context, slot, arg(keys, 0), rows[0] ?? null)) : undefined;
  if (cached !== undefined) return { type: "integer", value: toNumberIfSafe(cached) };
  return { type: "integer", value: unionOf(context, slot, keys, rows).estimate(arg(keys, 0), keys.length) };
}

/** Merges registers into a sparse sketch one by one, as Redis does. That decides where its runs are split. */
function raisedTo(context: CommandContext, stored: Uint8Array, registers: Uint8Array): Uint8Array {
  const target = new Sketch(stored);
  for (let index = 0; index < REGISTERS; index += 1) {
    const value = denseRegister(registers, index);
    if (value === 0) continue;
    chargeOrAbort(context, target.scannedBytes);
    target.raise(index, value);
  }
  return target.encode();
}

function merge(context: CommandContext, slot: Slot, keys: Args): Reply {
  const rows = rowsOf(context, slot, keys);
  const { registers, hasDense } = unionOf(context, slot, keys, rows);
  const stored = storedSketch(context, slot, arg(keys, 0), rows[0] ?? null);
  const merged = hasDense ? encodeSketch(stored, registers) : raisedTo(context, stored, registers);
  putString(context, slot, arg(keys, 0), merged, rows[0]?.expiresAtMs ?? 0);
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
