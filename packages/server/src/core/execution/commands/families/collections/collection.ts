import {
  ELEMENT_BYTES_MAX,
  EMPTY_BYTES,
  LEVEL_2_VALUE_BYTES_MAX,
  type Level,
  rulesAt,
  type Slot,
} from "../../../../base/index.ts";
import {
  abortCommand,
  BufferedCollection,
  copyOf,
  type EncodedChanges,
  FIRST_UNSHARED_PAGE,
  hashMember,
  hasLegacyId,
  type Numbering,
  type Tree,
} from "../../../../storage/btree/index.ts";
import { newRow, type Row } from "../../../../storage/store/index.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import type { EventName } from "../../machinery/events/classes.ts";
import { err, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { CommandContext } from "../../types.ts";
import { type CollectionType, HASH_BYTES } from "./types.ts";
import { checkRoots, withUnsharedId } from "./unshared-id.ts";

/** Rejects an element that exceeds the maximum size at this format level. */
export function checkElementSize(level: Level, member: Uint8Array, value: Uint8Array): void {
  const bytesMax = rulesAt(level).hasLargeElements ? ELEMENT_BYTES_MAX : LEVEL_2_VALUE_BYTES_MAX;
  if (member.length + value.length > bytesMax)
    throw new ReplyError(err(`a member and its value are at most ${bytesMax} bytes long together`));
}

/** Element counts have 32 bits. The limit leaves room for what one command can add before it is refused. */
export const ELEMENTS_MAX = 4_000_000_000;
const TOO_MANY_ELEMENTS = err(`a key holds at most ${ELEMENTS_MAX} elements; remove some, or use another key`);

const numberingWith = (mayWrap: boolean, refusal: string): Numbering => ({
  mayWrap,
  refuse() {
    throw new ReplyError(err(refusal));
  },
});

const WRAPPING = numberingWith(true, "the key has too many pages to grow; remove some elements, or use another key");
/**
 * Below format level 7, a command that runs out of numbers is refused only when it saves, which decides its charges.
 * Until then it works with numbers that have wrapped around.
 */
const NOT_WRAPPING = numberingWith(
  false,
  "the key has used up its 2^32 page numbers and cannot grow; read its elements and write them to a new key",
);

const NO_COLLECTIONS: readonly Collection[] = [];
const hashCode = new Uint8Array(HASH_BYTES);

/**
 * The slow path: the collection at a key, opened for arbitrary changes by one command. The changes stay in memory until
 * `save`, so the command can abort at any point before that. `InPlaceEditor` is the fast path.
 */
export class Collection {
  readonly context: CommandContext;
  /** The slot of `key`, under which the collection's pages are stored. */
  readonly slot: Slot;
  readonly key: Uint8Array;
  readonly type: CollectionType;
  /** The head row as it was before the command, or null for a new collection. */
  readonly row: Row | null;
  readonly buffered: BufferedCollection;
  /** The collection's first tree, whose element count is the size of the collection. */
  readonly tree: Tree;

  constructor(context: CommandContext, commandSlot: Slot, key: Uint8Array, type: CollectionType, row: Row | null) {
    this.context = context;
    const slot = slotFor(commandSlot, key);
    this.slot = slot;
    this.key = key;
    this.type = type;
    this.row = row;
    this.buffered = new BufferedCollection(type.shapes, row === null ? undefined : row.payload, context.pages, slot);
    const { pages } = this.buffered;
    pages.numbering = rulesAt(context.level).wrapsPageNumbers ? WRAPPING : NOT_WRAPPING;
    this.tree = this.buffered.tree(0);
    // Format level 2 could give several collections the same value id (`btree/value-id.ts`).
    if (row !== null && rulesAt(context.level).hasUnsharedValueIds && hasLegacyId(row.payload)) {
      checkRoots(this, row.payload, type.shapes);
      pages.counter.nextNumber = Math.max(pages.counter.nextNumber, FIRST_UNSHARED_PAGE);
    }
  }

  /**
   * Announces how many elements the command will change one by one. If there are several, each leaf is copied only once,
   * and no view of an element stays valid across a change.
   */
  expectChanges(count: number): void {
    if (count > 1) this.tree.copyEachLeafOnce();
  }

  /** Returns the hash code by which a member is ordered. The result is valid until the next call. */
  hashCodeOf(member: Uint8Array): Uint8Array {
    hashMember(member, hashCode, this.context.pages.seedsOf(this.slot));
    return hashCode;
  }

  /**
   * Moves the cursor to a member, in a tree that is ordered by hash codes. Returns false if the member does not exist.
   */
  seek(member: Uint8Array, tree: Tree = this.tree): boolean {
    return tree.seek(this.hashCodeOf(member), member);
  }

  /** Seeks a member only so that its missing pages are queued for fetching. See `forEachWithPrefetch`. */
  prefetch(member: Uint8Array): void {
    this.seek(member);
  }

  /** Inserts a member. Call it after a `seek` that did not find the member. */
  insert(member: Uint8Array, value: Uint8Array, tree: Tree = this.tree): void {
    checkElementSize(this.context.level, member, value);
    tree.insert(this.hashCodeOf(member), member, value);
  }

  /** Inserts an element into a list. */
  insertAt(index: number, element: Uint8Array): void {
    checkElementSize(this.context.level, EMPTY_BYTES, element);
    this.tree.seekAt(index);
    this.tree.insert(EMPTY_BYTES, EMPTY_BYTES, element);
  }

  /** Removes a member. Call it after a `seek` that found the member. */
  remove(_member: Uint8Array): void {
    this.tree.remove();
  }

  /** Records a keyspace notification for the key. See `EventRecorder.note`. */
  noteEvent(name: EventName): void {
    this.context.events?.note(name, this.key);
  }

  /**
   * Writes the changes, or deletes the key if the collection is now empty. The key keeps its TTL unless `expiresAtMs`
   * is given. This must be the command's first write, and the command must not fail or abort afterwards.
   */
  save(expiresAtMs?: number): void {
    const changes = changesOf(this);
    chargeForWrite(this, writtenBytes(changes));
    writeChanges(this, safeChanges(this, changes, NO_COLLECTIONS), expiresAtMs);
  }
}

/**
 * Returns the key's row, or null if the key does not exist. Aborts the command if the row is not in memory, and throws
 * WRONGTYPE if it has another type.
 */
export function rowOf(context: CommandContext, slot: Slot, key: Uint8Array, { kind }: CollectionType): Row | null {
  const row = context.get(slot, key);
  if (row === undefined) abortCommand();
  if (row !== null && row.kind !== kind) throw new ReplyError(WRONG_TYPE);
  return row;
}

/** Returns the rows of keys of any type. If some are not in memory, this queues all of those and aborts the command. */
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

/** Works like `Collection.save` for several collections, and writes all of them or none. */
export function saveAll(collections: readonly Collection[], expiresAtMs?: number): void {
  const changes = collections.map((collection) => {
    const one = changesOf(collection);
    // Encoding the next collection overwrites the payload.
    return one === undefined ? undefined : { ...one, payload: copyOf(one.payload) };
  });
  let bytes = 0;
  for (const one of changes) bytes += writtenBytes(one);
  chargeForWrite(collections[0], bytes);
  const checked = collections.map((collection, at) => safeChanges(collection, changes[at], collections.slice(0, at)));
  for (const [at, collection] of collections.entries()) writeChanges(collection, checked[at], expiresAtMs);
}

/**
 * Makes sure that no counter overflows, and from format level 3 on, that the value id is not shared with another
 * collection. `earlier` are the collections that the same command saves first.
 */
function safeChanges(
  collection: Collection,
  changes: EncodedChanges | undefined,
  earlier: readonly Collection[],
): EncodedChanges | undefined {
  if (changes === undefined) return undefined;
  const { buffered, context, row } = collection;
  const rules = rulesAt(context.level);
  if (!rules.wrapsPageNumbers && buffered.pages.counter.hasWrapped) NOT_WRAPPING.refuse();
  if (rules.limitsElementCount && row !== null && buffered.hasGrownBeyond(ELEMENTS_MAX))
    throw new ReplyError(TOO_MANY_ELEMENTS);
  return rules.hasUnsharedValueIds ? withUnsharedId(collection, changes, earlier) : changes;
}

/** Encodes the changes. Returns undefined if the collection is empty and its key must be deleted. */
const changesOf = ({ tree, type, buffered }: Collection): EncodedChanges | undefined =>
  tree.count === 0 && type.persistsWhenEmpty !== true ? undefined : buffered.encodeChanges();

/** Returns the number of bytes that `writeChanges` writes in addition to the head row. */
function writtenBytes(changes: EncodedChanges | undefined): number {
  if (changes === undefined) return 0;
  let bytes = 0;
  if (changes.pages.size > 0) for (const page of changes.pages.values()) bytes += page === null ? 0 : page.length;
  for (const edit of changes.edits) bytes += edit.chargedBytes;
  return bytes;
}

function chargeForWrite(collection: Collection | undefined, bytes: number): void {
  if (collection?.context.charge(bytes) === false) abortCommand();
}

function writeChanges(
  { context, slot, key, type, row }: Collection,
  changes: EncodedChanges | undefined,
  expiresAtMs: number | undefined,
): void {
  if (changes === undefined) {
    // Deleting the head row also frees the collection's pages.
    if (row !== null) context.delete(slot, key);
    return;
  }
  const { id, pages, edits, unlinked, payload } = changes;
  if (pages.size > 0) for (const [page, bytes] of pages) context.pages.putPage(slot, id, page, bytes);
  for (const edit of edits) context.pages.editPage(slot, id, edit);
  if (unlinked.length > 0) context.pages.unlink(slot, id, unlinked);
  const expiry = expiresAtMs ?? (row === null ? 0 : row.expiresAtMs);
  context.put(slot, key, newRow(type.kind, expiry, context.version, payload));
}
