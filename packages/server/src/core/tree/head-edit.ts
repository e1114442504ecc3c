import { EMPTY_BYTES, u32At } from "../base/index.ts";
import { putU16 } from "./page.ts";
import type { PageEdit } from "./page-edit.ts";

/** A small change of a value's head row, which is made where the row stands (docs/formats/values.md). One object serves all. */
export class HeadEdit {
  /** How long the row's payload was, and how long it is with the change. */
  before = 0;
  after = 0;
  /** Where each tree begins. */
  readonly #starts: number[] = [];
  readonly #edits: (PageEdit | undefined)[] = [];
  readonly #deltas: number[] = [];
  #count = 0;
  /** Of what the value's type adds: where it changes, and to what. */
  #addedAt = 0;
  #added: Uint8Array = EMPTY_BYTES;

  begin(length: number): void {
    this.before = length;
    this.after = length;
    this.#count = 0;
    this.#added = EMPTY_BYTES;
  }

  /** Behind all trees other bytes take the place of as many that stand there. */
  replace(at: number, bytes: Uint8Array): void {
    this.#addedAt = at;
    this.#added = bytes;
  }

  /** Of a tree whose root is a page: it has so many more members. */
  count(start: number, delta: number): void {
    this.#put(start, undefined, delta);
  }

  /** Of a tree whose root stands here. */
  root(start: number, edit: PageEdit): void {
    this.#put(start, edit, 0);
    this.after += edit.after - edit.before;
  }

  #put(start: number, edit: PageEdit | undefined, delta: number): void {
    this.#starts[this.#count] = start;
    this.#edits[this.#count] = edit;
    this.#deltas[this.#count] = delta;
    this.#count += 1;
  }

  /** What is written, as commands pay for it. */
  get bytes(): number {
    let bytes = this.#added.length;
    for (let i = 0; i < this.#count; i += 1) bytes += this.#edits[i]?.bytes ?? 4;
    return bytes;
  }

  /** `room` begins with the payload, and has room for what it becomes. */
  makeIn(room: Uint8Array): void {
    let length = this.before;
    if (this.#added.length > 0) room.set(this.#added, this.#addedAt);
    // From the last one on, so that those before stand where they did.
    for (let i = this.#count - 1; i >= 0; i -= 1) {
      const start = this.#starts[i] as number;
      const edit = this.#edits[i];
      if (edit === undefined) putCount(room, start + 2, this.#deltas[i] as number);
      else {
        makeRoot(room, start, edit, length);
        length += edit.after - edit.before;
      }
    }
  }
}

function putCount(room: Uint8Array, at: number, delta: number): void {
  const count = u32At(room, at) + delta;
  putU16(room, at, count);
  putU16(room, at + 2, count >>> 16);
}

/** The root that begins with its length at `start`, in a payload of `length` bytes. */
function makeRoot(room: Uint8Array, start: number, edit: PageEdit, length: number): void {
  const { before, after } = edit;
  const from = start + 2;
  const behind = from + before;
  const hasMore = behind < length && before !== after;
  if (hasMore && after > before) room.copyWithin(from + after, behind, length);
  edit.makeIn(room, from);
  if (hasMore && after < before) room.copyWithin(from + after, behind, length);
  putU16(room, start, after);
}
