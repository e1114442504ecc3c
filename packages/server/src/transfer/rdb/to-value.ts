import { latin1Bytes, STRING_BYTES_MAX } from "../../core/base/index.ts";
import type { StreamEntry, StreamGroup, StreamState, ValueType, ValueVisitor } from "../../core/rdb/index.ts";
import {
  addStream,
  asSparse,
  ChunkedValue,
  type Entry,
  filled,
  type Item,
  idText,
  type Packer,
  type Pending,
  SCRIPT_COMMAND_WORDS_MAX,
  scoreText,
  textOf,
  type Value,
  whyItemTooLarge,
  withFieldExpiry,
} from "../data/index.ts";

/** The step of a stream entry has its name and its id before the fields. */
const ENTRY_WORDS_MAX = SCRIPT_COMMAND_WORDS_MAX - 2;

/** No item of this size is too large, which saves most items a closer look. */
const SHORT_ITEM_BYTES = 64 * 1024;

/** Turns a value of an RDB file into that of a record, or only checks whether it can be stored. */
export class ValueCollector implements ValueVisitor {
  /** Why the value cannot be stored, if it cannot. */
  problem: string | undefined;
  /** Redis ignores a collection without elements. */
  isEmpty = true;
  readonly #type: ValueType;
  readonly #keeps: boolean;
  readonly #mapFieldExpiry: (ms: number) => number;
  /** Has a collection until `end`. */
  #packer: Packer | undefined;
  #items: ChunkedValue | undefined;
  #stringBytes = 0;
  /** A string needs no items while it has one piece. */
  #onlyPiece: Uint8Array | undefined;
  #stream: StreamState | undefined;

  /** Without a `packer`, nothing is kept and `finish` must not be called. */
  constructor(type: ValueType, packer: Packer | undefined, mapFieldExpiry: (ms: number) => number) {
    this.#type = type;
    this.#keeps = packer !== undefined;
    this.#mapFieldExpiry = mapFieldExpiry;
    if (type !== "hash" && type !== "list" && type !== "set" && type !== "zset") return;
    this.#packer = packer;
    packer?.begin(type);
  }

  #add(item: Item): void {
    this.isEmpty = false;
    this.problem ??= whyItemTooLarge(item);
    if (this.problem === undefined && this.#keeps) (this.#items ??= new ChunkedValue(this.#type)).add(item);
  }

  piece(bytes: Uint8Array): void {
    this.#stringBytes += bytes.length;
    if (this.isEmpty && this.#type === "string") {
      this.isEmpty = false;
      this.#onlyPiece = bytes;
      return;
    }
    if (this.#stringBytes > STRING_BYTES_MAX) this.problem ??= `the string is longer than ${STRING_BYTES_MAX} bytes`;
    if (this.#onlyPiece !== undefined) this.#add([this.#onlyPiece]);
    this.#onlyPiece = undefined;
    this.#add([bytes]);
  }

  member(bytes: Uint8Array): void {
    this.isEmpty = false;
    if (bytes.length > SHORT_ITEM_BYTES) this.problem ??= whyItemTooLarge([bytes]);
    if (this.problem === undefined) this.#packer?.member(bytes);
  }

  scored(member: Uint8Array, score: number): void {
    this.isEmpty = false;
    if (member.length > SHORT_ITEM_BYTES) this.problem ??= whyItemTooLarge([member, latin1Bytes(scoreText(score))]);
    if (this.problem === undefined) this.#packer?.scored(member, score);
  }

  field(name: Uint8Array, value: Uint8Array, givenMs: number): void {
    this.isEmpty = false;
    const expiresAtMs = givenMs === 0 ? 0 : this.#mapFieldExpiry(givenMs);
    if (name.length + value.length > SHORT_ITEM_BYTES)
      this.problem ??= whyItemTooLarge(withFieldExpiry([name, value], expiresAtMs));
    if (this.problem === undefined) this.#packer?.field(name, value, expiresAtMs);
  }

  entry({ id, fields }: StreamEntry): void {
    if (fields.length > ENTRY_WORDS_MAX) this.problem ??= `a stream entry has more than ${ENTRY_WORDS_MAX / 2} fields`;
    this.#add([Buffer.from(idText(id)), ...fields]);
  }

  streamState(state: StreamState): void {
    // A pending entry that follows the last entry is rebuilt by deleting it, and XSETID cannot go below a deleted id.
    const deletedIds = this.isEmpty ? [] : state.groups.map(({ pending }) => pending.at(-1)?.id ?? 0n);
    if ([state.maxDeletedId, ...deletedIds].some((id) => id > state.lastId))
      this.problem ??= "a stream has a deleted entry after its last id";
    this.isEmpty = false;
    this.#stream = state;
  }

  /** Frees the packer after the last element, for a caller that does not finish the value at once. */
  end(): void {
    this.#items ??= this.#packer?.end();
    this.#packer = undefined;
  }

  /** The caller disposes of the result. */
  finish(): Value | Promise<Value> {
    this.end();
    if (this.#onlyPiece !== undefined) return asSparse(this.#onlyPiece) ?? this.#onlyPiece;
    const items = this.#items ?? new ChunkedValue(this.#type);
    if (this.#stream !== undefined) return streamValue(items, this.#stream);
    if (this.#type !== "string" || items.chunkCount > 1 || items.isSparse) return items;
    return Buffer.concat([...items.items()].flat());
  }

  dispose(): void {
    this.end();
    this.#items?.dispose();
  }
}

/** RDB has the groups after the entries, and a record has them before and among the entries. */
function streamValue(entries: ChunkedValue, state: StreamState): Promise<Value> {
  const contents = { entries: entriesOf(entries), pending: pendingOf(state.groups) };
  return filled("stream", (value) => addStream(value, state, contents)).finally(() => entries.dispose());
}

function* entriesOf(entries: ChunkedValue): Generator<Entry> {
  for (const [id, ...fields] of entries.items()) yield { id: textOf(id), fields };
}

function* pendingOf(groups: readonly StreamGroup[]): Generator<Pending, undefined> {
  const all = groups.flatMap((group) => group.pending.map((entry) => ({ group, entry })));
  all.sort((one, other) => (one.entry.id < other.entry.id ? -1 : Number(one.entry.id > other.entry.id)));
  for (const { group, entry } of all) {
    yield {
      id: idText(entry.id),
      group: group.name,
      consumer: group.consumers[entry.consumer]?.name as Uint8Array,
      deliveredMs: String(entry.deliveredMs),
      deliveries: String(entry.deliveries),
    };
  }
  return undefined;
}
