import { ELEMENT_BYTES_MAX, LEVEL_3, type Level, type Slot, VALUE_BYTES_MAX } from "../../../base/index.ts";
import {
  abortCommand,
  BufferedCollection,
  CommandAborted,
  type EncodedChanges,
  FIRST_UNSHARED_PAGE,
  hashMember,
  hasLegacyId,
  type Tree,
} from "../../../storage/btree/index.ts";
import { newRow, type Row } from "../../../storage/store/index.ts";
import { ReplyError } from "../abort.ts";
import { err, WRONG_TYPE } from "../errors.ts";
import type { EventName } from "../events/classes.ts";
import { slotFor } from "../slots.ts";
import type { CommandContext } from "../types.ts";
import type { CollectionType } from "./types.ts";
import { checkRoots, withUnsharedId } from "./unshared-id.ts";

/** Rejects an element that exceeds the maximum size at this format level. */
export function checkElementSize(level: Level, member: Uint8Array, value: Uint8Array): void {
  const bytesMax = level >= LEVEL_3 ? ELEMENT_BYTES_MAX : VALUE_BYTES_MAX;
  if (member.length + value.length > bytesMax)
    throw new ReplyError(err(`a member and its value are at most ${bytesMax} bytes long together`));
}

const NO_VALUES: readonly Collection[] = [];
const hashed = new Uint8Array(6);

/**
 * The slow path: a collection opened for arbitrary changes by one command. Changes are buffered until `save`.
 * `InPlaceEditor` is the fast path.
 */
export class Collection {
  readonly context: CommandContext;
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly type: CollectionType;
  readonly row: Row | null;
  readonly buffered: BufferedCollection;
  /** The collection's first tree, whose element count is the size of the collection. */
  readonly tree: Tree;

  constructor(context: CommandContext, given: Slot, key: Uint8Array, type: CollectionType, row: Row | null) {
    this.context = context;
    const slot = slotFor(given, key);
    this.slot = slot;
    this.key = key;
    this.type = type;
    this.row = row;
    this.buffered = new BufferedCollection(type.shapes, row === null ? undefined : row.payload, context.pages, slot);
    this.tree = this.buffered.tree(0);
    if (row !== null && context.level >= LEVEL_3 && hasLegacyId(row.payload)) {
      checkRoots(this, row.payload, type.shapes);
      this.buffered.pages.nextNumber = Math.max(this.buffered.pages.nextNumber, FIRST_UNSHARED_PAGE);
    }
  }

  /** Returns the hash by which a member is ordered. The result is valid until the next call. */
  hash(member: Uint8Array): Uint8Array {
    hashMember(member, hashed, this.context.pages.seedsOf(this.slot));
    return hashed;
  }

  /** Moves the cursor of a tree in hash order to a member. Returns false if the member does not exist. */
  seek(member: Uint8Array, tree: Tree = this.tree): boolean {
    return tree.seek(this.hash(member), member);
  }

  /** Seeks a member only so that the pages on its path are fetched. See `eachMember`. */
  prefetch(member: Uint8Array, tree: Tree): void {
    this.seek(member, tree);
  }

  /** Inserts a member. Call it after a `seek` that did not find the member. */
  insert(member: Uint8Array, value: Uint8Array, tree: Tree = this.tree): void {
    checkElementSize(this.context.level, member, value);
    tree.insert(this.hash(member), member, value);
  }

  /** See `EventRecorder.note`. */
  noteEvent(name: EventName): void {
    this.context.events?.note(name, this.key);
  }

  /** Writes the buffered changes, under the same rules as `saveAll`. */
  save(expiresAtMs?: number): void {
    const saved = savedOf(this);
    chargeForWrite(this, writtenBytes(saved));
    write(this, checkedForLevel(this, saved, NO_VALUES), expiresAtMs);
  }
}

/** Returns the key's row, or null if the key does not exist. Throws if the row is not in memory or has another type. */
export function rowOf(context: CommandContext, slot: Slot, key: Uint8Array, { kind }: CollectionType): Row | null {
  const row = context.get(slot, key);
  if (row === undefined) abortCommand();
  if (row !== null && row.kind !== kind) throw new ReplyError(WRONG_TYPE);
  return row;
}

