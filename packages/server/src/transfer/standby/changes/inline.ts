import { latin1 } from "../../../core/base/index.ts";
import { stored } from "../../../core/execution/commands/index.ts";
import type { ValueType } from "../../../core/rdb/index.ts";
import type { Element } from "../../../core/storage/btree/index.ts";
import { type Command, scoreText } from "../../data/index.ts";
import type { ElementChange } from "./element-changes.ts";
import { FieldCommands, inInsertionOrder } from "./hash-fields.ts";
import { type InlineChange, InlineLeaf, unmatchedElements } from "./inline-leaves.ts";
import { VariadicCommand } from "./variadic-command.ts";

/*
 * The differences of collections that fit into their head rows. They read no pages, so they are synchronous. Each returns
 * commands without the key, or undefined if the value must be sent whole.
 */

type InlineDifference = (change: InlineChange) => Command[] | undefined;

/** A list's head is looked for this many elements away. Each attempt may compare the whole list. */
const LIST_SHIFT_MAX = 16;

/** Pairs the elements by name. Returns undefined if the whole value is no larger than the changes. */
function changesOf(change: InlineChange): ElementChange[] | undefined {
  const { old, current } = unmatchedElements(change);
  const removed = new Map(old.map((element) => [latin1(element.name), element]));
  const changes = current.map((after): ElementChange => {
    const name = latin1(after.name);
    const before = removed.get(name);
    removed.delete(name);
    return { before, after };
  });
  for (const before of removed.values()) changes.push({ before, after: undefined });
  return changes.length < change.after.count ? changes : undefined;
}

const memberDifference =
  (removeName: string, addName: string, wordsOf: (member: Element) => Command): InlineDifference =>
  (change) => {
    const changes = changesOf(change);
    if (changes === undefined) return undefined;
    const [removed, added] = [new VariadicCommand(removeName), new VariadicCommand(addName)];
    for (const { before, after } of changes) {
      if (after === undefined) removed.add(before.name);
      else added.add(...wordsOf(after));
    }
    return [...removed.take(), ...added.take()];
  };

const isOrdered = ({ head }: InlineLeaf): boolean => stored.nextOrdinalOf(head) !== stored.NO_ORDINAL;

function hashDifference(change: InlineChange): Command[] | undefined {
  const { before, after } = change;
  // The same bytes are another field in a hash that has no ordinals.
  if (stored.mayHaveOrdinals(before.head) !== stored.mayHaveOrdinals(after.head)) return undefined;
  if (isOrdered(after) && !isOrdered(before)) return undefined;
  const changes = changesOf(change);
  const fields = changes && isOrdered(after) ? inInsertionOrder(changes, before.head) : changes;
  if (fields === undefined) return undefined;
  const commands = new FieldCommands(after.head);
  for (const field of fields) commands.add(field);
  return commands.take();
}

/** Finds the changes at both ends, around a run of elements that is more than half of the new list. */
function listDifference(change: InlineChange): Command[] | undefined {
  const { before, after } = change;
  for (let shift = 0; shift <= LIST_SHIFT_MAX; shift += 1) {
    const afterPops = before.commonRun(shift, after, 0);
    if (2 * afterPops > after.count) return aroundRun(change, shift, 0, afterPops);
    const afterPushes = before.commonRun(0, after, shift);
    if (2 * afterPushes > after.count) return aroundRun(change, 0, shift, afterPushes);
  }
  return undefined;
}

function aroundRun({ before, after }: InlineChange, oldFrom: number, newFrom: number, length: number): Command[] {
  const [left, right] = [new VariadicCommand("lpush"), new VariadicCommand("rpush")];
  for (let at = newFrom - 1; at >= 0; at -= 1) left.add(after.element(at).value);
  for (let at = newFrom + length; at < after.count; at += 1) right.add(after.element(at).value);
  const trim = length < before.count ? [["ltrim", String(oldFrom), String(oldFrom + length - 1)]] : [];
  return [...trim, ...left.take(), ...right.take()];
}

const DIFFERENCES: Readonly<Partial<Record<ValueType, InlineDifference>>> = {
  hash: hashDifference,
  list: listDifference,
  set: memberDifference("srem", "sadd", ({ name }) => [name]),
  zset: memberDifference("zrem", "zadd", ({ key, name }) => [scoreText(stored.scoreOfKey(key)), name]),
};

export const hasInlineDifference = (type: ValueType | undefined): boolean => type !== undefined && type in DIFFERENCES;

/** Takes two head rows of the type. A leaf's size bounds the commands. Returns undefined too if a version has pages. */
export function inlineDifference(type: ValueType, oldHead: Uint8Array, newHead: Uint8Array): Command[] | undefined {
  const differenceOf = DIFFERENCES[type];
  if (differenceOf === undefined) return undefined;
  const [before, after] = [InlineLeaf.of(oldHead), InlineLeaf.of(newHead)];
  return before && after && differenceOf({ before, after });
}
