import type { GroupId, Slot } from "../../base/index.ts";
import { NEVER_MS, newRow, type Row } from "../../storage/store/index.ts";
import { type KeyEvent, type RowChange, slotOfKey } from "../commands/index.ts";
import {
  type KeyVersion,
  NO_WRITER,
  type SessionReply,
  type ShardChanges,
  type ValueChange,
  type WriterId,
} from "../state-machine/index.ts";
import type { Batch, BatchDependencies } from "./batch.ts";
import { valueName } from "./batch-rows.ts";
import { type CachedKey, valueIdOf } from "./row-cache.ts";
import type { RequestResult } from "./types.ts";

/** The version of a committed row until its shard has reported the real one. No stored row has it. */
const UNKNOWN_VERSION: number = Number.MAX_SAFE_INTEGER;

/** What one shard has to prepare. */
export interface ShardPart {
  readonly reads: readonly KeyVersion[];
  readonly changes: ShardChanges;
  /** For each of `changes.replies`, the index of its request. */
  readonly repliedRequests: readonly number[];
  /** A command that may need more disk space has written to the shard. */
  readonly mayGrow: boolean;
}

class PartBuilder {
  readonly reads: KeyVersion[] = [];
  readonly rows: RowChange[] = [];
  readonly writers: WriterId[] = [];
  readonly events: KeyEvent[] = [];
  readonly values: ValueChange[] = [];
  readonly replies: SessionReply[] = [];
  readonly repliedRequests: number[] = [];
  mayGrow = false;
}

/** The shard adds the marker NEVER_MS itself. */
const withoutMarker = (row: Row | null): Row | null =>
  row?.expiresAtMs === NEVER_MS ? newRow(row.kind, 0, row.version, row.payload) : row;

/** Divides a complete batch among the shards. A shard that was only read is a participant too. */
export function partsOf({ shards }: Pick<BatchDependencies, "shards">, batch: Batch): Map<GroupId, ShardPart> {
  const { rows, requests, results, context } = batch;
  batch.reportWork();
  const builders = new Map(shards.all.map((group) => [group, new PartBuilder()]));
  const at = (group: GroupId): PartBuilder => builders.get(group) as PartBuilder;
  for (const { group, slot, key, version } of rows.used) at(group).reads.push({ slot, key, version });
  for (const [entry, row] of rows.written) {
    if (row === null && entry.row === null) continue;
    at(entry.group).rows.push({ slot: entry.slot, key: entry.key, row: withoutMarker(row) });
    if (rows.writers.size > 0) at(entry.group).writers.push(rows.writers.get(entry) ?? NO_WRITER);
  }
  for (const { slot, valueId, pages, unlinked } of rows.values.values()) {
    at(shards.shardOf(slot)).values.push({ slot, valueId, pages: [...pages], unlinked: unlinked.flat() });
  }
  for (const [index, { spec, slot, clientOrigin }] of requests.entries()) {
    const { reply, written, isFinal, events = [] } = results[index] as RequestResult;
    for (const event of events) at(shards.shardOf(slotOfKey(event.key))).events.push(event);
    for (const group of written) at(group).mayGrow ||= spec.flags.includes("denyoom");
    if (clientOrigin === undefined || !isFinal) continue;
    const home = at(shards.shardOf(slot));
    home.replies.push({ origin: clientOrigin, slot, reply });
    home.repliedRequests.push(index);
  }

  const parts = new Map<GroupId, ShardPart>();
  for (const [group, { reads, repliedRequests, mayGrow, ...own }] of builders) {
    const scripts = batch.scripts.changesFor(group);
    const libraries = batch.libraries.updateFor(group);
    const changes = { ...own, scripts, libraries, flushes: rows.flushed, swaps: context.swaps };
    const takesPart = batch.whole.isLocked || reads.length + scripts.length + own.replies.length > 0;
    if (takesPart) parts.set(group, { reads, changes, repliedRequests, mayGrow });
  }
  return parts;
}

/**
 * Puts the writes of a committed batch into the cache. Returns the written keys of each shard, which the caller must
 * pass to `setVersions` when the shard has applied them.
 */
export function cacheWrites({ cache }: Pick<BatchDependencies, "cache">, batch: Batch): Map<GroupId, CachedKey[]> {
  const { rows, context } = batch;
  const byShard = new Map<GroupId, CachedKey[]>();
  batch.libraries.commit();
  if (rows.flushed.length > 0 || context.swaps.length > 0) {
    cache.shrink(0);
    return byShard;
  }
  batch.reportWork();
  // A value may have moved to another key, so all pages are found before any row is replaced.
  const written = Array.from(rows.written, ([entry, row]) => ({ entry, row, pages: pagesOf(batch, entry, row) }));
  for (const { entry, row, pages } of written) {
    cache.setRow(entry, row && newRow(row.kind, row.expiresAtMs, UNKNOWN_VERSION, row.payload), pages);
    const entries = byShard.get(entry.group) ?? [];
    byShard.set(entry.group, entries);
    entries.push(entry);
  }
  return byShard;
}

function pagesOf({ rows }: Batch, { slot }: CachedKey, row: Row | null): CachedKey["pages"] {
  const valueId = valueIdOf(row);
  if (valueId === 0) return undefined;
  const pages = rows.ownerOf(slot, valueId)?.pages ?? new Map<number, Uint8Array | null>();
  for (const [number, bytes] of rows.values.get(valueName(slot, valueId))?.pages ?? []) {
    if (bytes === null) pages.delete(number);
    else pages.set(number, bytes);
  }
  return pages;
}

export function setVersions(entries: readonly CachedKey[], versionOf: (slot: Slot) => number): void {
  for (const entry of entries) {
    const { row } = entry;
    if (row?.version === UNKNOWN_VERSION)
      entry.row = newRow(row.kind, row.expiresAtMs, versionOf(entry.slot), row.payload);
  }
}
