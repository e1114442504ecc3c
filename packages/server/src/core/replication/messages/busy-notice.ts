import {
  type ByteReader,
  ByteWriter,
  GROUPS_PER_NODE_MAX,
  type GroupId,
  groupId,
  type Term,
  term as toTerm,
} from "../../base/index.ts";
import { MessageTag } from "./tags.ts";

/** Tells the other nodes that a long command keeps the sender from answering (see `BusyNodes`). */
export interface BusyNotice {
  /** True if the sender handles no input until its next notice. False if it has been busy until now. */
  readonly isBlocked: boolean;
  /** The groups that the sender leads. */
  readonly leads: readonly { readonly group: GroupId; readonly term: Term }[];
}

export function encodeBusyNotice({ isBlocked, leads }: BusyNotice): Uint8Array {
  const out = new ByteWriter(6 + 12 * leads.length);
  out.u8(MessageTag.busy);
  out.u8(isBlocked ? 1 : 0);
  out.u32(leads.length);
  for (const { group, term } of leads) {
    out.u32(group);
    out.u64(term);
  }
  return out.view();
}

export function decodeBusyNotice(input: ByteReader): BusyNotice {
  const isBlocked = input.u8() !== 0;
  const length = input.u32();
  if (length > GROUPS_PER_NODE_MAX) throw new RangeError(`a busy notice with ${length} groups`);
  return {
    isBlocked,
    leads: Array.from({ length }, () => ({ group: groupId(input.u32()), term: toTerm(input.u64()) })),
  };
}
