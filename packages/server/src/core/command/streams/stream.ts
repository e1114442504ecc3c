import { ByteReader, ByteWriter, EMPTY_BYTES, type Slot } from "../../base/index.ts";
import { RowKind } from "../../store/index.ts";
import { PageMissing, type Places, type Tree } from "../../tree/index.ts";
import type { CommandContext } from "../types.ts";
import { Changing } from "../values/changing.ts";
import { findValue, mustFit, type Value, type ValueType, valueOf } from "../values/value.ts";
import { type EntryId, ID_BYTES, ID_ZERO } from "./id.ts";

/** Appends fill a page before the next one begins. */
const ENTRY_LEAF_BYTES = 4000;
/** What groups keep changes everywhere. */
const GROUP_LEAF_BYTES = 1024;

/** Entries by id; and what groups know, by names that `groups.ts` makes. */
const STREAM: ValueType = {
  kind: RowKind.stream,
  shapes: [
    { keyBytes: ID_BYTES, leafBytes: ENTRY_LEAF_BYTES },
    { keyBytes: 0, leafBytes: GROUP_LEAF_BYTES },
  ],
  staysEmpty: true,
};

const out = new ByteWriter(64);

/** Rows that are not in memory are asked for together: a command that began again for each would take quadratic time. */
export function lookForAll(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): void {
  for (const key of keys) context.get(slot, key);
}

/**
 * Runs a step for each of several things. Where a page is missing for one, the others are looked for as well, for the same reason.
 */
export function eachOf<T>(things: readonly T[], step: (thing: T) => void, look: (thing: T) => void): void {
  let at = 0;
  try {
    for (; at < things.length; at += 1) step(things[at] as T);
  } catch (error) {
    if (!(error instanceof PageMissing)) throw error;
    for (at += 1; at < things.length; at += 1) {
      try {
        look(things[at] as T);
      } catch (other) {
        if (!(other instanceof PageMissing)) throw other;
      }
    }
    throw error;
  }
}

/** Calls `give` at each entry from one id up to another, in order or from the end back, until it says false. */
export function eachEntry(entries: Places, from: EntryId, to: EntryId, isReverse: boolean, give: () => boolean): void {
  if (isReverse) {
    let isThere = entries.seekLast(to, EMPTY_BYTES);
    while (isThere && entries.compareKey(from) >= 0 && give()) isThere = entries.previous();
  } else {
    entries.seek(from, EMPTY_BYTES);
    let isThere = entries.settle();
    while (isThere && entries.compareKey(to) <= 0 && give()) isThere = entries.next();
  }
}

/** The entries of a stream that is only read, or gets one more: see `Changing`, and `Stream` for what takes more. */
class StreamReading extends Changing {
  /** Of the head row from the last id up to how many entries there ever were. */
  readonly #added = new Uint8Array(2 * ID_BYTES + 8);

  /** Of the last entry that there ever was. */
  get lastId(): EntryId {
    return this.head.subarray(this.addedAt, this.addedAt + ID_BYTES);
  }

  /** Behind all others. False: it takes more than a small change, and nothing is done. */
  append(id: EntryId, fields: Uint8Array): boolean {
    const { tree, addedAt } = this;
    tree.seekAt(tree.count);
    const edit = tree.inserting(id, EMPTY_BYTES, fields);
    if (edit === undefined) return false;
    const added = this.#added;
    added.set(this.head.subarray(addedAt, addedAt + added.length));
    added.set(id);
    addOne(added, 2 * ID_BYTES);
    this.note(0, edit, 1);
    this.headEdit.replace(addedAt, added);
    this.save();
    return true;
  }
}

/** To an integer that begins with its lowest byte. */
function addOne(bytes: Uint8Array, from: number): void {
  let at = from;
  for (; bytes[at] === 0xff; at += 1) bytes[at] = 0;
  bytes[at] = (bytes[at] as number) + 1;
}

export const reading: StreamReading = new StreamReading(STREAM);

/** A stream while a command works on it. Behind its trees the head row has what is known of entries that are gone. */
export class Stream {
  readonly value: Value;
  /** By id; each value is the entry's fields. */
  readonly entries: Tree;
  /** Of the last entry that there ever was. */
  lastId: EntryId = ID_ZERO;
  /** The highest that XDEL has deleted. */
  deletedId: EntryId = ID_ZERO;
  /** How many entries there ever were. */
  added = 0;
  /** The next group or consumer gets this number. */
  nextNumber = 1;

  constructor(value: Value) {
    this.value = value;
    this.entries = value.tree;
    if (value.row === null) return;
    const input = new ByteReader(value.stored.added);
    this.lastId = input.take(ID_BYTES);
    this.deletedId = input.take(ID_BYTES);
    this.added = input.u64();
    this.nextNumber = input.u32();
  }

  get groups(): Tree {
    return this.value.stored.tree(1);
  }

  static of(context: CommandContext, slot: Slot, key: Uint8Array): Stream {
    return new Stream(valueOf(context, slot, key, STREAM));
  }

  static find(context: CommandContext, slot: Slot, key: Uint8Array): Stream | undefined {
    const value = findValue(context, slot, key, STREAM);
    return value === undefined ? undefined : new Stream(value);
  }

  /** Of the first entry that there is; 0-0: there is none. */
  get firstId(): EntryId {
    return this.entries.count > 0 && this.entries.seekAt(0) ? this.entries.key.slice() : ID_ZERO;
  }

  /** Of the last entry that there is. */
  get topId(): EntryId {
    return this.entries.count > 0 && this.entries.seekAt(this.entries.count - 1) ? this.entries.key.slice() : ID_ZERO;
  }

  /** Goes to the entry; false: there is none. */
  seek(id: EntryId): boolean {
    return this.entries.seek(id, EMPTY_BYTES);
  }

  /** How many entries have lower ids. */
  rankOf(id: EntryId): number {
    this.seek(id);
    return this.entries.rank();
  }

  append(id: EntryId, fields: Uint8Array): void {
    mustFit(EMPTY_BYTES, fields);
    this.entries.seekAt(this.entries.count);
    this.entries.insert(id, EMPTY_BYTES, fields);
    this.lastId = id;
    this.added += 1;
  }

  /** See `saveAll`: nothing may be missing behind it. */
  prepare(): Value {
    out.reset();
    out.bytes(this.lastId);
    out.bytes(this.deletedId);
    out.u64(this.added);
    out.u32(this.nextNumber);
    this.value.stored.added = out.copy();
    return this.value;
  }

  save(): void {
    this.prepare().save();
  }
}
