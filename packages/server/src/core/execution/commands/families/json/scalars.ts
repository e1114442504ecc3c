/** The commands on numbers, strings and booleans. */

import { latin1, latin1Bytes } from "../../../../base/index.ts";
import { canonicalJson, encodeNumber, type Match, numberAt, stringAt, typeAt } from "../../../../json/index.ts";
import { isInt64, toNumberIfSafe } from "../../machinery/arguments/integer-text.ts";
import { err } from "../../machinery/replies/errors.ts";
import { array, bulk, bulkText, byProtocol, integer } from "../../machinery/replies/replies.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import type { CommandSpec, Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { checkForm, growingWrite, READ, write } from "./declare.ts";
import { type Args, type JsonKey, onKey } from "./document.ts";
import { insertion, replacement } from "./edits.ts";
import { type Change, changeMatches, readMatches, scanned } from "./matches.ts";

const OVERFLOW = err(
  "numeric overflow: the result is not a signed 64-bit integer; pass a number such as 2.0 to get a double",
);
const NOT_FINITE = err("result is not a number: it exceeds the range of a double");
const TRUE_TEXT = latin1Bytes("true");
const FALSE_TEXT = latin1Bytes("false");
/** The work of parsing a number, and of formatting the result for the document and for the reply. */
const NUMBER_WORK_BYTES = 2_048;

type JsonNumber = bigint | number;
type Operator = "+" | "*";

export function numberReply(value: JsonNumber): Reply {
  if (typeof value === "number") return { type: "double", value };
  return isInt64(value)
    ? { type: "integer", value: toNumberIfSafe(value) }
    : { type: "bigNumber", text: String(value) };
}

function calculate(left: JsonNumber, operator: Operator, right: JsonNumber): JsonNumber {
  if (typeof left === "bigint" && typeof right === "bigint") {
    const exact = operator === "+" ? left + right : left * right;
    if (!isInt64(exact)) throw new ReplyError(OVERFLOW);
    return exact;
  }
  const result = operator === "+" ? Number(left) + Number(right) : Number(left) * Number(right);
  if (!Number.isFinite(result)) throw new ReplyError(NOT_FINITE);
  return result;
}

function jsonOfNumbers(reply: Reply): string {
  if (reply.type === "array") return `[${reply.items.map(jsonOfNumbers).join(",")}]`;
  if (reply.type === "double") return latin1(encodeNumber(reply.value));
  return reply.type === "integer" ? String(reply.value) : "null";
}

/** The reply is JSON text in RESP2. In RESP3 it is an array of numbers, even for a legacy path. */
function changeNumbers(key: JsonKey, args: Args, operator: Operator): Reply {
  const given = canonicalJson(arg(args, 2), key.charge);
  const type = typeAt(given, 0);
  if (type !== "integer" && type !== "number") return err(`bad input number: expected a number but found ${type}`);
  const operand = numberAt(given, 0);
  const change: Change = (match, edits) => {
    key.charge(NUMBER_WORK_BYTES);
    const result = calculate(numberAt(key.text.view(match), 0), operator, operand);
    edits.push(replacement(match, encodeNumber(result)));
    return numberReply(result);
  };
  return changeMatches(key, args[1], "number", change, (numbers) => {
    const reply = byProtocol(bulkText(jsonOfNumbers(numbers)), numbers.type === "array" ? numbers : array([numbers]));
    new ReplyItems(key.context).add(reply);
    return reply;
  });
}

const stringLength = (key: JsonKey, match: Match): number => stringAt(scanned(key, match), 0).length;

function appendToStrings(key: JsonKey, args: Args): Reply {
  const given = canonicalJson(arg(args, args.length - 1), key.charge);
  const type = typeAt(given, 0);
  if (type !== "string") return err(`expected a JSON string but found ${type}; put the text in double quotes`);
  const [escaped, length] = [given.subarray(1, -1), stringAt(given, 0).length];
  return changeMatches(key, args.length === 3 ? args[1] : undefined, "string", (match, edits) => {
    edits.push(insertion(match.end - 1, escaped));
    return integer(stringLength(key, match) + length);
  });
}

const toggle = (key: JsonKey, args: Args): Reply =>
  changeMatches(key, args[1], "boolean", (match, edits, { isLegacy }) => {
    const text = key.text.byteAt(match.start) === TRUE_TEXT[0] ? FALSE_TEXT : TRUE_TEXT;
    edits.push(replacement(match, text));
    return isLegacy ? bulk(text) : integer(text === TRUE_TEXT ? 1 : 0);
  });

export const jsonScalarCommands: readonly CommandSpec[] = defineCommands("json", [
  {
    ...growingWrite("json.numincrby"),
    name: "json.numincrby",
    syntax: "JSON.NUMINCRBY key path number",
    summary: "Adds to the matching numbers, and returns the results.",
    opcode: 658,
    arity: 4,
    replies: ["byProtocol"],
    run: onKey((key, args) => changeNumbers(key, args, "+")),
  },
  {
    ...growingWrite("json.nummultby"),
    name: "json.nummultby",
    syntax: "JSON.NUMMULTBY key path number",
    summary: "Multiplies the matching numbers, and returns the results.",
    opcode: 659,
    arity: 4,
    replies: ["byProtocol"],
    run: onKey((key, args) => changeNumbers(key, args, "*")),
  },
  {
    ...write("json.toggle"),
    name: "json.toggle",
    syntax: "JSON.TOGGLE key path",
    summary: "Negates the matching booleans, and returns the results.",
    opcode: 660,
    arity: 3,
    replies: ["array", "bulk"],
    run: onKey(toggle),
  },
  {
    ...growingWrite("json.strappend"),
    name: "json.strappend",
    syntax: "JSON.STRAPPEND key [path] value",
    duration: "long",
    summary: "Appends a JSON string to the matching strings, and returns their new lengths in bytes.",
    opcode: 661,
    arity: -3,
    replies: ["array", "integer"],
    check: checkForm("json.strappend", 3),
    run: onKey(appendToStrings),
  },
  {
    ...READ,
    name: "json.strlen",
    syntax: "JSON.STRLEN key [path]",
    summary: "Returns the lengths of the matching strings in bytes.",
    opcode: 662,
    arity: -2,
    replies: ["array", "integer", "nil"],
    check: checkForm("json.strlen", 2),
    run: onKey((key, args) =>
      readMatches(key, args[1], { type: "string", read: (match) => integer(stringLength(key, match)) }),
    ),
  },
]);
