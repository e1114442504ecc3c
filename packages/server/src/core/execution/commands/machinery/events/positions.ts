/** The arithmetic of `EventPosition`, and the mark for dropped events. */

import type { EventPosition, KeyEvent } from "./types.ts";

/** Returns the position of the first event of the first command that has not been applied. */
export const nextEventPosition = (applied: { index: number; commandsApplied: number }): EventPosition => ({
  index: applied.index + 1,
  offset: applied.commandsApplied * 2 ** 32,
});

export const positionAfter = ({ index, offset }: EventPosition, events: number): EventPosition => ({
  index,
  offset: offset + events,
});

export const isBefore = (left: EventPosition, right: EventPosition): boolean =>
  left.index < right.index || (left.index === right.index && left.offset < right.offset);

/** Stands in for events that a limit has dropped. A node that receives it closes its subscribers of events. */
export const LOSS_MARK: KeyEvent = { name: "", database: 0, key: new Uint8Array(0) };

/** Appends the mark if events were dropped. It gets the last event's key, by which the coordinator chooses its shard. */
export function withLossMark(events: readonly KeyEvent[], dropped: number): readonly KeyEvent[] {
  const last = events.at(-1);
  return dropped === 0 || last === undefined ? events : [...events, { ...LOSS_MARK, key: last.key }];
}
