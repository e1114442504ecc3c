/**
 * Merges a client's sessions when slots are handed over from one shard to another.
 *
 * A session expires in each shard independently. If one of the two shards lacks the session, it may have had it and
 * dropped its replies. The merged session therefore answers SESSIONUNKNOWN for that shard's slots, as that shard would
 * have done. Otherwise a late retry would run a second time.
 */

import { SLOT_COUNT, type SlotRange } from "../../../base/index.ts";
import { type ClientSession, keptReplies } from "../sessions/client-session-row.ts";

/** A lower base may have been chosen by several clients, so it does not identify a session. */
export const RANDOM_BASE_MIN: number = 2 ** 32;
/** The ids from here on are derived from bases. No shard gives them out. */
export const FIRST_BASE_ID: number = 2 ** 52;

/**
 * Derives an id from a random base. It names the session in any shard. An adopted session is stored under this id,
 * because its old id may be in use.
 */
export const sessionIdOfBase = (base: number): number => FIRST_BASE_ID + (base % FIRST_BASE_ID);

const ALL_SLOTS: readonly SlotRange[] = [{ from: 0, to: SLOT_COUNT - 1 }];

export interface Adoption {
  readonly range: SlotRange;
  /** A session that was opened after this log time cannot have expired anywhere. */
  readonly recentAfterMs: number;
}

/** Returns the destination's session after the handover. At least one of the two shards must have the session. */
export function mergeSessions(
  local: ClientSession | undefined,
  arriving: ClientSession | undefined,
  { range, recentAfterMs }: Adoption,
): ClientSession {
  const both = [arriving ?? [], local ?? []].flat();
  const { base, usedMs, openedMs } = both.at(-1) as ClientSession;
  const id = local?.id ?? sessionIdOfBase(base);
  const ackedBelow = Math.max(...both.map((session) => session.ackedBelow));
  const replies = both.flatMap((session) => [...(session.replies ?? [])]).filter(([number]) => number >= ackedBelow);
  const ids = [...both.flatMap(({ formerIds }) => formerIds), ...(arriving === undefined ? [] : [arriving.id])];
  const unknownIfAbsent = openedMs > 0 && openedMs > recentAfterMs ? [] : ALL_SLOTS;
  return {
    id,
    base,
    ackedBelow,
    usedMs,
    ...keptReplies(replies),
    openedMs,
    formerIds: [...new Set(ids)].filter((formerId) => formerId < FIRST_BASE_ID),
    unknownSlots: spliced(local?.unknownSlots ?? unknownIfAbsent, range, arriving?.unknownSlots ?? unknownIfAbsent),
  };
}

/** The slots of `inside` that lie in the range, and those of `outside` that do not. All lists are in ascending order. */
function spliced(outside: readonly SlotRange[], { from, to }: SlotRange, inside: readonly SlotRange[]): SlotRange[] {
  const pieces = [
    ...clipped(outside, 0, from - 1),
    ...clipped(inside, from, to),
    ...clipped(outside, to + 1, SLOT_COUNT),
  ];
  const joined: { from: number; to: number }[] = [];
  for (const piece of pieces) {
    const last = joined.at(-1);
    if (last?.to === piece.from - 1) last.to = piece.to;
    else joined.push({ ...piece });
  }
  return joined;
}

const clipped = (ranges: readonly SlotRange[], first: number, last: number): SlotRange[] =>
  ranges
    .map(({ from, to }) => ({ from: Math.max(from, first), to: Math.min(to, last) }))
    .filter(({ from, to }) => from <= to);
