/** The commands on arrays. */

import { ByteWriter } from "../../../../base/index.ts";
import {
  Char,
  Children,
  canonicalJson,
  checkDocumentLength,
  depthOf,
  equalValues,
  type Match,
} from "../../../../json/index.ts";
import { bulk, integer } from "../../machinery/replies/replies.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandSpec, NIL, type Reply, ZERO } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { OUT_OF_BOUNDS } from "./assignments.ts";
import { checkForm, growingWrite, indexIn, READ, write } from "./declare.ts";
import { type Args, type JsonKey, NO_SUCH_KEY, onKey } from "./document.ts";
import { checkDepth, insertion, removal, removalWithComma } from "./edits.ts";
import { changeMatches, readMatches, scanned } from "./matches.ts";

/** A negative index counts from the end, and stops at the first element. */
const fromStart = (index: number, length: number): number => (index < 0 ? Math.max(0, length + index) : index);
/** Like `fromStart`, and also stops at the last element. */
const clamped = (index: number, length: number): number => Math.min(fromStart(index, length), length - 1);

/** Inserts the values before `index`, or at the end. */
function insert(key: JsonKey, source: Uint8Array, values: Args, index?: number): Reply {
  const out = new ByteWriter();
  let depth = 0;
  for (const given of values) {
    const value = canonicalJson(given, key.charge);
    depth = Math.max(depth, depthOf(value, 0));
    checkDocumentLength(out.length + value.length);
    out.u8(Char.comma);
    out.bytes(value);
  }
  out.u8(Char.comma);
  const betweenCommas = out.view();
  return changeMatches(key, source, "array", (match, edits) => {
    const length = key.text.countChildren(match);
    if (index !== undefined && Math.abs(index) > length) throw new ReplyError(OUT_OF_BOUNDS);
    checkDepth(match.depth + 1 + depth);
    const at = fromStart(index ?? length, length);
    if (at < length) edits.push(insertion(key.text.elementAt(match, at).start, betweenCommas.subarray(1)));
    else edits.push(insertion(match.end - 1, betweenCommas.subarray(length === 0 ? 1 : 0, -1)));
    return integer(length + values.length);
  });
}

const pop = (key: JsonKey, args: Args): Reply =>
  changeMatches(key, args[1], "array", (match, edits) => {
    const length = key.text.countChildren(match);
    if (length === 0) return NIL;
    const { start, end } = key.text.elementAt(match, clamped(indexIn(args, 2, -1), length));
    edits.push(removalWithComma(key.text, start, end));
    return bulk(key.text.read({ start, end }));
  });

const trim = (key: JsonKey, args: Args): Reply =>
  changeMatches(key, args[1], "array", (match, edits) => {
    const length = key.text.countChildren(match);
    const [first, last] = [fromStart(indexIn(args, 2), length), clamped(indexIn(args, 3), length)];
    if (first > last) {
      edits.push(removal(match.start + 1, match.end - 1));
      return ZERO;
    }
    edits.push(removal(match.start + 1, key.text.elementAt(match, first).start));
    edits.push(removal(key.text.elementAt(match, last).end, match.end - 1));
    return integer(last - first + 1);
  });

function find(key: JsonKey, args: Args): Reply {
  const value = canonicalJson(arg(args, 2), key.charge);
  const read = (match: Match): Reply => {
    const length = key.text.countChildren(match);
    const [from, to] = [clamped(indexIn(args, 3), length), fromStart(indexIn(args, 4) || length, length)];
    const text = scanned(key, match);
    for (const children = new Children(text, 0); children.next() && children.index < to; ) {
      const { index, start } = children;
      if (index >= from && equalValues(text, start, value, 0, key.charge, true)) return integer(index);
    }
    return integer(-1);
  };
  return readMatches(key, args[1], { type: "array", withoutKey: () => NO_SUCH_KEY, read });
}

export const jsonArrayCommands: readonly CommandSpec[] = defineCommands("json", [
  {
    ...growingWrite("json.arrappend"),
    name: "json.arrappend",
    syntax: "JSON.ARRAPPEND key path value [value ...]",
    summary: "Appends values to the matching arrays, and returns their new lengths.",
    opcode: 663,
    arity: -4,
    replies: ["array", "integer"],
    run: onKey((key, args) => insert(key, arg(args, 1), args.slice(2))),
  },
  {
    ...growingWrite("json.arrinsert"),
    name: "json.arrinsert",
    syntax: "JSON.ARRINSERT key path index value [value ...]",
    summary: "Inserts values before an index of the matching arrays, and returns their new lengths.",
    opcode: 664,
    arity: -5,
    replies: ["array", "integer"],
    check: checkForm("json.arrinsert", Number.POSITIVE_INFINITY, 2),
    run: onKey((key, args) => insert(key, arg(args, 1), args.slice(3), indexIn(args, 2))),
  },
  {
    ...write("json.arrpop"),
    name: "json.arrpop",
    syntax: "JSON.ARRPOP key [path [index]]",
    summary: "Removes an element from each matching array, by default the last, and returns it as JSON text.",
    opcode: 665,
    arity: -2,
    replies: ["array", "bulk", "nil"],
    check: checkForm("json.arrpop", 3, 2),
    run: onKey(pop),
  },
  {
    ...write("json.arrtrim"),
    name: "json.arrtrim",
    syntax: "JSON.ARRTRIM key path start stop",
    summary: "Keeps the elements from start through stop of the matching arrays, and returns their new lengths.",
    opcode: 666,
    arity: 5,
    replies: ["array", "integer"],
    check: checkForm("json.arrtrim", 4, 2, 3),
    run: onKey(trim),
  },
  {
    ...READ,
    name: "json.arrindex",
    syntax: "JSON.ARRINDEX key path value [start [stop]]",
    summary:
      "Returns the first index of a value in each matching array, or -1. The search ends before stop, unless that is 0.",
    opcode: 667,
    arity: -4,
    replies: ["array", "integer"],
    check: checkForm("json.arrindex", 5, 3, 4),
    run: onKey(find),
  },
  {
    ...READ,
    name: "json.arrlen",
    syntax: "JSON.ARRLEN key [path]",
    summary: "Returns the lengths of the matching arrays.",
    opcode: 668,
    arity: -2,
    replies: ["array", "integer", "nil"],
    check: checkForm("json.arrlen", 2),
    run: onKey((key, args) =>
      readMatches(key, args[1], { type: "array", read: (match) => integer(key.text.countChildren(match)) }),
    ),
  },
]);
