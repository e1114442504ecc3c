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
import type { LoggedEvent } from "./event-log.ts";

export const EVENTS_READ_DEFAULT = 100;
/** The most events that one query returns. Every node may have to send that many. */
export const EVENTS_READ_MAX = 2_000;

export const EVENT_KINDS: readonly EventKind[] = Object.keys(EVENT_LEVELS) as EventKind[];
export const isEventKind = (name: unknown): name is EventKind => EVENT_KINDS.includes(name as EventKind);

export interface EventQuery {
  readonly count: number;
  readonly kind?: EventKind | undefined;
}

export interface ClusterEvents {
  /** The newest event comes first. */
  readonly events: readonly (LoggedEvent & { readonly node: string })[];
  /** The names of the nodes that have not sent their events. */
  readonly missing: readonly string[];
}

/** Collects the events of all nodes, within a bounded time. */
export type EventReader = (query: EventQuery, done: (events: ClusterEvents) => void) => void;

const BAD_COUNT = err(`COUNT must be an integer from 1 to ${EVENTS_READ_MAX}`);
const BAD_KIND = err(`KIND must be one of ${EVENT_KINDS.join(", ")}`);
const NO_EVENT_LOG = err("this node has no event log");

function parseQuery(args: readonly Uint8Array[]): EventQuery | Reply {
  let count = EVENTS_READ_DEFAULT;
  let kind: string | undefined;
  for (let at = 0; at < args.length; at += 2) {
    const [option, value] = [quoted(args[at] as Uint8Array).toLowerCase(), args[at + 1]];
    if (value === undefined) return SYNTAX_ERROR;
    if (option === "count") count = Number(parseInt64(value));
    else if (option === "kind") kind = quoted(value).toLowerCase();
    else return SYNTAX_ERROR;
  }
  if (!(count >= 1 && count <= EVENTS_READ_MAX)) return BAD_COUNT;
  return kind === undefined || isEventKind(kind) ? { count, kind } : BAD_KIND;
}

const mapOfDefined = (fields: Readonly<Record<string, string | number | Reply | undefined>>): Reply => ({
  type: "map",
  entries: Object.entries(fields).flatMap(([name, value]) => {
    if (value === undefined) return [];
    const reply = typeof value === "string" ? bulkText(value) : typeof value === "number" ? integer(value) : value;
    return [[bulkText(name), reply] as const];
  }),
});

function replyOf({ events, missing }: ClusterEvents): Reply {
  const items = events.map(({ atMs, node, kind, text, group, outcome, error, user, address, count, firstAtMs }) =>
    mapOfDefined({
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
    }),
  );
  return mapOfDefined({ events: array(items), missing: array(missing.map((name) => bulkText(name))) });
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
