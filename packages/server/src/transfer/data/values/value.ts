import { EXPIRES_AT_MS_MAX, PAGING, STRING_BYTES_MAX, u16At } from "../../../core/base/index.ts";
import { smallValue } from "../../../core/execution/commands/index.ts";
import { type StreamConsumer, VALUE_TYPES, type ValueType } from "../../../core/rdb/index.ts";
import { CHUNK_BYTES, PART_COST_BYTES, UNSPOOLED_BYTES_MAX } from "../limits.ts";
import { textOf } from "../store/replies.ts";
import { holeOf, isHole, splitAtHoles } from "./holes.ts";
import { Spool } from "./spool.ts";

export const isValueType = (type: unknown): type is ValueType => VALUE_TYPES.includes(type as ValueType);

/**
 * The smallest unit of a value:
 *
 * - string: a piece of it
 * - json: a piece of its canonical text, cut between characters
 * - bloom: a piece of its stored form
 * - hash: a field and its value, followed by the Unix time in milliseconds at which the field expires, if it does
 * - list, set: a member
 * - zset: a member and its score
 * - stream: the words of one step (`stream-steps.ts`)
 */
export type Item = readonly Uint8Array[];
export type Chunk = readonly Item[];

/** Splits the flat list in which replies and export files have the members of a value other than a stream. */
export function itemsOf(size: 1 | 2, parts: readonly Uint8Array[]): Item[] {
  const items: Item[] = [];
  for (let at = 0; at < parts.length; at += size) items.push(parts.slice(at, at + size));
  return items;
}

/** Redis accepts times that neither sherd nor JSON can hold. They are more than 285,000 years away. */
export const safeTime = (ms: number): number => Math.max(-EXPIRES_AT_MS_MAX, Math.min(ms, EXPIRES_AT_MS_MAX));

/** When the field of a hash expires; 0 means never. */
export const fieldExpiryOf = (field: Item): number => (field.length > 2 ? Number(textOf(field[2])) : 0);

export const withFieldExpiry = (field: Item, expiresAtMs: number): Item =>
  expiresAtMs > 0 ? [...field, Buffer.from(String(expiresAtMs))] : field;

export const isFieldExpired = (field: Item, nowMs: number): boolean =>
  field.length > 2 && fieldExpiryOf(field) <= nowMs;

export const firstPart = (item: Item): Uint8Array => item[0] as Uint8Array;

export const bytesOfItem = (item: Item): number => item.reduce((sum, { length }) => sum + length, 0);

const costOf = (parts: number, bytes: number): number => bytes + parts * PART_COST_BYTES;

/** All values share this item, because a short line of a file can stand for hundreds of them. */
const LONGEST_HOLE: Item = [holeOf(CHUNK_BYTES)];

export const mayHaveHoles = (type: ValueType): boolean => type === "string" || type === "bloom";

/**
 * Any value, although a string that is short enough for one command is usually plain bytes. Its first chunks are in
 * memory and the others in a temporary file, so it takes bounded memory whatever its size. Long runs of zeros become
 * holes (`holes.ts`), which take no space in either. Its last owner must call `dispose`.
 */
export class ChunkedValue {
  readonly type: ValueType;
  /**
   * The times of a stream's consumers, by the names of the group and the consumer, if the source tells them. They are
   * not among the steps, because no command can set them. Only RDB can hold them.
   */
  consumerTimes: ReadonlyMap<string, ReadonlyMap<string, StreamConsumer>> | undefined;
  #count = 0;
  #bytes = 0;
  #holeBytes = 0;
  #cost = 0;
  #widestItem = 0;
  #largestItemBytes = 0;
  readonly #held: Chunk[] = [];
  #spool: Spool | undefined;
  #closedChunks = 0;
  #open: Item[] = [];
  #openCost = 0;
  #packed: Uint8Array | undefined;

  constructor(type: ValueType, items: Iterable<Item> = []) {
    this.type = type;
    for (const item of items) this.add(item);
  }

  /** Wraps a collection in the form of SHERD.MRESTORE. Returns undefined if that is empty or malformed. */
  static ofPacked(type: smallValue.CollectionName, packed: Uint8Array): ChunkedValue | undefined {
    const value = new ChunkedValue(type);
    const size = smallValue.partsPerElement(type);
    let at = smallValue.HEADER_BYTES;
    while (at < packed.length) {
      let bytes = 0;
      for (let part = 0; part < size; part += 1) {
        const length = u16At(packed, at);
        bytes += length;
        at += 2 + length;
      }
      value.#openCost += value.#countItem(size, bytes, 0);
    }
    value.#packed = packed;
    return at === packed.length && value.count > 0 ? value : undefined;
  }

  /**
   * A small collection usually stays in the form of SHERD.MRESTORE from its source to its target, and then needs no
   * object for each item. The expiry time in these bytes has no meaning.
   */
  get packed(): Uint8Array | undefined {
    return this.#packed;
  }

  get count(): number {
    return this.#count;
  }

  /** The bytes of all items. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The part of `bytes` that is in holes, and does not count in `cost`. */
  get holeBytes(): number {
    return this.#holeBytes;
  }

