import { stored } from "../../../core/execution/commands/index.ts";
import { type Element, rootsOf } from "../../../core/storage/btree/index.ts";
import { type Command, scoreText } from "../../data/index.ts";
import { type ElementChange, elementChanges } from "./element-changes.ts";
import { openTreeChange } from "./tree-change.ts";
import type { Difference, ValueChange } from "./types.ts";
import type { ValuePages } from "./value-pages.ts";
import { VariadicCommand } from "./variadic-command.ts";

/* The differences of sets, sorted sets and hashes. Each has a tree in which a member never changes its place. */

const countOf = ({ head }: ValuePages, tree: number): number => rootsOf(head)[tree]?.elementCount ?? 0;

/** True if fewer members remain than would have to be removed. */
const hasLostMost = ({ before, after }: ValueChange): boolean => countOf(before, 0) > 2 * countOf(after, 0);

async function* memberDifference(
  change: ValueChange,
  tree: number,
  [removeName, addName]: readonly [string, string],
  wordsOf: (member: Element) => Command,
): Difference {
  if (hasLostMost(change) || countOf(change.before, tree) === 0 || countOf(change.after, tree) === 0) return "whole";
  const [removed, added] = [new VariadicCommand(removeName), new VariadicCommand(addName)];
  for await (const { before, after } of elementChanges(await openTreeChange(change, tree))) {
    if (after === undefined) {
      if (removed.add(before.name)) yield* removed.take();
    } else if (added.add(...wordsOf(after))) yield* added.take();
  }
  yield* [...removed.take(), ...added.take()];
  return "done";
}

export const setDifference = (change: ValueChange): Difference =>
  memberDifference(change, 0, ["srem", "sadd"], ({ name }) => [name]);

/** A sorted set of one leaf lacks the tree that is ordered by member, and is sent whole. */
export const sortedSetDifference = (change: ValueChange): Difference =>
  memberDifference(change, 1, ["zrem", "zadd"], ({ name, value }) => [scoreText(stored.scoreOfKey(value)), name]);

export async function* hashDifference(change: ValueChange): Difference {
  if (hasLostMost(change)) return "whole";
  const { head } = change.after;
  const unordered = elementChanges(await openTreeChange(change, 0));
  const isOrdered = stored.nextOrdinalOf(head) !== stored.NO_ORDINAL;
  const fields = isOrdered ? await inInsertionOrder(unordered, stored.nextOrdinalOf(change.before.head)) : unordered;
  if (fields === undefined) return "whole";
  const mayHaveOrdinals = stored.mayHaveOrdinals(head);
  const [removed, added] = [new VariadicCommand("hdel"), new VariadicCommand("hset")];
  const expiries: Command[] = [];
  // HSET removes a field's TTL, so the TTLs come last.
  const take = (): Command[] => [...removed.take(), ...added.take(), ...expiries.splice(0)];
  for await (const { before, after } of fields) {
    if (after === undefined) {
      if (removed.add(before.name)) yield* take();
      continue;
    }
    const { name, value } = after;
    const expiresAtMs = stored.expiryOfField(value, mayHaveOrdinals);
    if (expiresAtMs !== 0) expiries.push(["hpexpireat", String(expiresAtMs), "fields", "1", name]);
    if (added.add(name, value.subarray(stored.headerBytesOf(value[0], mayHaveOrdinals)))) yield* take();
  }
  yield* take();
  return "done";
}

const ordinalOf = (field: Element | undefined): number =>
  field === undefined ? stored.NO_ORDINAL : stored.ordinalAt(field.value, 0);

/**
 * Sorts the changes of a hash that keeps its insertion order, and is therefore small. Removals come first, and include
 * the fields that have moved to the end. Returns undefined if the fields have been renumbered.
 */
async function inInsertionOrder(
  changes: AsyncIterable<ElementChange>,
  firstNewOrdinal: number,
): Promise<ElementChange[] | undefined> {
  const sorted: ElementChange[] = [];
  for await (const change of changes) {
    const { before, after } = change;
    sorted.push(change);
    if (after === undefined || ordinalOf(before) === ordinalOf(after)) continue;
    if (ordinalOf(after) < firstNewOrdinal) return undefined;
    if (before !== undefined) sorted.push({ before, after: undefined });
  }
  return sorted.sort((one, other) => ordinalOf(one.after) - ordinalOf(other.after));
}
