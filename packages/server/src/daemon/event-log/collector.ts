import type { NodeApi, PeerQueries } from "../../core/node/index.ts";
import {
  type ClusterEvents,
  EVENTS_READ_MAX,
  type EventLog,
  type EventQuery,
  type LoggedEvent,
  withoutRepeatedAttempts,
} from "../../core/service/event-log/index.ts";
import { askPeer } from "../ask-peer.ts";
import { parseEvents } from "./schema.ts";

const TOPIC = "events";

/** Merges the event logs of all nodes that answer. It needs no quorum. */
export class EventCollector {
  readonly #node: Pick<NodeApi, "id" | "map">;
  readonly #queries: Pick<PeerQueries, "ask">;
  readonly #log: EventLog;

  constructor(node: Pick<NodeApi, "id" | "map">, queries: Pick<PeerQueries, "ask">, log: EventLog) {
    this.#node = node;
    this.#queries = queries;
    this.#log = log;
  }

  /** Answers another node's query. Returns undefined if the query is not for events. */
  answer(query: unknown): LoggedEvent[] | undefined {
    const { topic, count, kind } = (query ?? {}) as Partial<EventQuery> & { readonly topic?: unknown };
    if (topic !== TOPIC || typeof count !== "number" || count < 1) return undefined;
    return this.#log.latest(Math.min(count, EVENTS_READ_MAX), kind);
  }

  async collect({ count, kind }: EventQuery): Promise<ClusterEvents> {
    const query = { topic: TOPIC, count, kind };
    const replies = await Promise.all(
      [...this.#node.map.nodes.values()].map(async ({ id, name }) => ({
        node: name,
        events: id === this.#node.id ? this.answer(query) : parseEvents(await askPeer(this.#queries, id, query)),
      })),
    );
    const all = replies.flatMap(({ node, events = [] }) => events.map((event) => ({ ...event, node })));
    return {
      events: withoutRepeatedAttempts(all)
        .sort((left, right) => right.atMs - left.atMs)
        .slice(0, count),
      missing: replies.filter(({ events }) => events === undefined).map(({ node }) => node),
    };
  }
}
