/**
 * How a command treats the matches of its path. With JSONPath, the reply has an item for each match, which is null for
 * a value of the wrong type. With a legacy path, a read replies for the first match, and a write for the last one that
 * has the right type.
 */

import { type Edit, type JsonPath, type JsonType, type Match, type Range, SCAN_WORK } from "../../../../json/index.ts";
import { err, errorReply, quoted } from "../../machinery/replies/errors.ts";
import { array } from "../../machinery/replies/replies.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { NIL, type Reply } from "../../types.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { type JsonKey, LEGACY_ROOT, NO_SUCH_KEY } from "./document.ts";
import { saveEdits, selectForWrite } from "./edits.ts";

/** The work of one item of a reply. */
export const ITEM_WORK_BYTES = 256;

/** The types on which commands work, as Redis' errors name them. A number may also be an integer. */
const TYPE_NAMES = {
  array: "an array",
  object: "an object",
  string: "a string",
  number: "a number",
  boolean: "a bool",
};
type ExpectedType = keyof typeof TYPE_NAMES;

const isOfType = (found: JsonType, expected: ExpectedType | undefined): boolean =>
  expected === undefined || found === expected || (found === "integer" && expected === "number");

export const noSuchPath = (source: Uint8Array): Reply => err(`Path '${quoted(source)}' does not exist`);

export const chargeScan = (key: JsonKey, { start, end }: Range): void => key.charge(SCAN_WORK * (end - start));

/** Returns the text of a value, and charges for one pass over it. */
export function scanned(key: JsonKey, value: Range): Uint8Array {
  chargeScan(key, value);
  return key.text.view(value);
}

export interface Reading {
  /** By default, values of all types are read. */
  readonly type?: ExpectedType;
  /** The reply if the key does not exist. The default is null for a legacy path, and otherwise an error. */
  readonly withoutKey?: (path: JsonPath) => Reply;
  /** The reply if a legacy path has no match. The default is an error. */
  readonly withoutMatch?: Reply;
  readonly read: (match: Match) => Reply;
}

export function readMatches(key: JsonKey, source: Uint8Array | undefined, reading: Reading): Reply {
  const path = key.path(source);
  if (!key.exists) return reading.withoutKey?.(path) ?? (path.isLegacy ? NIL : NO_SUCH_KEY);
  const replies = new ReplyItems(key.context);
  for (const match of key.text.select(path, path.isLegacy ? 1 : undefined)) {
    key.charge(ITEM_WORK_BYTES);
    const found = key.text.typeOf(match);
    const reply = isOfType(found, reading.type) ? reading.read(match) : undefined;
    if (path.isLegacy)
      return reply ?? errorReply("WRONGTYPE", `wrong type of path value - expected ${reading.type} but found ${found}`);
    replies.add(reply ?? NIL);
  }
  return path.isLegacy ? (reading.withoutMatch ?? noSuchPath(source ?? LEGACY_ROOT)) : array(replies.items);
}

/** Adds the edits of one value to `edits`, and returns its item of the reply. */
export type Change = (match: Match, edits: Edit[], path: JsonPath) => Reply;

/**
 * Changes each matching value of a type once, however often it matches. All changes see the document as it was before
 * the command. `finish` converts the reply before anything is written, so it may fail.
 */
export function changeMatches(
  key: JsonKey,
  source: Uint8Array | undefined,
  type: ExpectedType,
  change: Change,
  finish?: (reply: Reply) => Reply,
): Reply {
  const path = key.path(source);
  const edits: Edit[] = [];
  const replies = new ReplyItems(key.context);
  const replyAt = new Map<number, Reply>();
  for (const match of selectForWrite(path, key.text)) {
    key.charge(2 * ITEM_WORK_BYTES);
    if (isOfType(key.text.typeOf(match), type)) {
      const item = replyAt.get(match.start) ?? change(match, edits, path);
      replyAt.set(match.start, item);
      replies.add(item);
    } else if (!path.isLegacy) replies.add(NIL);
  }
  const reply = path.isLegacy ? replies.items.at(-1) : array(replies.items);
  if (reply === undefined)
    throw new ReplyError(err(`Path '${quoted(source ?? LEGACY_ROOT)}' does not exist or not ${TYPE_NAMES[type]}`));
  const finished = finish?.(reply) ?? reply;
  saveEdits(key, edits);
  return finished;
}
