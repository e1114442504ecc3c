import { EMPTY_BYTES, u32At } from "../../base/index.ts";
import { putU16, putU32 } from "./page.ts";
import type { PageEdit } from "./page-edit.ts";

/**
 * A small in-place change to a collection's head row (`head-row.ts`). Each `InPlaceCollection` reuses one instance for
 * all commands.
 */
export class HeadEdit {
  /** The length of the row's payload before and after the change. */
  lengthBefore = 0;
  lengthAfter = 0;
  /**
   * One item in each of these arrays describes the change to one tree: the offset of its root in the payload, and
   * either the edit of a root leaf or the change to the element count.
   */
  readonly #rootOffsets: number[] = [];
  readonly #edits: (PageEdit | undefined)[] = [];
  readonly #deltas: number[] = [];
  #changeCount = 0;
  /** The offset and the new bytes of a change to the type-specific data. */
  #typeDataAt = 0;
  #typeData: Uint8Array = EMPTY_BYTES;

  reset(length: number): void {
    this.lengthBefore = length;
    this.lengthAfter = length;
    this.#changeCount = 0;
    this.#typeData = EMPTY_BYTES;
  }

  /** Overwrites type-specific data, which follows the trees, without changing its length. */
  replaceTypeData(at: number, bytes: Uint8Array): void {
    this.#typeDataAt = at;
    this.#typeData = bytes;
  }

  /** Adds `delta` to the element count of a tree whose root is a separate page. */
  addToCount(rootOffset: number, delta: number): void {
    this.#record(rootOffset, undefined, delta);
  }

  /** Edits a root leaf that is stored inline in the head row. */
  editRoot(rootOffset: number, edit: PageEdit): void {
    this.#record(rootOffset, edit, 0);
    this.lengthAfter += edit.lengthAfter - edit.lengthBefore;
  }

  #record(rootOffset: number, edit: PageEdit | undefined, delta: number): void {
    this.#rootOffsets[this.#changeCount] = rootOffset;
    this.#edits[this.#changeCount] = edit;
    this.#deltas[this.#changeCount] = delta;
    this.#changeCount += 1;
  }

  /** The number of bytes written, which is charged to the command. */
  get chargedBytes(): number {
    let bytes = this.#typeData.length;
    for (let i = 0; i < this.#changeCount; i += 1) bytes += this.#edits[i]?.chargedBytes ?? 4;
    return bytes;
  }

  /** Applies the change in place. `buffer` must start with the payload and be large enough for the result. */
  applyInPlace(buffer: Uint8Array): void {
    let length = this.lengthBefore;
    if (this.#typeData.length > 0) buffer.set(this.#typeData, this.#typeDataAt);
    // Go from last to first, so that the offsets of earlier trees stay valid.
    for (let i = this.#changeCount - 1; i >= 0; i -= 1) {
      const rootOffset = this.#rootOffsets[i] as number;
      const edit = this.#edits[i];
      if (edit === undefined) addToCountAt(buffer, rootOffset + 2, this.#deltas[i] as number);
      else {
        editInlineRoot(buffer, rootOffset, edit, length);
        length += edit.lengthAfter - edit.lengthBefore;
      }
    }
  }
}

function addToCountAt(buffer: Uint8Array, at: number, delta: number): void {
  putU32(buffer, at, u32At(buffer, at) + delta);
}

/**
 * Edits the root leaf whose length field is at `rootOffset`, in a payload of `length` bytes. The bytes after the leaf
 * are shifted: before the edit if the leaf grows, and after it if the leaf shrinks.
 */
function editInlineRoot(buffer: Uint8Array, rootOffset: number, edit: PageEdit, length: number): void {
  const { lengthBefore, lengthAfter } = edit;
  const from = rootOffset + 2;
  const rootEnd = from + lengthBefore;
  const mustShift = rootEnd < length && lengthBefore !== lengthAfter;
  if (mustShift && lengthAfter > lengthBefore) buffer.copyWithin(from + lengthAfter, rootEnd, length);
  edit.applyInPlace(buffer, from);
  if (mustShift && lengthAfter < lengthBefore) buffer.copyWithin(from + lengthAfter, rootEnd, length);
  putU16(buffer, rootOffset, lengthAfter);
}
