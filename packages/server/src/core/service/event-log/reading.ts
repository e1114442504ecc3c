import { MIB, utf8 } from "../../base/index.ts";
import { EVENT_LEVELS, type EventKind } from "../../env/index.ts";
import {
  AsyncReply,
  array,
  bulkText,
  err,
  integer,
  type NodeHandlers,
  parseInt64,
  quoted,
  type Reply,
  SYNTAX_ERROR,
} from "../../execution/commands/index.ts";
import { type EventCursor, type FollowedEvent, parseEventCursor } from "./cursor.ts";
import { eventIdOf } from "./streams.ts";

export const EVENTS_READ_DEFAULT = 100;
/** The most events that one query returns. Every node may have to send that many. */
export const EVENTS_READ_MAX = 2_000;
/** A cursor takes about 1 KiB for each node that it has seen. */
const CURSOR_BYTES_MAX = 4 * MIB;

export const EVENT_KINDS: readonly EventKind[] = Object.keys(EVENT_LEVELS) as EventKind[];
export const isEventKind = (name: unknown): name is EventKind => EVENT_KINDS.includes(name as EventKind);

export interface EventQuery {
  readonly count: number;
  readonly kind?: EventKind | undefined;
  /** Selects the events that a reader has not had, instead of the latest. They may exceed `count` by one list. */
  readonly after?: EventCursor | undefined;
}

export interface ClusterEvents {
  /** The newest event comes first. */
  readonly events: readonly FollowedEvent[];
  /** The names of the nodes that have not replied. Their latest events may have no copy yet. */
  readonly missing: readonly string[];
  /** Set if the query has a cursor. */
  readonly cursor?: EventCursor;
}

/** Collects the events of all nodes, within a bounded time. */
export type EventReader = (query: EventQuery, done: (events: ClusterEvents) => void) => void;

const BAD_COUNT = err(`COUNT must be an integer from 1 to ${EVENTS_READ_MAX}`);
const BAD_KIND = err(`KIND must be one of ${EVENT_KINDS.join(", ")}`);
const BAD_CURSOR = err("AFTER needs the cursor of an earlier reply, or an empty string");
const NO_EVENT_LOG = err("this node has no event log");

function parseQuery(args: readonly Uint8Array[]): EventQuery | Reply {
  let count = EVENTS_READ_DEFAULT;
  let kind: string | undefined;
  let after: EventCursor | undefined;
  for (let at = 0; at < args.length; at += 2) {
    const [option, value] = [quoted(args[at] as Uint8Array).toLowerCase(), args[at + 1]];
    if (value === undefined) return SYNTAX_ERROR;
    if (option === "count") count = Number(parseInt64(value));
    else if (option === "kind") kind = quoted(value).toLowerCase();
    else if (option === "after") {
      after = value.length > CURSOR_BYTES_MAX ? undefined : parseEventCursor(utf8(value));
      if (after === undefined) return BAD_CURSOR;
    } else return SYNTAX_ERROR;
  }
  if (!(count >= 1 && count <= EVENTS_READ_MAX)) return BAD_COUNT;
  return kind === undefined || isEventKind(kind) ? { count, kind, after } : BAD_KIND;
}

const mapOfDefined = (fields: Readonly<Record<string, string | number | Reply | undefined>>): Reply => ({
  type: "map",
  entries: Object.entries(fields).flatMap(([name, value]) => {
    if (value === undefined) return [];
    const reply = typeof value === "string" ? bulkText(value) : typeof value === "number" ? integer(value) : value;
    return [[bulkText(name), reply] as const];
  }),
});

function replyOf({ events, missing, cursor }: ClusterEvents): Reply {
  const items = events.map((event) => {
    const { atMs, node, kind, text, group, outcome, error, user, address, count, firstAtMs, followsGap } = event;
    return mapOfDefined({
      time: atMs,
      node,
      kind,
      text,
      shard: group,
      outcome,
      error,
      user,
      address,
      count,
      since: firstAtMs,
      id: eventIdOf(event),
      gap: followsGap && 1,
    });
  });
  const names = array(missing.map((name) => bulkText(name)));
  return mapOfDefined({ events: array(items), missing: names, cursor: cursor && JSON.stringify(cursor) });
}

export const eventHandlers = (read: EventReader | undefined): NodeHandlers<unknown> => ({
  "sherd.events"(args) {
    const query = parseQuery(args);
    if ("type" in query) return query;
    if (read === undefined) return NO_EVENT_LOG;
    const asyncReply = new AsyncReply();
    read(query, (events) => asyncReply.complete(replyOf(events)));
    return asyncReply;
  },
});
