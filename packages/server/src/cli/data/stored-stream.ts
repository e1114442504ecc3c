import type { RespValue } from "@sherd/client";
import { stored } from "../../core/execution/commands/index.ts";
import { bufferOf, bytesOf, type Fields, textOf } from "./replies.ts";
import { compareIds, type Entry, type Pending, stepsOf } from "./stream-steps.ts";
import { ChunkedValue, type ConsumerTimes } from "./value.ts";
import type { ValueWalk } from "./value-walk.ts";

interface StoredGroup {
  readonly name: Uint8Array;
  readonly info: Fields;
  readonly consumers: Map<number, Uint8Array>;
  readonly times: Map<string, ConsumerTimes>;
  /** For each pending entry: its id, consumer, delivery time and delivery count. */
  readonly pending: ChunkedValue;
}

function idText(id: Uint8Array): string {
  const bytes = bufferOf(id);
  return `${bytes.readBigUInt64BE(0)}-${bytes.readBigUInt64BE(8)}`;
}

/** Adds the steps that rebuild a stored stream to an empty value. */
export async function readStoredStream(walk: ValueWalk, stream: ChunkedValue): Promise<void> {
  const groups = new Map<number, StoredGroup>();
  try {
    for await (const elements of walk.elements(1, true))
      for (const { name, value } of elements) addRecord(groups, stored.decodeGroupRecord(name, value));
    const { lastId, maxDeletedId, added } = stored.streamCountersOf(walk.head);
    const all = [...groups.values()];
    const byInfo = new Map(all.map((group) => [group.info, group]));
    const source = {
      info: new Map<string, RespValue>([
        ["last-generated-id", idText(lastId)],
        ["entries-added", added],
        ["max-deleted-entry-id", idText(maxDeletedId)],
      ]),
      groups: [...byInfo.keys()],
      consumersOf: (info: Fields) =>
        Promise.resolve(
          [...(byInfo.get(info) as StoredGroup).consumers.values()].map((name) => new Map([["name", name]])),
        ),
      entries: entriesOf(walk),
      pending: merged(all),
    };
    await stepsOf(source, (step) => stream.add(step));
    stream.consumerTimes = new Map(all.map(({ name, times }) => [textOf(name), times]));
  } finally {
    for (const { pending } of groups.values()) pending.dispose();
  }
}

function addRecord(groups: Map<number, StoredGroup>, record: stored.GroupRecord | undefined): void {
  if (record === undefined) return;
  if (record.kind === "group") {
    const { name, lastId, read = null } = record;
    const info = new Map<string, RespValue>([
      ["name", name],
      ["last-delivered-id", idText(lastId)],
      ["entries-read", read],
    ]);
    groups.set(record.group, {
      name,
      info,
      consumers: new Map(),
      times: new Map(),
      pending: new ChunkedValue("stream"),
    });
    return;
  }
  const { consumers, times, pending } = groups.get(record.group) as StoredGroup;
  if (record.kind === "consumer") {
    consumers.set(record.consumer, record.name);
    times.set(textOf(record.name), { seenMs: record.seenMs, activeMs: record.activeMs });
  } else {
    const consumer = consumers.get(record.consumer) as Uint8Array;
    pending.add([idText(record.id), consumer, String(record.deliveredMs), String(record.deliveries)].map(bytesOf));
  }
}

async function* entriesOf(walk: ValueWalk): AsyncGenerator<Entry> {
  for await (const elements of walk.elements(0, true))
    for (const { key, value } of elements) yield { id: idText(key), fields: stored.decodeFields(value) };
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
