import { type ByteReader, ByteWriter, type GroupId, groupId } from "../../base/index.ts";
import { MessageTag } from "./tags.ts";

/** The number of writes that the recipient's clients may have in flight to a shard that the sender leads. */
export interface ShardBudget {
  readonly group: GroupId;
  readonly writesMax: number;
}

export function encodeWriteBudgets(budgets: readonly ShardBudget[]): Uint8Array {
  const out = new ByteWriter(1 + 8 * budgets.length);
  out.u8(MessageTag.writeBudgets);
  for (const { group, writesMax } of budgets) {
    out.u32(group);
    out.u32(writesMax);
  }
  return out.view();
}

export function decodeWriteBudgets(input: ByteReader): ShardBudget[] {
  const budgets: ShardBudget[] = [];
  while (input.remaining > 0) {
    const budget = { group: groupId(input.u32()), writesMax: input.u32() };
    if (budget.writesMax === 0) throw new RangeError("a write budget of 0");
    budgets.push(budget);
  }
  return budgets;
}
