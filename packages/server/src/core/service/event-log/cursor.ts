/* A cursor has a position in each stream, so it depends on no clock, and every node can continue from it. */

import { eventsAfter, type NodeEvent, newestFirst, type StreamHeads, streamsOf, wholeStreams } from "./streams.ts";

/** The last event that the reader has got from a stream. */
type Position = readonly [sequence: number, firstAtMs: number, count: number];

export interface EventCursor {
  /** The reader has once had all events. Until then, it is no gap if the beginning of a stream is gone. */
  readonly hasCaughtUp: boolean;
  readonly streams: Readonly<Record<string, Position>>;
}

export interface FollowedEvent extends NodeEvent {
  /** Events of this stream that came before this one were dropped before the reader got them. */
  readonly followsGap?: true;
}

const isPosition = (value: unknown): boolean =>
  Array.isArray(value) && value.length === 3 && value.every((number) => Number.isSafeInteger(number));

/** The empty text is the cursor of a new reader. Returns undefined if the text is no cursor. */
export function parseEventCursor(text: string): EventCursor | undefined {
  if (text === "") return { hasCaughtUp: false, streams: {} };
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    return undefined;
  }
  const { hasCaughtUp, streams } = (json ?? {}) as Partial<EventCursor>;
  if (typeof hasCaughtUp !== "boolean" || typeof streams !== "object" || streams === null) return undefined;
  return Object.values(streams).every(isPosition) ? { hasCaughtUp, streams } : undefined;
}

export const headsOf = ({ streams }: EventCursor): StreamHeads =>
  Object.fromEntries(Object.entries(streams).map(([name, [sequence]]) => [name, sequence]));

/**
 * Returns the events that the reader has not had, newest first, and its next cursor. If an event has absorbed
 * repetitions since the reader got it, it comes again, with only those in its count.
 */
export function advanceCursor(
  cursor: EventCursor,
  collected: readonly NodeEvent[],
  count: number,
): { readonly events: FollowedEvent[]; readonly cursor: EventCursor } {
  const heads = headsOf(cursor);
  const unread = [...streamsOf(collected).values()].map((stream) =>
    eventsAfter(heads, (stream[0] as NodeEvent).origin, stream),
  );
  const streams = { ...cursor.streams };
  const events: FollowedEvent[] = [];
  for (const [name, stream] of streamsOf(wholeStreams(unread, count))) {
    for (const event of stream) {
      const [sequence = 0, firstAtMs, countBefore = 0] = streams[name] ?? [];
      const { previous = 0 } = event;
      if (previous > sequence && (sequence > 0 || cursor.hasCaughtUp)) events.push({ ...event, followsGap: true });
      else if (previous < sequence && firstAtMs === event.firstAtMs)
        // A crash can lose repetitions that the reader has had.
        events.push({ ...event, count: Math.max(1, event.count - countBefore) });
      else events.push(event);
      streams[name] = [event.sequence, event.firstAtMs, event.count];
    }
  }
  const hasCaughtUp = cursor.hasCaughtUp || events.length < count;
  return { events: events.sort(newestFirst), cursor: { hasCaughtUp, streams } };
}