  /** At least half of the value is holes, and it has a length at which sherd does not store them. */
  get isSparse(): boolean {
    return (
      this.#bytes > PAGING.editedRowBytesMax && this.#bytes <= STRING_BYTES_MAX && 2 * this.#holeBytes >= this.#bytes
    );
  }

  /** An estimate of the memory that the whole value would take. */
  get cost(): number {
    return this.#cost;
  }

  /** The largest number of parts that an item has. */
  get widestItem(): number {
    return this.#widestItem;
  }

  /** The bytes of the largest item. */
  get largestItemBytes(): number {
    return this.#largestItemBytes;
  }

  get chunkCount(): number {
    return this.#closedChunks + (this.#packed !== undefined || this.#open.length > 0 ? 1 : 0);
  }

  add(item: Item): void {
    if (!mayHaveHoles(this.type)) return this.#add(item, 0);
    for (const piece of splitAtHoles(firstPart(item)))
      this.#add(piece === LONGEST_HOLE[0] ? LONGEST_HOLE : [piece], isHole(piece) ? piece.length : 0);
  }

  #add(item: Item, holeBytes: number): void {
    this.#open = this.#openItems();
    this.#packed = undefined;
    const bytes = bytesOfItem(item);
    if (this.#open.length > 0 && this.#openCost + costOf(item.length, bytes - holeBytes) > CHUNK_BYTES)
      this.#closeChunk();
    this.#open.push(item);
    this.#openCost += this.#countItem(item.length, bytes, holeBytes);
  }

  /** Returns the cost of the item. */
  #countItem(parts: number, bytes: number, holeBytes: number): number {
    const cost = costOf(parts, bytes - holeBytes);
    this.#count += 1;
    this.#bytes += bytes;
    this.#holeBytes += holeBytes;
    this.#cost += cost;
    this.#widestItem = Math.max(this.#widestItem, parts);
    this.#largestItemBytes = Math.max(this.#largestItemBytes, bytes);
    return cost;
  }

  #openItems(): Item[] {
    if (this.#packed === undefined) return this.#open;
    const type = this.type as smallValue.CollectionName;
    return itemsOf(smallValue.partsPerElement(type), smallValue.partsOf(type, this.#packed) as Uint8Array[]);
  }

  *chunks(): Generator<Chunk> {
    yield* this.#held;
    if (this.#spool !== undefined) yield* this.#spool.read();
    const open = this.#openItems();
    if (open.length > 0) yield open;
  }

  *items(): Generator<Item> {
    for (const chunk of this.chunks()) yield* chunk;
  }

  /** The result can be read only once, unless the value has a single chunk. */
  map<T>(convert: (item: Item) => T): Iterable<T> {
    return this.#closedChunks === 0 ? this.#openItems().map((item) => convert(item)) : this.#mapLazily(convert);
  }

  *#mapLazily<T>(convert: (item: Item) => T): Generator<T> {
    for (const chunk of this.chunks()) for (const item of chunk) yield convert(item);
  }

  dispose(): void {
    this.#spool?.close();
  }

  #closeChunk(): void {
    if (this.#cost <= UNSPOOLED_BYTES_MAX) this.#held.push(this.#open);
    else {
      this.#spool ??= new Spool();
      this.#spool.append(this.#open);
    }
    this.#closedChunks += 1;
    this.#open = [];
    this.#openCost = 0;
  }
}

/** Plain bytes are a string. */
export type Value = Uint8Array | ChunkedValue;

/** Returns the value with its holes if it is sparse. Only the argument needs to be disposed of. */
export function asSparse(value: Value): ChunkedValue | undefined {
  if (value instanceof ChunkedValue) return value.isSparse ? value : undefined;
  if (value.length <= PAGING.editedRowBytesMax || value.length > UNSPOOLED_BYTES_MAX) return undefined;
  // Holes lower the cost, so this needs no temporary file.
  return asSparse(new ChunkedValue("string", [[value]]));
}

export function disposeValue(value: Value): void {
  if (value instanceof ChunkedValue) value.dispose();
}

/** Formats the score of a sorted set's member as Redis does. */
export const scoreText = (score: number): string =>
  Number.isFinite(score) ? String(score) : score > 0 ? "inf" : "-inf";

/** Returns a new value, or disposes of it if `fill` fails. */
export async function filled(
  type: ValueType,
  fill: (value: ChunkedValue) => Promise<void> | void,
): Promise<ChunkedValue> {
  const value = new ChunkedValue(type);
  try {
    await fill(value);
    return value;
  } catch (error) {
    value.dispose();
    throw error;
  }
}

const PLAIN_TYPES = ["hash", "list", "set", "zset"] as const;

/** Returns the type of a small collection without field TTLs, which has faster ways to be stored. */
export const plainTypeOf = ({
  type,
  chunkCount,
  widestItem,
  bytes,
}: ChunkedValue): "hash" | "list" | "set" | "zset" | undefined =>
  chunkCount === 1 && widestItem <= 2 && bytes <= CHUNK_BYTES ? PLAIN_TYPES.find((plain) => plain === type) : undefined;
