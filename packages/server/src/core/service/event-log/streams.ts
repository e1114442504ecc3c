/* A stream is one list of one node's events. Other nodes have copies of it, and a reader merges what they have. */

import { isSameEvent, type LoggedEvent, listNameOf } from "./event-log.ts";

/** This much of a node's id tells the nodes of one cluster apart. */
const ORIGIN_DIGITS = 12;

export interface NodeEvent extends LoggedEvent {
  /** The name and the id of the node that has recorded the event. A replacement has the same name, but another id. */
  readonly node: string;
  readonly origin: string;
}

/** The sequence number of the latest known event, by the name of its stream. */
export type StreamHeads = Readonly<Record<string, number>>;

export const streamNameOf = (origin: string, event: LoggedEvent): string =>
  `${origin.slice(0, ORIGIN_DIGITS)}.${listNameOf(event)}`;

export const eventIdOf = ({ origin, sequence }: NodeEvent): string => `${origin.slice(0, ORIGIN_DIGITS)}-${sequence}`;

/** A summary can begin in the same millisecond as the event before it, but has another predecessor. */
const areVersions = (one: LoggedEvent, other: LoggedEvent): boolean =>
  one.previous === other.previous && one.firstAtMs === other.firstAtMs && isSameEvent(one, other);

/** Sorts events into their streams, oldest first. Of several copies of one event, only the latest version stays. */
export function streamsOf(events: readonly NodeEvent[]): Map<string, NodeEvent[]> {
  const streams = new Map<string, NodeEvent[]>();
  for (const event of [...events].sort((left, right) => left.sequence - right.sequence)) {
    const name = streamNameOf(event.origin, event);
    const stream = streams.get(name) ?? [];
    streams.set(name, stream);
    // Only the last event of a list absorbs repetitions, so its versions are neighbors.
    const last = stream.at(-1);
    if (last !== undefined && areVersions(last, event)) stream.pop();
    stream.push(event);
  }
  return streams;
}

/** Returns the events of one stream that come after its head. */
export function eventsAfter<Event extends LoggedEvent>(
  heads: StreamHeads,
  origin: string,
  stream: readonly Event[],
): readonly Event[] {
  const last = stream.at(-1);
  if (last === undefined) return stream;
  const head = heads[streamNameOf(origin, last)] ?? 0;
  return last.sequence <= head ? [] : stream.filter(({ sequence }) => sequence > head);
}

/** Takes whole streams until it has `count` events or more. A part of a stream could look like a gap in a merge. */
export function wholeStreams(streams: Iterable<readonly NodeEvent[]>, count: number): NodeEvent[] {
  const taken: NodeEvent[] = [];
  for (const stream of streams) {
    if (taken.length >= count) break;
    taken.push(...stream);
  }
  return taken;
}

export const newestFirst = (left: LoggedEvent, right: LoggedEvent): number =>
  right.atMs - left.atMs || right.sequence - left.sequence;
