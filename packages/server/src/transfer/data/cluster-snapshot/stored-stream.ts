import { stored } from "../../../core/execution/commands/index.ts";
import { idOfBytes, type StreamConsumer, type StreamGroup } from "../../../core/rdb/index.ts";
import { bytesOf, textOf } from "../store/replies.ts";
import { addStream, compareIds, type Entry, idText, type Pending } from "../values/stream-steps.ts";
import { ChunkedValue } from "../values/value.ts";
import type { ValueWalk } from "./value-walk.ts";

interface StoredGroup extends Omit<StreamGroup, "consumers" | "pending"> {
  readonly consumers: Map<number, StreamConsumer>;
  /** For each pending entry: its id, consumer, delivery time and delivery count. */
  readonly pending: ChunkedValue;
}

/** Adds the steps that rebuild a stored stream to an empty value. */
export async function readStoredStream(walk: ValueWalk, stream: ChunkedValue): Promise<void> {
  const groups = new Map<number, StoredGroup>();
  try {
    for await (const elements of walk.elements(1, true))
      for (const { name, value } of elements) addRecord(groups, stored.decodeGroupRecord(name, value));
    const { lastId, maxDeletedId, added } = stored.streamCountersOf(walk.head);
    const all = [...groups.values()];
    const state = {
      lastId: idOfBytes(lastId),
      maxDeletedId: idOfBytes(maxDeletedId),
      entriesAdded: added,
      groups: all.map((group) => ({ ...group, consumers: [...group.consumers.values()] })),
    };
    await addStream(stream, state, { entries: entriesOf(walk), pending: merged(all) });
  } finally {
    for (const { pending } of groups.values()) pending.dispose();
  }
}

function addRecord(groups: Map<number, StoredGroup>, record: stored.GroupRecord | undefined): void {
  if (record === undefined) return;
  if (record.kind === "group") {
    const position = { name: record.name, lastId: idOfBytes(record.lastId), entriesRead: record.read };
    groups.set(record.group, { ...position, consumers: new Map(), pending: new ChunkedValue("stream") });
    return;
  }
  const { consumers, pending } = groups.get(record.group) as StoredGroup;
  if (record.kind === "consumer") consumers.set(record.consumer, record);
  else {
    const { name } = consumers.get(record.consumer) as StreamConsumer;
    pending.add(
      [idText(idOfBytes(record.id)), name, String(record.deliveredMs), String(record.deliveries)].map(bytesOf),
    );
  }
}

async function* entriesOf(walk: ValueWalk): AsyncGenerator<Entry> {
  for await (const elements of walk.elements(0, true))
    for (const { key, value } of elements) yield { id: idText(idOfBytes(key)), fields: stored.decodeFields(value) };
}

/** The pending entries of these groups in the order of their ids, by a tree of two-way merges. */
function* merged(groups: readonly StoredGroup[]): Generator<Pending, undefined> {
  if (groups.length <= 1) {
    for (const { name, pending } of groups) {
      for (const [id, consumer, deliveredMs, deliveries] of pending.items()) {
        const counts = { deliveredMs: textOf(deliveredMs), deliveries: textOf(deliveries) };
        yield { id: textOf(id), group: name, consumer: consumer as Uint8Array, ...counts };
      }
    }
    return undefined;
  }
  const right = merged(groups.slice(groups.length >> 1));
  let other = right.next().value;
  for (const one of merged(groups.slice(0, groups.length >> 1))) {
    for (; other !== undefined && compareIds(other.id, one.id) < 0; other = right.next().value) yield other;
    yield one;
  }
  for (; other !== undefined; other = right.next().value) yield other;
  return undefined;
}
