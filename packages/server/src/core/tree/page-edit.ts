import { EMPTY_BYTES } from "../base/index.ts";
import { addBelow, belowAt, CHILD_BYTES, entryBytesAt, type NewEntry, valueLengthAt } from "./page.ts";
import { giveValueIn, insertChildIn, insertIn, removeIn } from "./page-splice.ts";
import { copyOf, roomFor } from "./room.ts";

/** Of finding the place, and of what moves. */
const EDIT_BYTES = 16;

/** What happens to an entry of a leaf; or it is a change of an inner page. */
type Kind = "insert" | "remove" | "move" | "value" | "inner";

/**
 * A small change of a page that can be made where the page stands: most commands change one entry of a leaf, and count above it. So nobody
 * copies a page for it. Nor is what it writes copied: that has to stay as it is until the change is made, or `keep` is called.
 */
export class PageEdit {
  readonly number: number;
  /** As the command has seen it. */
  readonly page: Uint8Array;
  /** How long the page was, and how long it is with the change. */
  readonly before: number;
  readonly after: number;
  /** What is written, as commands pay for it. */
  readonly bytes: number;
  /** Of an inner page: entries as it has them, each with how many more members there are below it. */
  counts: number[] | undefined = undefined;
  readonly #kind: Kind;
  /** The entry that changes or goes, or before which another one comes. */
  readonly at: number;
  /** Before this one the entry comes back that moves. */
  #to = 0;
  /** What the entry has from now on; of one that stays, only the value is given. */
  key: Uint8Array = EMPTY_BYTES;
  tail: Uint8Array = EMPTY_BYTES;
  value: Uint8Array = EMPTY_BYTES;
  /** The entry that an inner page gets. */
  child: NewEntry | undefined = undefined;

  /** `growth`: of the page; `written`: bytes that come to it. */
  private constructor(kind: Kind, number: number, page: Uint8Array, at: number, growth: number, written: number) {
    this.number = number;
    this.page = page;
    this.before = page.length;
    this.after = page.length + growth;
    this.bytes = EDIT_BYTES + written;
    this.#kind = kind;
    this.at = at;
  }

  /** Of a leaf: with a new entry before one of its own. */
  static ofNew(
    number: number,
    page: Uint8Array,
    entry: number,
    key: Uint8Array,
    tail: Uint8Array,
    value: Uint8Array,
  ): PageEdit {
    const written = key.length + 2 + tail.length + value.length;
    const edit = new PageEdit("insert", number, page, entry, written + 2, written);
    edit.key = key;
    edit.tail = tail;
    edit.value = value;
    return edit;
  }

  /** Of a leaf: without one of its entries. */
  static ofGone(number: number, page: Uint8Array, entry: number): PageEdit {
    return new PageEdit("remove", number, page, entry, -entryBytesAt(page, entry), 0);
  }

  /** Of a leaf: the entry, which has this tail and no value, comes to stand before another one, with another key. */
  static ofMove(
    number: number,
    page: Uint8Array,
    entry: number,
    to: number,
    key: Uint8Array,
    tail: Uint8Array,
  ): PageEdit {
    const edit = new PageEdit("move", number, page, entry, 0, key.length + 2 + tail.length);
    edit.#to = to > entry ? to - 1 : to;
    edit.key = key;
    edit.tail = tail;
    return edit;
  }

  /** Of a leaf: an entry that is wholly there has another value. */
  static ofValue(number: number, page: Uint8Array, entry: number, value: Uint8Array): PageEdit {
    const edit = new PageEdit("value", number, page, entry, value.length - valueLengthAt(page, entry), value.length);
    edit.value = value;
    return edit;
  }

  /** Of an inner page: so many more members below an entry. */
  static ofCount(number: number, page: Uint8Array, entry: number, members: number): PageEdit {
    const edit = new PageEdit("inner", number, page, entry, 0, 0);
    edit.counts = [entry, members];
    return edit;
  }

  /** Of an inner page: an entry keeps so many members, and another one comes behind it. */
  static ofSplit(number: number, page: Uint8Array, entry: number, added: NewEntry, kept: number): PageEdit {
    const written = added.key.length + CHILD_BYTES + added.body.length;
    const edit = new PageEdit("inner", number, page, entry + 1, written + 2, written);
    edit.counts = [entry, kept - belowAt(page, entry)];
    edit.child = added;
    return edit;
  }

  /** It is made later, when what it was given may be something else. */
  keep(): void {
    if (this.key.length > 0) this.key = copyOf(this.key);
    if (this.tail.length > 0) this.tail = copyOf(this.tail);
    if (this.value.length > 0) this.value = copyOf(this.value);
  }

  /** Changes the page where it stands: `room` has its bytes, those of a leaf perhaps from `start` on, and room for what it becomes. */
  makeIn(room: Uint8Array, start = 0): void {
    const { before, at, counts } = this;
    switch (this.#kind) {
      case "value":
        return giveValueIn(room, start, before, at, this.value);
      case "insert":
        return insertIn(room, start, before, at, this.key, this.tail, this.value);
      case "remove":
        removeIn(room, start, before, at);
        return;
      case "move":
        return insertIn(room, start, removeIn(room, start, before, at), this.#to, this.key, this.tail, EMPTY_BYTES);
      case "inner":
        addCounts(room, counts as number[]);
        if (this.child !== undefined) insertChildIn(room, before, at, this.child);
    }
  }

  /** A copy of the page with the change. */
  madeOf(page: Uint8Array): Uint8Array {
    const { after } = this;
    const out = roomFor(Math.max(page.length, after));
    out.set(page);
    this.makeIn(out);
    return out.length === after ? out : out.subarray(0, after);
  }
}

function addCounts(page: Uint8Array, counts: readonly number[]): void {
  for (let i = 0; i < counts.length; i += 2) addBelow(page, counts[i] as number, counts[i + 1] as number);
}
