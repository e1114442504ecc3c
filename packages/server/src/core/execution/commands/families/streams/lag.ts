import { compareBytes, rulesAt } from "../../../../base/index.ts";
import type { Group } from "./groups.ts";
import { type EntryId, isZero } from "./id.ts";
import type { Stream } from "./stream.ts";

/**
 * The `entries-read` and `lag` of a consumer group. `entries-read` is the position of the last delivered entry among
 * all entries ever added, including removed ones. Undefined means that a number is unknown, which XINFO shows as nil.
 */
interface LagRules {
  /** Returns the group's `entries-read` after delivering `id`, the next entry after its last delivered one. */
  entriesReadAfter(stream: Stream, group: Group, id: EntryId): number | undefined;
  /** Returns the number of entries that have not been delivered to the group yet. */
  lag(stream: Stream, group: Group): number | undefined;
}

/** Whether XDEL may have deleted an entry with this id or a higher one. */
const hasDeletionsFrom = ({ maxDeletedId }: Stream, id: EntryId): boolean =>
  !isZero(maxDeletedId) && compareBytes(id, maxDeletedId) <= 0;

/** Returns the number of entries ever added up to this ID, which is known only at the two ends of the stream. */
function addedUpTo(stream: Stream, id: EntryId): number | undefined {
  const { added, entries } = stream;
  if (added === 0) return 0;
  const order = compareBytes(id, stream.lastId);
  if (order === 0 || (order < 0 && entries.count === 0)) return added;
  if (order > 0) return undefined;
  const { firstId } = stream;
  if (hasDeletionsFrom(stream, firstId)) return undefined;
  const fromFirst = compareBytes(id, firstId);
  if (fromFirst > 0) return undefined;
  return added - entries.count + (fromFirst === 0 ? 1 : 0);
}

const lagFrom = (stream: Stream, read: number | undefined): number | undefined =>
  read === undefined ? undefined : stream.added - read;

/**
 * The rules of Valkey 9, with one correction that Redis 8 also has: entries that were removed from the start of the
 * stream before the group read them are not part of its lag.
 */
const CURRENT_RULES: LagRules = {
  entriesReadAfter(stream, { read, lastId }, id) {
    // Incrementing is correct only if no entry was trimmed or deleted between the last delivered one and this one.
    if (read !== undefined && !hasDeletionsFrom(stream, lastId) && compareBytes(lastId, stream.firstId) >= 0)
      return read + 1;
    return addedUpTo(stream, id);
  },
  lag(stream, { read, lastId }) {
    const { count } = stream.entries;
    if (count === 0) return 0;
    const { firstId } = stream;
    if (compareBytes(lastId, firstId) < 0 && !hasDeletionsFrom(stream, firstId)) return count;
    return lagFrom(stream, read !== undefined && !hasDeletionsFrom(stream, lastId) ? read : addedUpTo(stream, lastId));
  },
};

const level2HasGapsFrom = (stream: Stream, id: EntryId): boolean =>
  stream.entries.count > 0 && hasDeletionsFrom(stream, id) && hasDeletionsFrom(stream, stream.firstId);

/**
 * The rules of Redis 7.0, which overlook entries that were removed before the group read them. They must not change,
 * including which pages they read, because replicas of older releases apply the same entries.
 */
const LEVEL_2_RULES: LagRules = {
  entriesReadAfter(stream, { read }, id) {
    if (read !== undefined && !level2HasGapsFrom(stream, id)) return read + 1;
    return stream.added > 0 ? addedUpTo(stream, id) : read;
  },
  lag(stream, { read, lastId }) {
    if (stream.added === 0) return 0;
    return lagFrom(stream, read !== undefined && !level2HasGapsFrom(stream, lastId) ? read : addedUpTo(stream, lastId));
  },
};

export const lagRulesOf = (stream: Stream): LagRules =>
  rulesAt(stream.collection.context.level).excludesRemovedEntriesFromLag ? CURRENT_RULES : LEVEL_2_RULES;
