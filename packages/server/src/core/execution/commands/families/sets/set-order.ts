/**
 * A small set of integers returns its members in numeric order, as an intset does in Redis. The order follows from the
 * members, so nothing is stored for it.
 */

import { rulesAt } from "../../../../base/index.ts";
import type { Cursor } from "../../../../storage/btree/index.ts";
import {
  INT64_TEXT_BYTES_MAX,
  parseAnyInteger,
  parseShortInteger,
  SHORT_DIGITS_MAX,
} from "../../machinery/arguments/integer-text.ts";
import { bulkAscii } from "../../machinery/replies/replies.ts";
import type { CommandContext, Reply } from "../../types.ts";

/** Redis' default of `set-max-intset-entries`. */
export const INTEGER_SET_MEMBERS_MAX = 512;

type Integers = Float64Array | BigInt64Array;

const doubles = new Float64Array(INTEGER_SET_MEMBERS_MAX);

const mayBeOrdered = ({ level }: CommandContext, count: number): boolean =>
  count <= INTEGER_SET_MEMBERS_MAX && rulesAt(level).keepsInsertionOrder;

function sorted(values: readonly (number | bigint)[]): Integers {
  if (!values.every((value) => typeof value === "number")) return BigInt64Array.from(values, BigInt).sort();
  doubles.set(values);
  return doubles.subarray(0, values.length).sort();
}

/**
 * Returns the members of a small set of integers in ascending order, and undefined for any other set. The result is
 * valid until the next call of a function in this file.
 */
export function sortedIntegersOf(context: CommandContext, tree: Cursor): Integers | undefined {
  if (!mayBeOrdered(context, tree.count)) return undefined;
  let count = 0;
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    if (!tree.locate()) return undefined;
    const value = parseShortInteger(tree.page, tree.nameFrom, tree.valueFrom);
    if (Number.isNaN(value))
      return tree.valueFrom - tree.nameFrom > SHORT_DIGITS_MAX ? sortedLongIntegersOf(tree) : undefined;
    doubles[count] = value;
    count += 1;
  }
  return doubles.subarray(0, count).sort();
}

/** The slow path of `sortedIntegersOf`, for members that a double may not hold. */
function sortedLongIntegersOf(tree: Cursor): Integers | undefined {
  const values: (number | bigint)[] = [];
  for (let exists = tree.seekAt(0); exists; exists = tree.next()) {
    const isShort = tree.locate() && tree.valueFrom - tree.nameFrom <= INT64_TEXT_BYTES_MAX;
    const value = isShort ? parseAnyInteger(tree.name) : undefined;
    if (value === undefined) return undefined;
    values.push(value);
  }
  return sorted(values);
}

/** Sorts the members of a reply if they form a small set of integers. */
export function inSetOrder(context: CommandContext, members: readonly Reply[]): readonly Reply[] {
  if (members.length < 2 || !mayBeOrdered(context, members.length)) return members;
  const values: (number | bigint)[] = [];
  for (const member of members) {
    const value = member.type === "bulk" ? parseAnyInteger(member.bytes) : undefined;
    if (value === undefined) return members;
    values.push(value);
  }
  return Array.from<number | bigint, Reply>(sorted(values), (value) => bulkAscii(String(value)));
}
