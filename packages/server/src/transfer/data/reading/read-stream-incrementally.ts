import { createHash, type Hash } from "node:crypto";
import type { RespValue } from "@sherd/client";
import { PENDING_BUFFERED_MAX, READ_MEMBERS_MAX } from "../limits.ts";
import { bulksOf, type Fields, fieldsOf, listOf, requireInteger, requireList, textOf } from "../store/replies.ts";
import { compareIds, type Entry, type Pending, type StreamSource, stepsOf } from "../values/stream-steps.ts";
import type { Item } from "../values/value.ts";
import type { IncrementalReader } from "./incremental-reader.ts";

/**
 * Reads a stream incrementally, and returns false if its consumer groups changed meanwhile. In Redis, WATCH does not
 * notice XREADGROUP, XACK, XCLAIM, XGROUP or XSETID. So everything but the entries is read a second time, and the
 * hashes of both readings are compared.
 */
export async function readStreamIncrementally(reader: IncrementalReader, add: (step: Item) => void): Promise<boolean> {
  const [first, second] = [createHash("sha256"), createHash("sha256")];
  await stepsOf(await openStream(reader, first), add);
  await stepsOf({ ...(await openStream(reader, second)), entries: [] }, () => {});
  return first.digest().equals(second.digest());
}

/** Everything that the returned source reads, except entries and times, is added to `state`. */
async function openStream(reader: IncrementalReader, state: Hash): Promise<StreamSource> {
  const { key } = reader;
  const note = (fields: Fields, ...names: readonly string[]): void =>
    noteIn(
      state,
      names.map((name) => fields.get(name)),
    );
  const info = fieldsOf(await reader.call(["XINFO", "STREAM", key]));
  note(info, "length", "last-generated-id", "entries-added", "max-deleted-entry-id");
  const groups = requireList(await reader.call(["XINFO", "GROUPS", key])).map(fieldsOf);
  for (const group of groups) note(group, "name", "consumers", "pending", "last-delivered-id", "entries-read");
  return {
    info,
    groups,
    async consumersOf(group) {
      if (group.get("consumers") === 0) return [];
      const reply = await reader.call(["XINFO", "CONSUMERS", key, group.get("name") as Uint8Array]);
      const consumers = requireList(reply).map(fieldsOf);
      for (const consumer of consumers) note(consumer, "name", "pending");
      return consumers;
    },
    entries: entriesOf(reader, textOf(info.get("last-generated-id"))),
    pending: pendingOf(reader, groups, state),
  };
}

function noteIn(state: Hash, values: readonly (RespValue | undefined)[]): void {
  state.update(JSON.stringify(values.map(textOf)));
}

const ID_PART_MAX = 2n ** 64n - 1n;

/** The next possible id, if there is one. Exclusive ranges would need Redis 6.2. */
function idAfter(id: string): string | undefined {
  const [ms = 0n, sequence = 0n] = id.split("-").map(BigInt);
  if (sequence < ID_PART_MAX) return `${ms}-${sequence + 1n}`;
  return ms < ID_PART_MAX ? `${ms + 1n}-0` : undefined;
}

async function* entriesOf(reader: IncrementalReader, lastId: string): AsyncGenerator<Entry> {
  for (let from: string | undefined = "0-0"; from !== undefined; ) {
    const start: string = from;
    const reply = await reader.nextMembers((count) => ["XRANGE", reader.key, start, lastId, "COUNT", String(count)]);
    const entries = reply.map(listOf).map(([id, fields]) => ({ id: textOf(id), fields: bulksOf(fields) }));
    yield* entries;
    const last = entries.at(-1);
    from = last === undefined ? undefined : idAfter(last.id);
  }
}

/** The position in the pending entries of one group. */
interface Cursor {
  readonly group: Uint8Array;
  /** Undefined when all entries have been fetched. */
  from: string | undefined;
  /**
   * Entries that XINFO GROUPS counted and that are not fetched yet. This bounds the read of a list that keeps growing.
   */
  unfetched: number;
  buffer: Pending[];
}

/** Merges the pending entries of all groups in the order of their ids, with one XPENDING reply per group in memory. */
async function* pendingOf(
  reader: IncrementalReader,
  groups: readonly Fields[],
  state: Hash,
): AsyncGenerator<Pending, undefined> {
  let cursors = groups
    .map(
      (group): Cursor => ({
        group: group.get("name") as Uint8Array,
        from: "0-0",
        unfetched: requireInteger(group.get("pending")),
        buffer: [],
      }),
    )
    .filter(({ unfetched }) => unfetched > 0);
  const count = Math.min(READ_MEMBERS_MAX, Math.ceil(PENDING_BUFFERED_MAX / cursors.length));
  while (cursors.length > 0) {
    for (const cursor of cursors) if (cursor.buffer.length === 0) await fetchPending(reader, cursor, count);
    // Every group has been fetched at least up to this id.
    let horizon: string | undefined;
    for (const { from, buffer } of cursors) {
      const id = from === undefined ? undefined : buffer.at(-1)?.id;
      if (id !== undefined && (horizon === undefined || compareIds(id, horizon) < 0)) horizon = id;
    }
    const ready = cursors.flatMap(({ buffer }) => {
      const beyond = horizon === undefined ? -1 : buffer.findIndex(({ id }) => compareIds(id, horizon) > 0);
      return buffer.splice(0, beyond < 0 ? buffer.length : beyond);
    });
    for (const pending of ready.sort((one, other) => compareIds(one.id, other.id))) {
      noteIn(state, [pending.id, pending.group, pending.consumer, pending.deliveries]);
      yield pending;
    }
    cursors = cursors.filter(({ from, buffer }) => from !== undefined || buffer.length > 0);
  }
  return undefined;
}

async function fetchPending(reader: IncrementalReader, cursor: Cursor, count: number): Promise<void> {
  const { group, from = "+" } = cursor;
  const [nowMs, reply] = await Promise.all([
    reader.nowMs(),
    reader.call(["XPENDING", reader.key, group, from, "+", String(count)]),
  ]);
  cursor.buffer = listOf(reply)
    .map(listOf)
    .map(([id, consumer, idleMs, deliveries]) => ({
      id: textOf(id),
      group,
      consumer: consumer as Uint8Array,
      deliveredMs: String(Math.max(0, nowMs - Number(idleMs))),
      deliveries: textOf(deliveries),
    }));
  cursor.unfetched -= cursor.buffer.length;
  const last = cursor.buffer.at(-1);
  cursor.from = last === undefined || cursor.unfetched <= 0 ? undefined : idAfter(last.id);
}
