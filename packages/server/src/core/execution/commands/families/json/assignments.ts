/** Sets values at paths: one at a time, or many with a single splice. */

import { concatBytes, latin1, latin1Bytes, mapKeyOf } from "../../../../base/index.ts";
import {
  type Charge,
  ChunkedText,
  checkDocumentLength,
  depthOf,
  type Edit,
  type JsonPath,
  type JsonText,
} from "../../../../json/index.ts";
import { err } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { Reply } from "../../types.ts";
import {
  checkDepth,
  checkDepthAt,
  EMPTY_LENGTH,
  edited,
  insertion,
  outermost,
  replacement,
  selectForWrite,
} from "./edits.ts";

const NOT_STATIC = err("wrong static path");
export const OUT_OF_BOUNDS: Reply = err("index out of bounds");
/** Bounds the cost of keeping the pending edits sorted. */
const PENDING_EDITS_MAX = 8_192;

export type Condition = "nx" | "xx" | undefined;

const labelOf = (key: Uint8Array, isFirst: boolean): Uint8Array =>
  concatBytes([latin1Bytes(isFirst ? "" : ","), key, latin1Bytes(":")]);

/** Adds the member that a path without matches names. Returns undefined if there is no object to add it to. */
export function withMember(text: JsonText, path: JsonPath, value: Uint8Array, charge: Charge): JsonText | undefined {
  if (!path.isStatic) throw new ReplyError(NOT_STATIC);
  const parent = path.parent && text.select(path.parent)[0];
  if (parent === undefined || text.typeOf(parent) !== (path.lastKey === undefined ? "array" : "object"))
    return undefined;
  if (path.lastKey === undefined) throw new ReplyError(OUT_OF_BOUNDS);
  checkDepth(parent.depth + 1 + depthOf(value, 0));
  const label = labelOf(path.lastKey, parent.end - parent.start === EMPTY_LENGTH);
  return edited(text, [insertion(parent.end - 1, label), insertion(parent.end - 1, value)], charge);
}

/** Returns the document with the value at the path, or undefined if it cannot be set. */
export function withValue(
  text: JsonText,
  path: JsonPath,
  value: Uint8Array,
  charge: Charge,
  condition?: Condition,
): JsonText | undefined {
  const matches = outermost(selectForWrite(path, text), charge);
  if (matches.length === 0) return condition === "xx" ? undefined : withMember(text, path, value, charge);
  if (condition === "nx") return undefined;
  checkDepthAt(matches, value);
  return edited(
    text,
    matches.map((match) => replacement(match, value)),
    charge,
  );
}

/**
 * Has the effect of successive calls of `withValue`. In a text with an index, it collects edits as long as they are
 * independent. A path of names and indexes depends on a pending edit only if it leads into the edit, around it, or to
 * a member that the edit adds.
 */
export class Assignments {
  /** The length of the text with all edits. */
  length: number;
  #text: JsonText;
  readonly #charge: Charge;
  /** These are sorted and disjoint. */
  #pending: Edit[] = [];
  /** The keys of the pending members, by the offset of their object. */
  #added: Map<number, Set<string>> | undefined;

  constructor(text: JsonText, charge: Charge) {
    this.length = text.length;
    this.#text = text;
    this.#charge = charge;
  }

  /** Returns false if the value cannot be set. */
  set(path: JsonPath, value: Uint8Array): boolean {
    if (this.#text instanceof ChunkedText && path.isStatic && this.#defer(path, value)) return true;
    const text = withValue(this.apply(), path, value, this.#charge);
    if (text === undefined) return false;
    this.#text = text;
    this.length = text.length;
    return true;
  }

  /** Applies the pending edits and returns the text. */
  apply(): JsonText {
    if (this.#pending.length === 0) return this.#text;
    this.#text = edited(this.#text, this.#pending, this.#charge);
    this.#pending = [];
    this.#added = undefined;
    return this.#text;
  }

  #defer(path: JsonPath, value: Uint8Array): boolean {
    const text = this.#text;
    const [match] = text.select(path);
    if (match !== undefined) return this.#add(replacement(match, value), match.depth + depthOf(value, 0));
    const { lastKey } = path;
    const parent = path.parent && text.select(path.parent)[0];
    if (lastKey === undefined || parent === undefined || text.typeOf(parent) !== "object") return false;
    const keys = this.#added?.get(parent.start) ?? new Set<string>();
    const name = mapKeyOf(latin1(lastKey));
    if (keys.has(name)) return false;
    const label = labelOf(lastKey, keys.size === 0 && parent.end - parent.start === EMPTY_LENGTH);
    if (!this.#add(insertion(parent.end - 1, concatBytes([label, value])), parent.depth + 1 + depthOf(value, 0)))
      return false;
    (this.#added ??= new Map()).set(parent.start, keys.add(name));
    return true;
  }

  /** Returns false if the edit overlaps a pending one, or if too many are pending. */
  #add(edit: Edit, depth: number): boolean {
    const pending = this.#pending;
    let at = 0;
    for (let high = pending.length; at < high; ) {
      const middle = (at + high) >>> 1;
      if ((pending[middle] as Edit).end <= edit.start) at = middle + 1;
      else high = middle;
    }
    if (pending.length === PENDING_EDITS_MAX || (pending[at]?.start ?? edit.end) < edit.end) return false;
    checkDepth(depth);
    this.length += edit.bytes.length - (edit.end - edit.start);
    checkDocumentLength(this.length);
    pending.splice(at, 0, edit);
    return true;
  }
}
