import { bytesEqual } from "../base/index.ts";
import { EntryFlag } from "./format.ts";
import { ListpackWriter } from "./listpack.ts";
import type { RdbOutput } from "./output.ts";
import {
  bytesOfId,
  msOf,
  type StreamEntry,
  type StreamGroup,
  type StreamId,
  type StreamState,
  sequenceOf,
} from "./value.ts";

/** Redis keeps a node as it loads it, so nodes have the default limits of Redis. */
const NODE_ENTRIES_MAX = 100;
const NODE_BYTES_MAX = 4096;
/** How RDB stores -1, which means that a group's counter is unknown. */
const UNKNOWN = 2n ** 64n - 1n;

/**
 * Writes the type `streamWithCounters` or `streamWithActiveTimes`, and yields after each node and each pending entry.
 */
export function* writeStream(
  out: RdbOutput,
  entries: () => Iterable<StreamEntry>,
  state: StreamState,
  withActiveTimes: boolean,
): Generator<void> {
  let [nodes, length] = [0, 0];
  let firstId: StreamId | undefined;
  for (const node of nodesOf(entries())) {
    firstId ??= node[0]?.id;
    nodes += 1;
    length += node.length;
  }
  out.count(nodes);
  for (const node of nodesOf(entries())) {
    out.string(bytesOfId((node[0] as StreamEntry).id));
    out.string(encodeNode(node));
    yield;
  }
  out.count(length);
  for (const id of [state.lastId, firstId ?? 0n, state.maxDeletedId]) writeId(out, id);
  out.count(Math.max(state.entriesAdded, length));
  out.count(state.groups.length);
  for (const group of state.groups) yield* writeGroup(out, group, withActiveTimes);
}

function* nodesOf(entries: Iterable<StreamEntry>): Generator<StreamEntry[]> {
  let node: StreamEntry[] = [];
  let bytes = 0;
  for (const entry of entries) {
    node.push(entry);
    for (const { length } of entry.fields) bytes += length + 2;
    if (node.length < NODE_ENTRIES_MAX && bytes < NODE_BYTES_MAX) continue;
    yield node;
    [node, bytes] = [[], 0];
  }
  if (node.length > 0) yield node;
}

/** The first entry gives the node its id and its shared field names. */
function encodeNode(entries: readonly StreamEntry[]): Uint8Array {
  const first = entries[0] as StreamEntry;
  const node = new ListpackWriter();
  for (const count of [entries.length, 0, first.fields.length / 2]) node.integer(count);
  for (let at = 0; at < first.fields.length; at += 2) node.string(first.fields[at] as Uint8Array);
  node.integer(0);
  for (const { id, fields } of entries) {
    const hasSameNames =
      fields.length === first.fields.length &&
      fields.every((field, at) => at % 2 === 1 || bytesEqual(field, first.fields[at] as Uint8Array));
    node.integer(hasSameNames ? EntryFlag.sameFields : 0);
    node.integer(BigInt.asIntN(64, msOf(id) - msOf(first.id)));
    node.integer(BigInt.asIntN(64, sequenceOf(id) - sequenceOf(first.id)));
    if (!hasSameNames) node.integer(fields.length / 2);
    for (const [at, field] of fields.entries()) if (at % 2 === 1 || !hasSameNames) node.string(field);
    // The entry ends with the number of its other elements.
    node.integer(3 + (hasSameNames ? fields.length / 2 : fields.length + 1));
  }
  return node.finish();
}

function writeId(out: RdbOutput, id: StreamId): void {
  out.count(msOf(id));
  out.count(sequenceOf(id));
}

function* writeGroup(out: RdbOutput, group: StreamGroup, withActiveTimes: boolean): Generator<void> {
  const { name, lastId, entriesRead, consumers, pending } = group;
  out.string(name);
  writeId(out, lastId);
  out.count(entriesRead ?? UNKNOWN);
  out.count(pending.length);
  const owned = consumers.map((): StreamId[] => []);
  for (const { id, consumer, deliveredMs, deliveries } of pending) {
    out.bytes(bytesOfId(id));
    out.u64(deliveredMs);
    out.count(deliveries);
    owned[consumer]?.push(id);
    yield;
  }
  out.count(consumers.length);
  for (const [at, consumer] of consumers.entries()) {
    const ids = owned[at] as StreamId[];
    out.string(consumer.name);
    out.u64(consumer.seenMs);
    if (withActiveTimes && consumer.activeMs === 0) out.minusOne();
    else if (withActiveTimes) out.u64(consumer.activeMs);
    out.count(ids.length);
    for (const id of ids) out.bytes(bytesOfId(id));
    yield;
  }
}
