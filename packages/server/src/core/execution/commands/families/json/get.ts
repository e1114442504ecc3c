/** The commands that return JSON text. */

import {
  concatBytes,
  EMPTY_BYTES,
  latin1Bytes,
  mapKeyOf,
  rulesAt,
  type Slot,
  smallBytes,
} from "../../../../base/index.ts";
import {
  allOf,
  Char,
  ChunkedText,
  encodeString,
  formatJson,
  type JsonPath,
  parsePath,
} from "../../../../json/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { ChunkedBulk } from "../../machinery/replies/chunked-bulk.ts";
import { wrongArity } from "../../machinery/replies/errors.ts";
import { array, bulk, REPLY_OVERHEAD_BYTES } from "../../machinery/replies/replies.ts";
import { replyTooLarge } from "../../machinery/replies/reply-errors.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { type CommandContext, type CommandSpec, NIL, type Reply } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { rowsOf } from "../collections/collection.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { READ } from "./declare.ts";
import { type Args, JsonKey, LEGACY_ROOT, onKey, withJsonErrors } from "./document.ts";
import { EMPTY_LENGTH } from "./edits.ts";
import { noSuchPath } from "./matches.ts";
import { chargeOf, withDocuments } from "./stored-document.ts";

const OPEN_ARRAY = latin1Bytes("[");
const CLOSE_ARRAY = latin1Bytes("]");
const OPEN_OBJECT = latin1Bytes("{");
const CLOSE_OBJECT = latin1Bytes("}");
const NAME_SEPARATOR = latin1Bytes(":");
const MEMBER_SEPARATOR = latin1Bytes(",");

function checkReplyLength({ replyBytesMax }: CommandContext, bytes: number): void {
  if (bytes + REPLY_OVERHEAD_BYTES > replyBytesMax) throw new ReplyError(replyTooLarge(replyBytesMax));
}

/** Returns the text of the first match for a legacy path, and otherwise that of an array of all matches. */
function textOfMatches(key: JsonKey, path: JsonPath, isLegacy: boolean): Uint8Array | undefined {
  const { text } = key;
  if (isLegacy && path.isRoot) return text.read(allOf(text));
  const matches = text.select(path, isLegacy ? 1 : undefined);
  const [first] = matches;
  if (isLegacy) return first && text.read(first);
  const length = Math.max(
    EMPTY_LENGTH,
    matches.reduce((sum, { start, end }) => sum + end - start + 1, 1),
  );
  checkReplyLength(key.context, length);
  key.charge(length);
  const joined = smallBytes(length);
  let at = 0;
  for (const match of matches) {
    joined[at] = Char.comma;
    text.copyTo(joined, at + 1, match);
    at += 1 + match.end - match.start;
  }
  joined[0] = Char.openBracket;
  joined[length - 1] = Char.closeBracket;
  return joined;
}

function requiredText(key: JsonKey, source: Uint8Array, path: JsonPath, isLegacy: boolean): Uint8Array {
  const text = textOfMatches(key, path, isLegacy);
  if (text === undefined) throw new ReplyError(noSuchPath(source));
  return text;
}

/** Returns an object with a member for each distinct path. Only one parsed path is held at a time. */
function textOfPaths(key: JsonKey, sources: Args): Uint8Array {
  const isLegacy = sources.every((source) => key.path(source).isLegacy);
  if (rulesAt(key.context.level).hasChunkedJson) key.expectPaths(sources.length);
  const parts: Uint8Array[] = [];
  const seen = new Set<string>();
  let length = CLOSE_OBJECT.length;
  for (const source of sources) {
    const path = key.path(source);
    const name = mapKeyOf(key.context.latin1(source));
    if (seen.has(name)) continue;
    seen.add(name);
    const separator = parts.length === 0 ? OPEN_OBJECT : MEMBER_SEPARATOR;
    for (const part of [separator, encodeString(source), NAME_SEPARATOR, requiredText(key, source, path, isLegacy)]) {
      parts.push(part);
      length += part.length;
    }
    checkReplyLength(key.context, length);
  }
  key.charge(length);
  return concatBytes([...parts, CLOSE_OBJECT]);
}

