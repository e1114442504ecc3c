import {
  type PendingEntry,
  type StreamConsumer,
  type StreamEntry,
  type StreamGroup,
  type StreamId,
  type StreamState,
  streamIdOf,
  type ValueSource,
} from "../../core/rdb/index.ts";
import { ChunkedValue, fieldExpiryOf, type Item, textOf, type Value } from "../data/index.ts";

/** Presents the value of a record to the encoder. A large value is read from its temporary file several times. */
export function sourceOf(value: Value, nowMs: number): ValueSource {
  if (!(value instanceof ChunkedValue)) return { type: "string", length: value.length, pieces: [value] };
  const { type } = value;
  const first = (item: Item): Uint8Array => item[0] as Uint8Array;
  if (type === "string") return { type, length: value.bytes, pieces: mapped(value, first) };
  if (type === "stream") return { type, entries: () => entriesOf(value), state: stateOf(value, nowMs) };
  let [count, earliestMs] = [0, 0];
  for (const item of value.items()) {
    count += 1;
    const ms = type === "hash" ? fieldExpiryOf(item) : 0;
    if (ms !== 0 && (earliestMs === 0 || ms < earliestMs)) earliestMs = ms;
  }
  if (type === "list" || type === "set") return { type, count, members: mapped(value, first) };
  if (type === "zset") {
    const scoreOf = (item: Item): number => Number(textOf(item[1]).replace(/inf$/i, "Infinity"));
    return { type, count, members: mapped(value, (item) => ({ member: first(item), score: scoreOf(item) })) };
  }
  const fields = mapped(value, (item) => ({
    name: first(item),
    value: item[1] as Uint8Array,
    expiresAtMs: fieldExpiryOf(item),
  }));
  return { type, count, earliestExpiryMs: earliestMs, fields };
}

function* mapped<T>(value: ChunkedValue, map: (item: Item) => T): Generator<T> {
  for (const item of value.items()) yield map(item);
}

function idOf(text: string): StreamId {
  const [ms = 0n, sequence = 0n] = text.split("-").map(BigInt);
  return streamIdOf(ms, sequence);
}

/* The steps of a stream are those that `stepsOf` in data/stream-steps.ts produces. */

function* entriesOf(stream: ChunkedValue): Generator<StreamEntry> {
  for (const step of stream.items()) {
    if (textOf(step[0]) === "xadd" && textOf(step[1]) !== "maxlen")
      yield { id: idOf(textOf(step[1])), fields: step.slice(2) };
  }
}

class GroupBuilder implements StreamGroup {
  readonly name: Uint8Array;
  readonly lastId: StreamId;
  readonly entriesRead: number | undefined;
  readonly consumers: StreamConsumer[] = [];
  readonly pending: PendingEntry[] = [];
  readonly #indexes: Map<string, number> = new Map();
  readonly #timesOf: (consumer: string) => Omit<StreamConsumer, "name">;

  /** A consumer whose times are not known counts as seen now. */
  constructor(step: Item, { consumerTimes }: ChunkedValue, nowMs: number) {
    this.name = step[2] as Uint8Array;
    this.lastId = idOf(textOf(step[3]));
    const read = Number(optionOf(step, 4, "entriesread"));
    this.entriesRead = read >= 0 ? read : undefined;
    const times = consumerTimes?.get(textOf(this.name));
    this.#timesOf = (consumer) => times?.get(consumer) ?? { seenMs: nowMs, activeMs: nowMs };
  }

  /** Returns the index of a consumer, and adds it if it is new. */
  consumer(name: Uint8Array): number {
    const text = textOf(name);
    const index = this.#indexes.get(text) ?? this.consumers.push({ ...this.#timesOf(text), name }) - 1;
    this.#indexes.set(text, index);
    return index;
  }

  claim(id: Uint8Array | undefined, [consumer, deliveredMs, deliveries]: readonly (Uint8Array | undefined)[]): void {
    this.pending.push({
      id: idOf(textOf(id)),
      consumer: this.consumer(consumer as Uint8Array),
      deliveredMs: Number(textOf(deliveredMs)),
      deliveries: Number(textOf(deliveries)),
    });
  }
}

function optionOf(step: Item, from: number, name: string): string | undefined {
  const at = step.findIndex((word, index) => index >= from && textOf(word) === name);
  return at < 0 ? undefined : textOf(step[at + 1]);
}

function stateOf(stream: ChunkedValue, nowMs: number): StreamState {
  const groups = new Map<string, GroupBuilder>();
  const group = (name: Uint8Array | undefined): GroupBuilder => groups.get(textOf(name)) as GroupBuilder;
  let counters: Item = [];
  for (const step of stream.items()) {
    const name = textOf(step[0]);
    if (name === "xsetid") counters = step;
    else if (name === "xclaim") group(step[1]).claim(step[4], [step[2], step[6], step[8]]);
    else if (name === "deleted")
      for (let at = 2; at < step.length; at += 4) group(step[at]).claim(step[1], step.slice(at + 1, at + 4));
    else if (name === "xgroup" && textOf(step[1]) === "create")
      groups.set(textOf(step[2]), new GroupBuilder(step, stream, nowMs));
    else if (name === "xgroup") group(step[2]).consumer(step[3] as Uint8Array);
  }
  return {
    lastId: idOf(textOf(counters[1])),
    maxDeletedId: idOf(optionOf(counters, 2, "maxdeletedid") ?? "0-0"),
    entriesAdded: Number(optionOf(counters, 2, "entriesadded") ?? 0),
    groups: [...groups.values()],
  };
}
