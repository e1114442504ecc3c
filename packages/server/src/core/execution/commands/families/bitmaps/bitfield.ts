import { EMPTY_BYTES, type Slot } from "../../../../base/index.ts";
import { abortCommand, type PagedString } from "../../../../storage/btree/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import {
  bytesSetBy,
  bytesWritten,
  endOf,
  type Operation,
  operationsOf,
} from "../../machinery/arguments/bit-operations.ts";
import { toNumberIfSafe } from "../../machinery/arguments/integer-text.ts";
import { BITFIELD } from "../../machinery/events/key-rules.ts";
import { NO_SCAN_OR_COPY } from "../../machinery/limits/costs.ts";
import { err, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { mustUsePages, openForUpdate, saveChanges } from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, NIL, ONE_KEY, type Reply } from "../../types.ts";
import {
  checksWithLimit,
  growsTooLong,
  isStringOrMissing,
  putWritablePayload,
  writablePayload,
} from "../strings/string-row.ts";
import { fit, fitNarrow, NARROW_BITS_MAX, readField, readNarrow, writeField, writeNarrow } from "./bitfield-value.ts";

const ONLY_GET = err("BITFIELD_RO only supports the GET subcommand");

/**
 * Executes one operation. As in Redis, GET and SET return the old value, INCRBY returns the new one, and an overflow in
 * FAIL mode returns null.
 */
function execute(bytes: Uint8Array, operation: Operation): Reply {
  const { kind, type, offset, value, overflow } = operation;
  // SET treats a negative value for an unsigned field as a very large one.
  const isHuge = kind === "set" && !type.signed && value < 0;
  if (type.bits <= NARROW_BITS_MAX && typeof value === "number" && !isHuge)
    return executeNarrow(bytes, operation, value);
  const before = readField(bytes, offset, type);
  if (kind === "get") return { type: "integer", value: toNumberIfSafe(before) };
  const wide = BigInt(value);
  const after = fit(kind === "set" ? (isHuge ? BigInt.asUintN(64, wide) : wide) : before + wide, type, overflow);
  if (after === undefined) return NIL;
  writeField(bytes, offset, type.bits, after);
  return { type: "integer", value: toNumberIfSafe(kind === "set" ? before : after) };
}

/** Like `execute`, and calls `onChange` if the operation has changed its field. */
function executeNoting(bytes: Uint8Array, operation: Operation, onChange: (() => void) | undefined): Reply {
  if (onChange === undefined || operation.kind === "get") return execute(bytes, operation);
  const before = readField(bytes, operation.offset, operation.type);
  const reply = execute(bytes, operation);
  if (readField(bytes, operation.offset, operation.type) !== before) onChange();
  return reply;
}

/** The fast path of `execute`, which uses plain numbers instead of bigints. */
function executeNarrow(bytes: Uint8Array, { kind, type, offset, overflow }: Operation, value: number): Reply {
  const before = readNarrow(bytes, offset, type);
  if (kind === "get") return integer(before);
  const after = fitNarrow(kind === "set" ? value : before + value, type, overflow);
  if (after === undefined) return NIL;
  writeNarrow(bytes, offset, type.bits, after);
  return integer(kind === "set" ? before : after);
}

/** Executes each operation on a copy of the bytes of its field. Returns undefined if pages are not in memory. */
function executeInPages(
  string: PagedString,
  operations: readonly Operation[],
  onChange: (() => void) | undefined,
): Reply[] | undefined {
  const items: Reply[] = [];
  for (const operation of operations) {
    const from = operation.offset >>> 3;
    const bytes = string.read(from, endOf(operation));
    // The remaining operations still run, so that all missing pages are fetched together.
    if (bytes === undefined) continue;
    const item = executeNoting(bytes, { ...operation, offset: operation.offset & 7 }, onChange);
    if (operation.kind === "get" || string.write(from, bytes)) items.push(item);
  }
  return items.length === operations.length ? items : undefined;
}

function run(context: CommandContext, slot: Slot, args: readonly Uint8Array[]): Reply {
  const key = args[0] as Uint8Array;
  const row = orAbort(context.get(slot, key, true));
  if (!isStringOrMissing(row)) return WRONG_TYPE;
  const operations = operationsOf(args);
  if (!Array.isArray(operations)) return operations as Reply;
  const written = bytesWritten(operations);
  const { events } = context;
  const onChange = events && ((): void => events.note("setbit", key));
  if (written === 0 ? row?.kind === RowKind.pagedString : mustUsePages(context, row, written)) {
    const string = openForUpdate(context, slot, key, row);
    if (written > string.length) onChange?.();
    const items = executeInPages(string, operations, onChange);
    if (items === undefined || (written > 0 && !saveChanges(context, slot, key, row, string))) abortCommand();
    return { type: "array", items };
  }
  const before = row === null ? EMPTY_BYTES : row.payload;
  if (written === 0) return { type: "array", items: operations.map((one) => execute(before, one)) };
  const payload = writablePayload(context, row, Math.max(before.length, written));
  if (written > before.length) onChange?.();
  const items = operations.map((one) => executeNoting(payload, one, onChange));
  putWritablePayload(context, slot, key, row, payload);
  return { type: "array", items };
}

function check(args: readonly Uint8Array[], readonly: boolean, bytesMax: number): Reply | undefined {
  const operations = operationsOf(args, bytesMax);
  if (!Array.isArray(operations)) return operations as Reply;
  const written = bytesWritten(operations);
  return readonly && written > 0 ? ONLY_GET : growsTooLong(written, bytesMax);
}

/** Commands on integers of arbitrary width inside a string. */
export const bitfieldCommands: readonly CommandSpec[] = defineCommands("bitmap", [
  {
    name: "bitfield",
    syntax:
      "BITFIELD key [GET encoding offset | SET encoding offset value | INCRBY encoding offset increment | OVERFLOW " +
      "<WRAP | SAT | FAIL> ...]",
    summary: "Reads and changes integers of 1 to 64 bits inside a string.",
    since: "3.2.0",
    complexity: "O(N) for N operations",
    duration: "short",
    opcode: 30,
    level: 1,
    arity: -2,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW access update variable_flags"],
    replies: ["array"],
    events: BITFIELD,
    cost: { growth: bytesSetBy },
    ...checksWithLimit((args, bytesMax) => check(args, false, bytesMax)),
    run,
  },
  {
    name: "bitfield_ro",
    syntax: "BITFIELD_RO key [GET encoding offset ...]",
    summary: "Reads integers of 1 to 64 bits inside a string.",
    since: "6.0.0",
    complexity: "O(N) for N operations",
    duration: "short",
    opcode: 31,
    level: 1,
    arity: -2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    cost: NO_SCAN_OR_COPY,
    ...checksWithLimit((args, bytesMax) => check(args, true, bytesMax)),
    run,
  },
]);