/** Options and paths may come in any order. Clients still send NOESCAPE, which has no effect. */
function parseGet(args: Args) {
  const format = { indent: EMPTY_BYTES, newline: EMPTY_BYTES, space: EMPTY_BYTES };
  const sources: Uint8Array[] = [];
  for (let at = 1; at < args.length; at += 1) {
    const option = word(arg(args, at));
    if (option === "indent" || option === "newline" || option === "space") {
      at += 1;
      if (at === args.length) throw new ReplyError(wrongArity("json.get"));
      format[option] = arg(args, at);
    } else if (option !== "noescape") sources.push(arg(args, at));
  }
  return { format, sources };
}

/** Replies with a whole document without joining its chunks. The charges are those of `textOfMatches`. */
function wholeDocument(key: JsonKey, text: ChunkedText, path: JsonPath): Reply {
  if (!path.isLegacy) text.select(path);
  const length = text.length + (path.isLegacy ? 0 : EMPTY_LENGTH);
  if (!path.isLegacy) checkReplyLength(key.context, length);
  key.charge(length);
  const chunks = text.loadAll();
  checkReplyLength(key.context, length);
  return new ChunkedBulk(path.isLegacy ? chunks : [OPEN_ARRAY, ...chunks, CLOSE_ARRAY]);
}

function get(key: JsonKey, args: Args): Reply {
  if (!key.exists) return NIL;
  const { format, sources } = parseGet(args);
  const source = sources[0] ?? LEGACY_ROOT;
  const path = key.path(source);
  const isCompact = format.indent.length + format.newline.length + format.space.length === 0;
  // In a transaction or script, a later write could reuse the memory of the chunks.
  const mayKeepChunks = isCompact && sources.length <= 1 && key.context.mutablePayloads === undefined;
  if (mayKeepChunks && path.isRoot && key.text instanceof ChunkedText) return wholeDocument(key, key.text, path);
  const text = sources.length > 1 ? textOfPaths(key, sources) : requiredText(key, source, path, path.isLegacy);
  checkReplyLength(key.context, text.length);
  if (isCompact) return bulk(text);
  return bulk(formatJson(text, format, key.context.replyBytesMax - REPLY_OVERHEAD_BYTES, key.charge));
}

function getMany(context: CommandContext, slot: Slot, args: Args): Reply {
  const rows = rowsOf(context, slot, args.slice(0, -1)).map((row) => (row?.kind === RowKind.json ? row : null));
  const path = parsePath(arg(args, rows.length), chargeOf(context), rulesAt(context.level));
  return withDocuments(context, slot, args, rows, () => {
    const replies = new ReplyItems(context);
    for (const [at, row] of rows.entries()) {
      const key = row !== null ? new JsonKey(context, slot, arg(args, at), row) : undefined;
      const text = key && textOfMatches(key, path, path.isLegacy);
      replies.add(text === undefined ? NIL : bulk(text));
    }
    return array(replies.items);
  });
}

export const jsonGetCommands: readonly CommandSpec[] = defineCommands("json", [
  {
    ...READ,
    name: "json.get",
    syntax: "JSON.GET key [INDENT indent] [NEWLINE newline] [SPACE space] [path ...]",
    summary: "Returns the matching values as JSON text. Several paths give an object with a member for each path.",
    opcode: 650,
    arity: -2,
    replies: ["bulk", "nil"],
    check: toCheck(parseGet),
    run: onKey(get),
  },
  {
    ...READ,
    name: "json.mget",
    syntax: "JSON.MGET key [key ...] path",
    summary: "Returns the matching values of several documents, and null for a key that holds no document.",
    complexity: "O(N) for documents of N bytes in total",
    opcode: 651,
    arity: -3,
    keys: { first: 1, last: -2, step: 1 },
    replies: ["array"],
    run: withJsonErrors(getMany),
  },
]);
