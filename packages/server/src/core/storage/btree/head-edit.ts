import { EMPTY_BYTES, u32At } from "../../base/index.ts";
import { putU16 } from "./page.ts";
import type { PageEdit } from "./page-edit.ts";

/**
 * A small in-place change to a collection's head row (docs/formats/values.md). One instance is reused for all changes.
 */
export class HeadEdit {
  /** The length of the row's payload before and after the change. */
  lengthBefore = 0;
  lengthAfter = 0;
  /** The offset of each changed tree in the payload. */
  readonly #starts: number[] = [];
  readonly #edits: (PageEdit | undefined)[] = [];
  readonly #deltas: number[] = [];
  #count = 0;
  /** The offset and the new bytes of a change to the type-specific data. */
  #typeDataAt = 0;
  #typeData: Uint8Array = EMPTY_BYTES;

  reset(length: number): void {
    this.lengthBefore = length;
    this.lengthAfter = length;
    this.#count = 0;
    this.#typeData = EMPTY_BYTES;
  }

  /** Overwrites type-specific data, which follows the trees, without changing its length. */
  replaceTypeData(at: number, bytes: Uint8Array): void {
    this.#typeDataAt = at;
    this.#typeData = bytes;
  }

  /** Adds `delta` to the element count of a tree whose root is a separate page. */
  addToCount(start: number, delta: number): void {
    this.#put(start, undefined, delta);
  }

  /** Edits a root leaf that is stored inline in the head row. */
  editRoot(start: number, edit: PageEdit): void {
    this.#put(start, edit, 0);
    this.lengthAfter += edit.lengthAfter - edit.lengthBefore;
  }

  #put(start: number, edit: PageEdit | undefined, delta: number): void {
    this.#starts[this.#count] = start;
    this.#edits[this.#count] = edit;
    this.#deltas[this.#count] = delta;
    this.#count += 1;
  }

  /** The number of bytes written, which is charged to the command. */
  get chargedBytes(): number {
    let bytes = this.#typeData.length;
    for (let i = 0; i < this.#count; i += 1) bytes += this.#edits[i]?.chargedBytes ?? 4;
    return bytes;
  }

  /** Applies the change in place. `buffer` must start with the payload and be large enough for the result. */
  applyInPlace(buffer: Uint8Array): void {
    let length = this.lengthBefore;
    if (this.#typeData.length > 0) buffer.set(this.#typeData, this.#typeDataAt);
    // Go from last to first, so that the offsets of earlier trees stay valid.
    for (let i = this.#count - 1; i >= 0; i -= 1) {
      const start = this.#starts[i] as number;
      const edit = this.#edits[i];
      if (edit === undefined) putCount(buffer, start + 2, this.#deltas[i] as number);
      else {
        editInlineRoot(buffer, start, edit, length);
        length += edit.lengthAfter - edit.lengthBefore;
      }
    }
  }
}

function putCount(buffer: Uint8Array, at: number, delta: number): void {
  const count = u32At(buffer, at) + delta;
  putU16(buffer, at, count);
  putU16(buffer, at + 2, count >>> 16);
}

/** Edits the inline root whose length field is at `start`, in a payload of `length` bytes. */
function editInlineRoot(buffer: Uint8Array, start: number, edit: PageEdit, length: number): void {
  const { lengthBefore, lengthAfter } = edit;
  const from = start + 2;
  const following = from + lengthBefore;
  const hasMore = following < length && lengthBefore !== lengthAfter;
  if (hasMore && lengthAfter > lengthBefore) buffer.copyWithin(from + lengthAfter, following, length);
  edit.applyInPlace(buffer, from);
  if (hasMore && lengthAfter < lengthBefore) buffer.copyWithin(from + lengthAfter, following, length);
  putU16(buffer, start, lengthAfter);
}
