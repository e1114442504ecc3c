import {
  bytesOfId,
  type Decoding,
  idOfBytes,
  type PendingEntry,
  type StreamGroup,
  type ValueSource,
} from "../../../rdb/index.ts";
import { chargeOrAbort } from "../families/collections/budget.ts";
import { decodeFields, encodeFields } from "../families/streams/entry.ts";
import { Group } from "../families/streams/groups.ts";
import { ID_ZERO } from "../families/streams/id.ts";
import { STREAM, Stream } from "../families/streams/stream.ts";
import { ELEMENT_WORK_BYTES } from "../machinery/limits/restore-limits.ts";
import type { Restoration } from "./restoration.ts";
import type { StoredType, ValueBuilder } from "./stored-type.ts";
import { each, openAs, openForDump, treesBytes } from "./trees.ts";

export const streamType: StoredType = {
  name: "stream",
  encoding: () => "stream",
  pagesBytes: treesBytes,
  copy: "pages",
  dump: (value) => streamSource(new Stream(openForDump(value, () => openAs(STREAM, value)))),
  restore: streamBuilder,
};

function streamSource(stream: Stream): ValueSource {
  const { entries } = stream;
  chargeOrAbort(stream.collection.context, stream.groups.count * ELEMENT_WORK_BYTES);
  return {
    type: "stream",
    entries: () => each(entries, () => ({ id: idOfBytes(entries.key), fields: decodeFields(entries.value) })),
    state: {
      lastId: idOfBytes(stream.lastId),
      maxDeletedId: idOfBytes(stream.maxDeletedId),
      entriesAdded: stream.added,
      groups: Group.all(stream).map(groupOf),
    },
  };
}

function groupOf(group: Group): StreamGroup {
  const consumers = group.consumers();
  const indexes = new Map(consumers.map(({ number }, at) => [number, at]));
  const pending: PendingEntry[] = [];
  group.eachPending(ID_ZERO, (id, entry) => {
    pending.push({ ...entry, id: idOfBytes(id), consumer: indexes.get(entry.consumer) as number });
    return true;
  });
  return { name: group.name, lastId: idOfBytes(group.lastId), entriesRead: group.read, consumers, pending };
}

function streamBuilder(into: Restoration): ValueBuilder {
  const stream = new Stream(into.create(STREAM));
  let groups: readonly StreamGroup[] = [];
  return {
    entry({ id, fields }) {
      const bytes = fields.reduce((sum, { length }) => sum + length + 1, 0);
      into.count(Math.ceil(fields.length / 16), bytes);
      stream.append(bytesOfId(id), encodeFields(fields));
    },
    streamState(state) {
      stream.lastId = bytesOfId(state.lastId);
      stream.maxDeletedId = bytesOfId(state.maxDeletedId);
      stream.added = state.entriesAdded;
      groups = state.groups;
    },
    *remainingSteps() {
      for (const group of groups) yield* addGroup(into, stream, group);
      stream.storeMetadata();
    },
    save: (expiresAtMs) => into.save(stream.collection, expiresAtMs),
  };
}

function* addGroup(
  into: Restoration,
  stream: Stream,
  { name, lastId, entriesRead, consumers, pending }: StreamGroup,
): Decoding<void> {
  into.count(1, name.length);
  const group = Group.create(stream, name, bytesOfId(lastId), entriesRead);
  if (into.endsStep()) yield;
  const owners: number[] = [];
  for (const consumer of consumers) {
    into.count(2, 2 * consumer.name.length);
    const created = group.createConsumer(stream, consumer.name, consumer.seenMs);
    group.saveConsumer({ ...created, activeMs: consumer.activeMs });
    owners.push(created.number);
    if (into.endsStep()) yield;
  }
  for (const { id, consumer, deliveredMs, deliveries } of pending) {
    into.count(2, 0);
    group.setPending(bytesOfId(id), { consumer: owners[consumer] as number, deliveredMs, deliveries }, undefined);
    if (into.endsStep()) yield;
  }
}
