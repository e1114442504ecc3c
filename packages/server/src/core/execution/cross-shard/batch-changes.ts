/** Turns a complete batch into a `prepare` for each shard, and updates the coordinator's cache after the commit. */

import type { GroupId, Slot } from "../../base/index.ts";
import { newRow, type Row } from "../../storage/store/index.ts";
import { type KeyEvent, type RowChange, slotOfKey } from "../commands/index.ts";
import {
  type KeyVersion,
  NO_WRITER,
  type SessionReply,
  type ShardChanges,
  UNREPORTED_VERSION,
  type ValueChange,
  type WriterId,
  withoutPlaceholderExpiry,
} from "../state-machine/index.ts";
import type { BatchDependencies, CrossShardBatch } from "./batch.ts";
import { TEMPORARY_ROW, valueName } from "./batch-rows.ts";
import { type CachedKey, type KnownPages, valueIdOf } from "./remote-row-cache.ts";
import type { RequestResult } from "./types.ts";

/** The part of a batch that concerns one shard. */
export interface ShardPart {
  /** The keys that the batch has read, with the versions that the shard must validate. */
  readonly reads: readonly KeyVersion[];
  /** The scripts that the batch has found in the shard without asking it. */
  readonly assumedScripts: readonly string[];
  readonly changes: ShardChanges;
  /** For each of `changes.replies`, the index of its request. */
  readonly replyRequestIndexes: readonly number[];
  /** Whether a command that may need more disk space has written to the shard. */
  readonly mayGrow: boolean;
}

class PartBuilder {
  readonly reads: KeyVersion[] = [];
  readonly rows: RowChange[] = [];
  readonly writers: WriterId[] = [];
  readonly events: KeyEvent[] = [];
  readonly values: ValueChange[] = [];
  readonly replies: SessionReply[] = [];
  readonly replyRequestIndexes: number[] = [];
  mayGrow = false;
}

/** Returns the part of each participant. A shard that the batch has only read from is a participant too. */
export function splitByShard(
  { shards }: Pick<BatchDependencies, "shards">,
  batch: CrossShardBatch,
): Map<GroupId, ShardPart> {
  const { rows, requests, results, context } = batch;
  batch.reportWork();
  const builders = new Map(shards.all.map((group) => [group, new PartBuilder()]));
  const builderOf = (group: GroupId): PartBuilder => builders.get(group) as PartBuilder;
  for (const { group, slot, key, version } of rows.used) builderOf(group).reads.push({ slot, key, version });
  const addRow = (cachedKey: CachedKey, row: Row | null): void => {
    const { group, slot, key } = cachedKey;
    // The shard adds the placeholder expiry time itself.
    builderOf(group).rows.push({ slot, key, row: row && withoutPlaceholderExpiry(row) });
    if (rows.writers.size > 0) builderOf(group).writers.push(rows.writers.get(cachedKey) ?? NO_WRITER);
  };
  for (const [cachedKey, row] of rows.written) {
    // The shard creates and deletes such a key too, because a client may be watching it while it is missing.
    if (row === null && rows.temporaryKeys.has(cachedKey)) addRow(cachedKey, TEMPORARY_ROW);
    addRow(cachedKey, row);
  }
  for (const { slot, valueId, pages, unlinked } of rows.values.values()) {
    builderOf(shards.shardOf(slot)).values.push({ slot, valueId, pages: [...pages], unlinked: unlinked.flat() });
  }
  for (const [index, { slot, clientSessionHeader }] of requests.entries()) {
    const { reply, growingShards, isFinal, events = [] } = results[index] as RequestResult;
    for (const event of events) builderOf(shards.shardOf(slotOfKey(event.key))).events.push(event);
    for (const group of growingShards) builderOf(group).mayGrow = true;
    if (clientSessionHeader === undefined || !isFinal) continue;
    const home = builderOf(shards.shardOf(slot));
    home.replies.push({ sessionHeader: clientSessionHeader, slot, reply });
    home.replyRequestIndexes.push(index);
  }

  const parts = new Map<GroupId, ShardPart>();
  for (const [group, { reads, replyRequestIndexes, mayGrow, ...built }] of builders) {
    const scripts = batch.scripts.changesFor(group);
    const libraries = batch.libraries.updateFor(group);
    const changes = {
      ...built,
      scripts,
      libraries,
      clearedDatabases: rows.clearedDatabases,
      swaps: context.swaps,
      suspended: context.newSuspended,
      fence: context.newFence,
    };
    const assumedScripts = shards.isDown(group) ? [] : batch.scripts.searchesAt(group).map(({ sha }) => sha);
    const items = reads.length + assumedScripts.length + scripts.length + built.replies.length;
    if (batch.wholeKeyspace.isLocked || items > 0)
      parts.set(group, { reads, assumedScripts, changes, replyRequestIndexes, mayGrow });
  }
  return parts;
}

/**
 * Puts the writes of a committed batch into the cache. Returns the written keys of each shard. The caller must pass
 * them to `setVersions` once the shard has applied the batch.
 */
export function cacheWrites(
  { cache }: Pick<BatchDependencies, "cache">,
  batch: CrossShardBatch,
): Map<GroupId, CachedKey[]> {
  const { rows, context } = batch;
  const byShard = new Map<GroupId, CachedKey[]>();
  batch.libraries.commit();
  if (rows.clearedDatabases.length > 0 || context.swaps.length > 0) {
    cache.shrink(0);
    return byShard;
  }
  batch.reportWork();
  // A value may have moved to another key, so all pages are found before any row is replaced.
  const written = Array.from(rows.written, ([cachedKey, row]) => ({
    cachedKey,
    row,
    pages: pagesOf(batch, cachedKey, row),
  }));
  for (const { cachedKey, row, pages } of written) {
    cache.setRow(cachedKey, row && newRow(row.kind, row.expiresAtMs, UNREPORTED_VERSION, row.payload), pages);
    const cachedKeys = byShard.get(cachedKey.group) ?? [];
    byShard.set(cachedKey.group, cachedKeys);
    cachedKeys.push(cachedKey);
  }
  return byShard;
}

/** Returns the known pages of a written row: the value's cached pages, updated with the batch's writes. */
function pagesOf({ rows }: CrossShardBatch, { slot }: CachedKey, row: Row | null): KnownPages | undefined {
  const valueId = valueIdOf(row);
  if (valueId === 0) return undefined;
  const owner = rows.ownerOf(slot, valueId);
  const byNumber = owner?.pages ?? new Map<number, Uint8Array | null>();
  let bytes = owner?.pageBytes ?? 0;
  for (const [number, page] of rows.values.get(valueName(slot, valueId))?.pages ?? []) {
    bytes += (page?.length ?? 0) - (byNumber.get(number)?.length ?? 0);
    if (page === null) byNumber.delete(number);
    else byNumber.set(number, page);
  }
  return { byNumber, bytes };
}

export function setVersions(cachedKeys: readonly CachedKey[], versionOf: (slot: Slot) => number): void {
  for (const { slot, value } of cachedKeys) {
    if (value?.row.version !== UNREPORTED_VERSION) continue;
    const { row } = value;
    value.row = newRow(row.kind, row.expiresAtMs, versionOf(slot), row.payload);
  }
}
