import type { Slot } from "../../../base/index.ts";
import {
  encodeValue,
  type HashField,
  idOfBytes,
  type PendingEntry,
  type RdbTarget,
  type StreamGroup,
  type ValueSource,
} from "../../../rdb/index.ts";
import { abortCommand, idOf, type Tree } from "../../../storage/btree/index.ts";
import { type Row, RowKind } from "../../../storage/store/index.ts";
import { ReplyError } from "../abort.ts";
import { chargeOrAbort } from "../collections/budget.ts";
import { Collection } from "../collections/collection.ts";
import { allPages } from "../collections/copy.ts";
import { Hash } from "../collections/hash-slow-path.ts";
import { scoreOfKey } from "../collections/score.ts";
import { LIST, SET, SORTED_SET } from "../collections/types.ts";
import { replyTooLarge } from "../reply-errors.ts";
import { slotFor } from "../slots.ts";
import { decodeFields } from "../streams/entry.ts";
import { Group } from "../streams/groups.ts";
import { ID_ZERO } from "../streams/id.ts";
import { STREAM, Stream } from "../streams/stream.ts";
import { readString } from "../string-pages.ts";
import { isStringOrMissing } from "../string-row.ts";
import type { CommandContext } from "../types.ts";
import { ELEMENT_WORK_BYTES } from "./limits.ts";

/** Compressing and checksumming a byte takes about as long as copying this many. */
const WORK_PER_BYTE = 8;

/**
 * Serializes a key's value. Returns undefined for a hash whose fields have all expired. Throws `CommandAborted` or
 * `ReplyError`.
 */
export function dumpValue(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  row: Row,
  target: RdbTarget,
): Uint8Array | undefined {
  const value = isStringOrMissing(row)
    ? stringSource(context, slot, key, row)
    : collectionSource(context, slot, key, row);
  if (value.type === "hash" && value.count === 0) return undefined;
  const mustFit = (bytes: number): void => {
    if (bytes > context.replyBytesMax) throw new ReplyError(replyTooLarge(context.replyBytesMax));
  };
  const payload = encodeValue(value, target, mustFit);
  mustFit(payload.length);
  return payload;
}

function stringSource(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): ValueSource {
  const bytes = readString(context, slot, key, row) ?? abortCommand();
  chargeOrAbort(context, bytes.length * WORK_PER_BYTE);
  return { type: "string", length: bytes.length, pieces: [bytes] };
}

function collectionSource(context: CommandContext, slot: Slot, key: Uint8Array, row: Row): ValueSource {
  // This fetches the missing pages at each height of the tree together.
  const pages = allPages(row.payload, (page) => context.pages.page(slotFor(slot, key), idOf(row.payload), page));
  for (const page of (pages ?? abortCommand()).values()) chargeOrAbort(context, page.length * WORK_PER_BYTE);
  if (row.kind === RowKind.hash) return hashSource(new Hash(context, slot, key, row));
  const type = [LIST, SET, SORTED_SET].find(({ kind }) => kind === row.kind) ?? STREAM;
  const value = new Collection(context, slot, key, type, row);
  const { tree } = value;
  const { count } = tree;
  chargeOrAbort(context, count * ELEMENT_WORK_BYTES);
  if (type === STREAM) return streamSource(new Stream(value));
  if (type === LIST) return { type: "list", count, members: each(tree, () => tree.value) };
  if (type === SET) return { type: "set", count, members: each(tree, () => tree.name) };
  return { type: "zset", count, members: each(tree, () => ({ member: tree.name, score: scoreOfKey(tree.key) })) };
}

/** Calls `read` with the cursor at each element in turn. */
function* each<T>(tree: Tree, read: () => T): Generator<T> {
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) yield read();
}

function hashSource(hash: Hash): ValueSource {
  const { tree } = hash;
  chargeOrAbort(hash.context, tree.count * ELEMENT_WORK_BYTES);
  let [count, earliestMs] = [0, Number.POSITIVE_INFINITY];
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    if (!hash.isLive) continue;
    count += 1;
    if (hash.expiresAtMs !== 0) earliestMs = Math.min(earliestMs, hash.expiresAtMs);
  }
  return {
    type: "hash",
    count,
    earliestExpiryMs: Number.isFinite(earliestMs) ? earliestMs : 0,
    fields: fieldsOf(hash),
  };
}

function* fieldsOf(hash: Hash): Generator<HashField> {
  const { tree } = hash;
  const read = (): HashField => ({ name: tree.name, value: hash.fieldValue, expiresAtMs: hash.expiresAtMs });
  if (hash.isOrdered) {
    const fields: HashField[] = [];
    hash.eachField(() => {
      if (hash.isLive) fields.push(read());
    });
    yield* fields;
  } else for (let exists = tree.seekAt(0); exists; exists = tree.next()) if (hash.isLive) yield read();
}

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
