import { EMPTY_BYTES } from "../../base/index.ts";
import { valueLengthAt } from "./entry-body.ts";
import { addSubtreeCount, CHILD_BYTES, entryBytesAt, type NewEntry, subtreeCountAt } from "./page.ts";
import { allocatePage, copyOf } from "./page-allocator.ts";
import { insertChildIn, insertIn, removeIn, replaceValueIn } from "./page-in-place.ts";

/** The work that each edit is charged for finding the entry and shifting bytes, in addition to its new bytes. */
const EDIT_WORK_BYTES = 16;

/** The operation on a leaf's entry, `inner` for any change to an inner page, or `bytes` for a page of a string. */
type Kind = "insert" | "remove" | "move" | "value" | "inner" | "bytes";

/**
 * A description of a small change, which can later be applied to a page in place. This saves copying the page for most
 * commands, which change only one entry of a leaf and the counts above it.
 *
 * The edit refers to the new key, name and value without copying them. The caller must leave those bytes unchanged
 * until the edit is applied, or call `copyContents`.
 */
export class PageEdit {
  /** The page's number. */
  readonly number: number;
  /** The page as the command read it. */
  readonly page: Uint8Array;
  /** The length of the page before and after the edit. */
  readonly lengthBefore: number;
  readonly lengthAfter: number;
  /** The work that the command is charged for the edit. */
  readonly chargedBytes: number;
  /**
   * For an inner page: the changes to its element counts, as pairs of an entry index and the number to add. The indexes
   * are those before `child` is inserted.
   */
  counts: number[] | undefined = undefined;
  readonly #kind: Kind;
  /**
   * The index of the entry that is changed or removed, or before which the new entry is inserted. For a page of a
   * string, it is a byte offset.
   */
  readonly at: number;
  /** For a move: the index at which the entry is reinserted. */
  #to = 0;
  /** The entry's new contents. An edit that replaces the value sets only `value`. */
  key: Uint8Array = EMPTY_BYTES;
  name: Uint8Array = EMPTY_BYTES;
  value: Uint8Array = EMPTY_BYTES;
  /** The entry to insert into an inner page. */
  child: NewEntry | undefined = undefined;

  /** `growth` is the change in the page's length, and `written` is the number of new bytes. */
  private constructor(kind: Kind, number: number, page: Uint8Array, at: number, growth: number, written: number) {
    this.number = number;
    this.page = page;
    this.lengthBefore = page.length;
    this.lengthAfter = page.length + growth;
    this.chargedBytes = EDIT_WORK_BYTES + written;
    this.#kind = kind;
    this.at = at;
  }

  /** Inserts a new entry into a leaf, before `entry`. */
  static ofInsertion(
    number: number,
    page: Uint8Array,
    entry: number,
    key: Uint8Array,
    name: Uint8Array,
    value: Uint8Array,
  ): PageEdit {
    const written = key.length + 2 + name.length + value.length;
    const edit = new PageEdit("insert", number, page, entry, written + 2, written);
    edit.key = key;
    edit.name = name;
    edit.value = value;
    return edit;
  }

  /** Removes an entry from a leaf. */
  static ofRemoval(number: number, page: Uint8Array, entry: number): PageEdit {
    return new PageEdit("remove", number, page, entry, -entryBytesAt(page, entry), 0);
  }

  /** Gives a leaf's entry a new key and moves it before entry `to`. The entry must have this name and no value. */
  static ofMove(
    number: number,
    page: Uint8Array,
    entry: number,
    to: number,
    key: Uint8Array,
    name: Uint8Array,
  ): PageEdit {
    const edit = new PageEdit("move", number, page, entry, 0, key.length + 2 + name.length);
    edit.#to = to > entry ? to - 1 : to;
    edit.key = key;
    edit.name = name;
    return edit;
  }

  /** Replaces the value of a leaf's entry, which must not have an overflow page. */
  static ofValue(number: number, page: Uint8Array, entry: number, value: Uint8Array): PageEdit {
    const edit = new PageEdit("value", number, page, entry, value.length - valueLengthAt(page, entry), value.length);
    edit.value = value;
    return edit;
  }

  /** Overwrites the bytes at offset `at` of a string's page, which is padded with zeros if it is shorter. */
  static ofBytes(number: number, page: Uint8Array, at: number, bytes: Uint8Array): PageEdit {
    const edit = new PageEdit("bytes", number, page, at, Math.max(0, at + bytes.length - page.length), bytes.length);
    edit.value = bytes;
    return edit;
  }

  /** Adds to the element count of an inner page's entry. */
  static ofCount(number: number, page: Uint8Array, entry: number, elementCount: number): PageEdit {
    const edit = new PageEdit("inner", number, page, entry, 0, 0);
    edit.counts = [entry, elementCount];
    return edit;
  }

  /** Records a child's split in an inner page: `entry` keeps `kept` elements, and `added` is inserted after it. */
  static ofSplit(number: number, page: Uint8Array, entry: number, added: NewEntry, kept: number): PageEdit {
    const written = added.key.length + CHILD_BYTES + added.body.length;
    const edit = new PageEdit("inner", number, page, entry + 1, written + 2, written);
    edit.counts = [entry, kept - subtreeCountAt(page, entry)];
    edit.child = added;
    return edit;
  }

  /** Copies the key, name and value, so that the caller may reuse its buffers before the edit is applied. */
  copyContents(): void {
    if (this.key.length > 0) this.key = copyOf(this.key);
    if (this.name.length > 0) this.name = copyOf(this.name);
    if (this.value.length > 0) this.value = copyOf(this.value);
  }

  /**
   * Applies the edit in place. `buffer` holds the page at offset `start`, which must be 0 for an inner page, and must
   * be large enough for the result.
   */
  applyInPlace(buffer: Uint8Array, start = 0): void {
    const { lengthBefore, at, counts } = this;
    switch (this.#kind) {
      case "bytes":
        if (at > lengthBefore) buffer.fill(0, lengthBefore, at);
        return buffer.set(this.value, at);
      case "value":
        return replaceValueIn(buffer, start, lengthBefore, at, this.value);
      case "insert":
        return insertIn(buffer, start, lengthBefore, at, this.key, this.name, this.value);
      case "remove":
        removeIn(buffer, start, lengthBefore, at);
        return;
      case "move":
        return insertIn(
          buffer,
          start,
          removeIn(buffer, start, lengthBefore, at),
          this.#to,
          this.key,
          this.name,
          EMPTY_BYTES,
        );
      case "inner":
        addCounts(buffer, counts as number[]);
        if (this.child !== undefined) insertChildIn(buffer, lengthBefore, at, this.child);
    }
  }

  /** Returns a copy of the page with the edit applied. */
  applyToCopy(page: Uint8Array): Uint8Array {
    const { lengthAfter } = this;
    const out = allocatePage(Math.max(page.length, lengthAfter));
    out.set(page);
    this.applyInPlace(out);
    return out.length === lengthAfter ? out : out.subarray(0, lengthAfter);
  }
}

function addCounts(page: Uint8Array, counts: readonly number[]): void {
  for (let i = 0; i < counts.length; i += 2) addSubtreeCount(page, counts[i] as number, counts[i + 1] as number);
}
