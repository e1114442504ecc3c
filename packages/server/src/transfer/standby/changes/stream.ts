import { bytesEqual, compareBytes, latin1, latin1Bytes } from "../../../core/base/index.ts";
import { stored } from "../../../core/execution/commands/index.ts";
import { sortPrefixAt } from "../../../core/storage/btree/index.ts";
import { ChunkedValue, type Command, textOf } from "../../data/index.ts";
import { bytesOf } from "../../data/store/replies.ts";
import { elementChanges } from "./element-changes.ts";
import { GroupChanges, textOfId } from "./stream-groups.ts";
import { openTreeChange, type TreeChange } from "./tree-change.ts";
import type { Difference, ValueChange } from "./types.ts";
import { VariadicCommand } from "./variadic-command.ts";

/*
 * XCLAIM needs its entry to exist, although a deleted entry can stay pending. So entries are added first, claimed next,
 * and deleted last. A pending entry that was both added and deleted between the versions gets a placeholder.
 *
 * An id in a string has one character for each of its bytes here, so that ids sort as strings.
 */

/** The ids of placeholders are held in memory. With more of them, the stream is sent whole. */
const PLACEHOLDERS_MAX = 100_000;

const wordOf = (id: string): string => textOfId(latin1Bytes(id));

export async function* streamDifference(change: ValueChange): Difference {
  const [old, current] = [stored.streamCountersOf(change.before.head), stored.streamCountersOf(change.after.head)];
  if (compareBytes(current.lastId, old.lastId) < 0) return "whole";
  const isNew = (id: Uint8Array): boolean => compareBytes(id, old.lastId) > 0 && compareBytes(id, current.lastId) <= 0;
  const entries = await openTreeChange(change, 0);
  const groups = new GroupChanges(await openTreeChange(change, 1));
  const placeholders = new Set<string>();
  // The commands that must wait for the new entries may be too many for memory.
  const deferred = new ChunkedValue("stream");
  const defer = (command: Command): void => deferred.add(command.map(bytesOf));
  let unclaimable = 0;
  try {
    const outcome = yield* groups.commands(async (id, command) => {
      defer(command);
      if ((await (isNew(id) ? entries.after : entries.before).seek(latin1(id))).isFound) return;
      if (isNew(id) && placeholders.size < PLACEHOLDERS_MAX) placeholders.add(latin1(id));
      else unclaimable += 1;
    });
    if (outcome === "whole" || unclaimable > 0) return "whole";
    if ((yield* changeEntries(entries, placeholders, isNew, defer)) === "whole") return "whole";
    yield* deferred.map(([name, ...words]) => [textOf(name), ...words]);
  } finally {
    deferred.dispose();
  }
  const { lastId, added, maxDeletedId } = current;
  if (deferred.count > 0 || !bytesEqual(change.before.head, change.after.head))
    yield ["xsetid", textOfId(lastId), "entriesadded", String(added), "maxdeletedid", textOfId(maxDeletedId)];
  // Redis 8 caps a group's `entries-read` at the stream's `entries-added`, so the groups' counters come last.
  yield* groups.positions;
  return "done";
}

/** Yields the commands that add entries, and defers those that delete entries. */
async function* changeEntries(
  trees: TreeChange,
  placeholders: ReadonlySet<string>,
  isNew: (id: Uint8Array) => boolean,
  defer: (command: Command) => void,
): Difference {
  const firstId = trees.after.count === 0 ? undefined : sortPrefixAt((await trees.after.entryAt(0)).leaf, 0);
  const trimmed = firstId === undefined ? trees.before.count : (await trees.before.seek(firstId)).rank;
  const deleted = new VariadicCommand("xdel");
  const remove = (id: string): void => {
    if (deleted.add(wordOf(id))) deleted.take().forEach(defer);
  };
  const waiting = [...placeholders].sort().reverse();
  function* addPlaceholders(below?: string): Generator<Command> {
    while (waiting.length > 0 && (below === undefined || (waiting.at(-1) as string) < below)) {
      const id = waiting.pop() as string;
      yield ["xadd", wordOf(id), "deleted", ""];
      if (firstId !== undefined && id > firstId) remove(id);
    }
  }
  for await (const { before, after } of elementChanges(trees, trimmed)) {
    if (after === undefined) remove(latin1(before.key));
    else {
      // After XSETID, the source can have added an entry that the target would refuse as too old.
      if (!isNew(after.key)) return "whole";
      if (waiting.length > 0) yield* addPlaceholders(latin1(after.key));
      yield ["xadd", textOfId(after.key), ...stored.decodeFields(after.value)];
    }
  }
  yield* addPlaceholders();
  deleted.take().forEach(defer);
  if (trimmed > 0 || placeholders.size > 0)
    defer(firstId === undefined ? ["xtrim", "maxlen", "0"] : ["xtrim", "minid", wordOf(firstId)]);
  return "done";
}
