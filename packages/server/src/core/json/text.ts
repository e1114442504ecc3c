import { bytesEqual, copyPart } from "../base/index.ts";
import { type Charge, checkDocumentLength, SCAN_WORK } from "./limits.ts";
import { type Match, select } from "./path/select.ts";
import type { JsonPath } from "./path/syntax.ts";
import { type Edit, lengthAfter, splice } from "./splice.ts";
import { Children, type JsonType, typeAt } from "./values.ts";

export type Range = Pick<Match, "start" | "end">;

/** The canonical text of a document, opened by one command, whose work it charges. It never changes. */
export interface JsonText {
  readonly length: number;
  byteAt(at: number): number | undefined;
  typeOf(value: Range): JsonType;
  /** Returns bytes that are valid until the command writes. */
  view(range: Range): Uint8Array;
  /** Returns bytes to which a reply may refer. They keep no other part of the document in memory. */
  read(range: Range): Uint8Array;
  copyTo(out: Uint8Array, at: number, range: Range): void;
  /** Works like the function `select`. */
  select(path: JsonPath, wanted?: number): Match[];
  countChildren(container: Match): number;
  /** The element must exist. */
  elementAt(array: Match, index: number): Range;
  /**
   * Returns the edited text, or this one if nothing changes. The edits must be sorted and disjoint, and each must close
   * all strings, arrays and objects that it opens.
   */
  withEdits(edits: readonly Edit[]): JsonText;
}

export const allOf = ({ length }: JsonText): Range => ({ start: 0, end: length });

/** A text in one array, in which every search starts from the beginning. */
export class FlatText implements JsonText {
  readonly length: number;
  readonly bytes: Uint8Array;
  readonly #charge: Charge;

  constructor(bytes: Uint8Array, charge: Charge) {
    this.length = bytes.length;
    this.bytes = bytes;
    this.#charge = charge;
  }

  byteAt(at: number): number | undefined {
    return this.bytes[at];
  }

  typeOf({ start }: Range): JsonType {
    return typeAt(this.bytes, start);
  }

  view({ start, end }: Range): Uint8Array {
    return this.bytes.subarray(start, end);
  }

  read({ start, end }: Range): Uint8Array {
    return end - start === this.length ? this.bytes : this.bytes.slice(start, end);
  }

  copyTo(out: Uint8Array, at: number, { start, end }: Range): void {
    copyPart(out, at, this.bytes, start, end);
  }

  select(path: JsonPath, wanted?: number): Match[] {
    return select(path, this.bytes, this.#charge, wanted);
  }

  countChildren(container: Range): number {
    let count = 0;
    for (const children = this.#childrenOf(container); children.next(); ) count += 1;
    return count;
  }

  elementAt(array: Range, index: number): Range {
    const children = this.#childrenOf(array);
    for (let at = 0; at <= index; at += 1) children.next();
    return children;
  }

  withEdits(edits: readonly Edit[]): JsonText {
    const length = lengthAfter(this.length, edits);
    checkDocumentLength(length);
    this.#charge(length);
    return changesNothing(this, edits) ? this : new FlatText(splice(this.bytes, edits), this.#charge);
  }

  #childrenOf({ start, end }: Range): Children {
    this.#charge(SCAN_WORK * (end - start));
    return new Children(this.bytes, start);
  }
}

export const changesNothing = (text: JsonText, edits: readonly Edit[]): boolean =>
  edits.every((edit) => edit.end - edit.start === edit.bytes.length && bytesEqual(text.view(edit), edit.bytes));
