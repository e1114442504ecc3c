import type { LoggedEvent } from "./event-log.ts";

const RANKS = { done: 0, unknown: 1, refused: 2, started: 3 } as const;

/**
 * A proxy may send a numbered write through several nodes. It runs once, but each node records its attempt. This keeps
 * the attempt that says most about the outcome, and among equal ones the first. The order of the events stays.
 */
export function withoutRepeatedAttempts<Event extends LoggedEvent>(events: readonly Event[]): Event[] {
  const rankOf = ({ outcome = "done" }: Event): number => RANKS[outcome];
  const seen = new Set<string>();
  const counts = new Map<Event, number>();
  for (const event of [...events].sort((left, right) => rankOf(left) - rankOf(right) || left.atMs - right.atMs)) {
    const { writeIds = [], user, text, count } = event;
    const sizeBefore = seen.size;
    for (const id of writeIds) seen.add(JSON.stringify([id, user, text]));
    counts.set(event, count - writeIds.length + seen.size - sizeBefore);
  }
  return events.map((event) => ({ ...event, count: counts.get(event) as number })).filter(({ count }) => count > 0);
}