/** Returns the rows of keys of any type. If some are not in memory, it throws after it has requested all of them. */
export function rowsOf(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): (Row | null)[] {
  const rows = keys.map((key) => context.get(slot, key));
  return rows.every((row) => row !== undefined) ? rows : abortCommand();
}

/** Opens the collection at a key, or an empty one if the key does not exist. */
export const openCollection = (
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  type: CollectionType,
): Collection => new Collection(context, slot, key, type, rowOf(context, slot, key, type));

/** Opens the collection at a key, or returns undefined if the key does not exist. */
export function findCollection(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  type: CollectionType,
): Collection | undefined {
  const row = rowOf(context, slot, key, type);
  return row === null ? undefined : new Collection(context, slot, key, type, row);
}

/**
 * Writes the buffered changes of several collections, all or none. This must be the command's first effect and its last
 * possible failure, so the caller must already have read every row and page that it needs.
 */
export function saveAll(values: readonly Collection[], expiresAtMs?: number): void {
  const saved = values.map((value) => {
    const one = savedOf(value);
    return one === undefined ? undefined : { ...one, payload: one.payload.slice() };
  });
  let bytes = 0;
  for (const one of saved) bytes += writtenBytes(one);
  chargeForWrite(values[0], bytes);
  const ready = values.map((value, at) => checkedForLevel(value, saved[at], values.slice(0, at)));
  for (const [at, value] of values.entries()) write(value, ready[at], expiresAtMs);
}

/** Page numbers have 32 bits and are never reused. */
const PAGE_NUMBER_MAX = 2 ** 32 - 1;
const NO_PAGE_NUMBERS = err(
  "the key has used up its 2^32 page numbers and cannot grow; read its elements and write them to a new key",
);

/** From format level 3 on, a collection is saved only if it cannot overwrite its own pages or another collection's. */
function checkedForLevel(
  value: Collection,
  saved: EncodedChanges | undefined,
  earlier: readonly Collection[],
): EncodedChanges | undefined {
  if (saved === undefined || value.context.level < LEVEL_3) return saved;
  if (value.buffered.pages.nextNumber > PAGE_NUMBER_MAX) throw new ReplyError(NO_PAGE_NUMBERS);
  return withUnsharedId(value, saved, earlier);
}

/** Serializes the changes. Returns undefined if the collection is empty and its key must be deleted. */
const savedOf = ({ tree, type, buffered }: Collection): EncodedChanges | undefined =>
  tree.count === 0 && type.persistsWhenEmpty !== true ? undefined : buffered.encodeChanges();

/** Returns the number of bytes that `write` writes in addition to the head row. */
function writtenBytes(saved: EncodedChanges | undefined): number {
  if (saved === undefined) return 0;
  let bytes = 0;
  if (saved.pages.size > 0) for (const page of saved.pages.values()) bytes += page === null ? 0 : page.length;
  for (const edit of saved.edits) bytes += edit.chargedBytes;
  return bytes;
}

function chargeForWrite(value: Collection | undefined, bytes: number): void {
  if (value?.context.charge(bytes) === false) throw new CommandAborted("the command changes too much");
}

function write(
  { context, slot, key, type, row }: Collection,
  saved: EncodedChanges | undefined,
  expiresAtMs: number | undefined,
): void {
  if (saved === undefined) {
    // Deleting the head row also frees the collection's pages.
    if (row !== null) context.delete(slot, key);
    return;
  }
  const { id, pages, edits, unlinked, payload } = saved;
  if (pages.size > 0) for (const [page, bytes] of pages) context.pages.putPage(slot, id, page, bytes);
  for (const edit of edits) context.pages.editPage(slot, id, edit);
  if (unlinked.length > 0) context.pages.unlink(slot, id, unlinked);
  const expiry = expiresAtMs ?? (row === null ? 0 : row.expiresAtMs);
  context.put(slot, key, newRow(type.kind, expiry, context.version, payload));
}
