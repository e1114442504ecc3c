import { stored } from "../../../core/execution/commands/index.ts";
import { type Element, rootsOf } from "../../../core/storage/btree/index.ts";
import { type Command, scoreText } from "../../data/index.ts";
import { type ElementChange, elementChanges } from "./element-changes.ts";
import { FieldCommands, inInsertionOrder } from "./hash-fields.ts";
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

/** A sorted set of one leaf lacks the tree that is ordered by member, so it is sent whole if it has pages in the other version. */
export const sortedSetDifference = (change: ValueChange): Difference =>
  memberDifference(change, 1, ["zrem", "zadd"], ({ name, value }) => [scoreText(stored.scoreOfKey(value)), name]);

export async function* hashDifference(change: ValueChange): Difference {
  if (hasLostMost(change)) return "whole";
  const { head } = change.after;
  const unordered = elementChanges(await openTreeChange(change, 0));
  const isOrdered = stored.nextOrdinalOf(head) !== stored.NO_ORDINAL;
  const fields = isOrdered ? inInsertionOrder(await arrayOf(unordered), change.before.head) : unordered;
  if (fields === undefined) return "whole";
  const commands = new FieldCommands(head);
  for await (const field of fields) if (commands.add(field)) yield* commands.take();
  yield* commands.take();
  return "done";
}

async function arrayOf(changes: AsyncIterable<ElementChange>): Promise<ElementChange[]> {
  const all: ElementChange[] = [];
  for await (const change of changes) all.push(change);
  return all;
}
