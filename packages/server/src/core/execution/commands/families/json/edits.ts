/** A write is a list of edits of the document's text, which are applied together or not at all. */

import { EMPTY_BYTES } from "../../../../base/index.ts";
import {
  Char,
  type Charge,
  depthOf,
  type Edit,
  JSON_DEPTH_MAX,
  type JsonPath,
  type JsonText,
  type Match,
  type Range,
} from "../../../../json/index.ts";
import { err } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { JsonKey } from "./document.ts";

/** The length of `[]`, `{}` and `""`. */
export const EMPTY_LENGTH = 2;
/** The work of creating, sorting and applying one edit, apart from its bytes. */
const EDIT_WORK_BYTES = 512;
/** A changed value takes about 500 bytes of JavaScript heap, on all replicas at once. */
const WRITTEN_MATCHES_MAX = 250_000;

const TOO_MANY_MATCHES = err(
  `the path of a write may match at most ${WRITTEN_MATCHES_MAX} values; narrow it with a slice or a filter`,
);
const TOO_DEEP = err(
  `recursion limit exceeded: the JSON document would be nested more than ${JSON_DEPTH_MAX} levels deep`,
);

export function selectForWrite(path: JsonPath, text: JsonText): Match[] {
  const matches = text.select(path, WRITTEN_MATCHES_MAX + 1);
  if (matches.length > WRITTEN_MATCHES_MAX) throw new ReplyError(TOO_MANY_MATCHES);
  return matches;
}

export const insertion = (at: number, bytes: Uint8Array): Edit => ({ start: at, end: at, bytes });
export const removal = (start: number, end: number): Edit => ({ start, end, bytes: EMPTY_BYTES });
export const replacement = ({ start, end }: Range, bytes: Uint8Array): Edit => ({ start, end, bytes });

/** Removes consecutive members or elements together with one adjacent comma, if there is one. */
export function removalWithComma(text: JsonText, start: number, end: number): Edit {
  if (text.byteAt(end) === Char.comma) return removal(start, end + 1);
  return removal(text.byteAt(start - 1) === Char.comma ? start - 1 : start, end);
}

export function checkDepth(depth: number): void {
  if (depth > JSON_DEPTH_MAX) throw new ReplyError(TOO_DEEP);
}

/** Checks that a value fits in the place of each match. */
export function checkDepthAt(matches: readonly Match[], value: Uint8Array): void {
  const depth = depthOf(value, 0);
  for (const match of matches) checkDepth(match.depth + depth);
}

/** Sorts ranges by position, and drops those that lie within another. Equal ranges that are not empty count once. */
export function outermost<Item extends Range>(ranges: readonly Item[], charge: Charge): Item[] {
  charge(EDIT_WORK_BYTES * ranges.length);
  const kept: Item[] = [];
  for (const range of [...ranges].sort((left, right) => left.start - right.start)) {
    if (range.start >= (kept.at(-1)?.end ?? 0)) kept.push(range);
  }
  return kept;
}

/** Returns the edited text, or `text` itself if the edits change nothing. An edit within another has no effect. */
export const edited = (text: JsonText, edits: readonly Edit[], charge: Charge): JsonText =>
  text.withEdits(outermost(edits, charge));

export function saveEdits(key: JsonKey, edits: readonly Edit[]): void {
  const text = edited(key.text, edits, key.charge);
  if (text !== key.text) key.save(text);
}
