import { CommandAborted } from "../../../storage/btree/index.ts";

interface Searchable<Cursor> {
  readonly tree: Cursor;
  prefetch(member: Uint8Array, tree: Cursor, at: number): void;
}

/**
 * Runs `step` for each member. If one member needs a page that is not in memory, the remaining members are still looked
 * up, so that all their pages are fetched together. Restarting the command once per page would take quadratic time.
 */
export function eachMember<Cursor>(
  value: Searchable<Cursor>,
  members: readonly Uint8Array[],
  step: (member: Uint8Array, at: number) => void,
): void {
  let at = 0;
  try {
    for (; at < members.length; at += 1) step(members[at] as Uint8Array, at);
  } catch (error) {
    if (error instanceof CommandAborted)
      for (at += 1; at < members.length; at += 1) prefetch(value, members[at] as Uint8Array, at);
    throw error;
  }
}

function prefetch<Cursor>(value: Searchable<Cursor>, member: Uint8Array, at: number): void {
  try {
    value.prefetch(member, value.tree, at);
  } catch (error) {
    if (!(error instanceof CommandAborted)) throw error;
  }
}
