import { bytesEqual, latin1, type Slot } from "../../../../base/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import type { Row } from "../../../../storage/store/index.ts";
import { type Condition, conditionOf } from "../../machinery/arguments/string-options.ts";
import { DELETES } from "../../machinery/events/rules.ts";
import { xxh3 } from "../../machinery/hashing/xxh3.ts";
import { longWithOption } from "../../machinery/limits/duration.ts";
import { err, WRONG_TYPE, wrongArity } from "../../machinery/replies/errors.ts";
import { bulkText } from "../../machinery/replies/replies.ts";
import { orAbort } from "../../machinery/runtime/abort.ts";
import { readString, stringLength } from "../../machinery/runtime/string-pages.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import {
  type CommandContext,
  type CommandSpec,
  type Handler,
  NIL,
  NO_KEYS,
  ONE,
  ONE_KEY,
  type Reply,
  ZERO,
} from "../../types.ts";
import { isStringOrMissing } from "./string-row.ts";

const DIGEST_DIGITS = 16;
/** The work of hashing a string, in addition to that of each of its bytes. */
const DIGEST_WORK_BYTES = 2_048;
const HASHED_BYTE_WORK_BYTES = 12;

const NOT_A_DIGEST = err(`must be exactly ${DIGEST_DIGITS} hexadecimal characters`);
const NOT_A_STRING = err("Key should be of string type if conditions are specified");
const UNKNOWN_CONDITION = err("Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE");

/** Returns the XXH3 hash of a string in hex. */
function digestOf(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): string {
  const bytes = readString(context, slot, key, row);
  if (bytes === undefined || !context.charge(DIGEST_WORK_BYTES + HASHED_BYTE_WORK_BYTES * bytes.length)) abortCommand();
  return xxh3(bytes).toString(16).padStart(DIGEST_DIGITS, "0");
}

/**
 * Tests a condition on a string. A missing key differs from every value. Returns an error if the test
 * cannot be made.
 */
export function meetsCondition(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row | null,
  { isOnDigest, wantsEqual, operand }: Condition,
): boolean | Reply {
  if (row === null) return !wantsEqual;
  if (isOnDigest) {
    if (operand.length !== DIGEST_DIGITS) return NOT_A_DIGEST;
    return (digestOf(context, slot, key, row) === latin1(operand).toLowerCase()) === wantsEqual;
  }
  if (stringLength(row) !== operand.length) return !wantsEqual;
  const bytes = readString(context, slot, key, row);
  return bytes === undefined || !context.charge(bytes.length)
    ? abortCommand()
    : bytesEqual(bytes, operand) === wantsEqual;
}

/** `condition` is undefined if its name is unknown. As in Redis, that is an error only if the key holds a string. */
function deleteIf(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  condition: Condition | undefined,
  wrongType: Reply,
): Reply {
  const row = orAbort(context.get(slot, key));
  if (row === null) return ZERO;
  if (!isStringOrMissing(row)) return wrongType;
  const isMet = condition === undefined ? UNKNOWN_CONDITION : meetsCondition(context, slot, key, row, condition);
  if (isMet !== true) return isMet === false ? ZERO : isMet;
  context.delete(slot, key);
  return ONE;
}

const deleteExtended: Handler = (context, slot, args) => {
  const [key, name, operand] = args as [Uint8Array, Uint8Array?, Uint8Array?];
  if (name !== undefined) return deleteIf(context, slot, key, conditionOf(name, operand as Uint8Array), NOT_A_STRING);
  orAbort(context.exists(slot, key));
  return context.delete(slot, key) ? ONE : ZERO;
};

/** Commands that compare a string with a value or a digest, for locks and optimistic concurrency. */
export const stringConditionCommands: readonly CommandSpec[] = defineCommands("string", [
  {
    name: "delifeq",
    syntax: "DELIFEQ key value",
    summary: "Deletes a key if it holds the given string, and returns 1 if so.",
    since: "9.0.0",
    complexity: "O(N) for a value of N bytes",
    duration: "short",
    opcode: 495,
    level: 3,
    arity: 3,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RM delete"],
    replies: ["integer"],
    events: DELETES,
    run(context, slot, args) {
      const condition = { isOnDigest: false, wantsEqual: true, operand: args[1] as Uint8Array };
      return deleteIf(context, slot, args[0] as Uint8Array, condition, WRONG_TYPE);
    },
  },
  {
    name: "delex",
    syntax: "DELEX key [IFEQ value | IFNE value | IFDEQ digest | IFDNE digest]",
    summary:
      "Deletes a key. IFEQ deletes it only if it holds the given string, and IFNE only if it holds another one. " +
      "IFDEQ and IFDNE compare the string's DIGEST instead.",
    since: "8.4.0",
    complexity: "O(N) for a string of N bytes",
    duration: longWithOption(1, "ifdeq", "ifdne"),
    opcode: 496,
    level: 3,
    arity: -2,
    flags: ["write", "fast"],
    keys: ONE_KEY,
    keyUses: ["RW delete"],
    replies: ["integer"],
    events: DELETES,
    cost: { values: (args) => (args.length > 1 ? ONE_KEY : NO_KEYS) },
    check: (args) => (args.length === 1 || args.length === 3 ? undefined : wrongArity("delex")),
    run: deleteExtended,
  },
  {
    name: "digest",
    syntax: "DIGEST key",
    summary: "Returns the 64-bit XXH3 hash of a string in hex, or null if the key does not exist.",
    since: "8.4.0",
    complexity: "O(N) for a string of N bytes",
    duration: "long",
    opcode: 497,
    level: 3,
    arity: 2,
    flags: ["readonly", "fast"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk", "nil"],
    run(context, slot, args) {
      const key = args[0] as Uint8Array;
      const row = orAbort(context.get(slot, key));
      if (row === null) return NIL;
      if (!isStringOrMissing(row)) return WRONG_TYPE;
      return bulkText(digestOf(context, slot, key, row));
    },
  },
]);
