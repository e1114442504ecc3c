import { EMPTY_BYTES, latin1Bytes, STRING_BYTES_MAX } from "../../core/base/index.ts";
import type { StreamEntry, StreamGroup, StreamState, ValueType, ValueVisitor } from "../../core/rdb/index.ts";
import {
  addStream,
  ChunkedValue,
  type Entry,
  filled,
  type Item,
  idText,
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

/** Turns a value of an RDB file into that of a record, or only checks whether it can be stored. */
export class ValueCollector implements ValueVisitor {
  /** Why the value cannot be stored, if it cannot. */
  problem: string | undefined;
  /** Redis ignores a collection without elements. */
  isEmpty = true;
  readonly #type: ValueType;
  readonly #items: ChunkedValue | undefined;
  readonly #mapFieldExpiry: (ms: number) => number;
  #stringBytes = 0;
  #lastPiece: Uint8Array = EMPTY_BYTES;
  #stream: StreamState | undefined;

  /** Without `keeps`, `finish` must not be called. */
  constructor(type: ValueType, keeps: boolean, mapFieldExpiry: (ms: number) => number) {
    this.#type = type;
    this.#items = keeps ? new ChunkedValue(type) : undefined;
    this.#mapFieldExpiry = mapFieldExpiry;
  }

  #add(item: Item): void {
    this.isEmpty = false;
    this.problem ??= whyItemTooLarge(item);
    if (this.problem === undefined) this.#items?.add(item);
  }

  piece(bytes: Uint8Array): void {
    this.#lastPiece = bytes;
    this.#stringBytes += bytes.length;
    if (this.#stringBytes > STRING_BYTES_MAX) this.problem ??= `the string is longer than ${STRING_BYTES_MAX} bytes`;
    this.#add([bytes]);
  }

  member(bytes: Uint8Array): void {
    this.#add([bytes]);
  }

  scored(member: Uint8Array, score: number): void {
    this.#add(this.#items === undefined ? [member] : [member, latin1Bytes(scoreText(score))]);
  }

  field(name: Uint8Array, value: Uint8Array, expiresAtMs: number): void {
    this.#add(expiresAtMs === 0 ? [name, value] : withFieldExpiry([name, value], this.#mapFieldExpiry(expiresAtMs)));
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

  /** The caller disposes of the result. */
  finish(): Value | Promise<Value> {
    const items = this.#items as ChunkedValue;
    if (this.#stream !== undefined) return streamValue(items, this.#stream);
    if (this.#type !== "string" || items.chunkCount > 1 || items.isSparse) return items;
    return items.count === 1 ? this.#lastPiece : Buffer.concat([...items.items()].flat());
  }

  dispose(): void {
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
