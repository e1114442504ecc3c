import type { PeerQueries } from "../../core/node/index.ts";
import {
  advanceCursor,
  type ClusterEvents,
  EVENTS_READ_MAX,
  type EventLog,
  type EventQuery,
  eventsAfter,
  headsOf,
  type LoggedEvent,
  type NodeEvent,
  newestFirst,
  type StreamHeads,
  streamsOf,
  wholeStreams,
  withoutRepeatedAttempts,
} from "../../core/service/event-log/index.ts";
import { askPeer } from "../ask-peer.ts";
import type { Members } from "./copier.ts";
import type { EventCopies } from "./copies.ts";
import { parseEvents } from "./schema.ts";

const TOPIC = "events";

/** A node of 0.10.0 neither sends nor reads `withCopies` and `heads`. It replies with its own latest events. */
interface PeerQuery extends Omit<EventQuery, "after"> {
  readonly topic: unknown;
  readonly withCopies: boolean;
  readonly heads: StreamHeads | undefined;
}

/** Merges the events and the copies of all nodes that answer. It needs no quorum. */
export class EventCollector {
  readonly #members: Members;
  readonly #queries: Pick<PeerQueries, "ask">;
  readonly #log: EventLog;
  readonly #copies: EventCopies;

  constructor(members: Members, queries: Pick<PeerQueries, "ask">, log: EventLog, copies: EventCopies) {
    this.#members = members;
    this.#queries = queries;
    this.#log = log;
    this.#copies = copies;
  }

  /** Answers another node's query. Returns undefined if the query is not for events. */
  answer(query: unknown): LoggedEvent[] | undefined {
    const { topic, count: wanted, kind, withCopies, heads } = (query ?? {}) as Partial<PeerQuery>;
    if (topic !== TOPIC || typeof wanted !== "number" || wanted < 1) return undefined;
    const count = Math.min(wanted, EVENTS_READ_MAX);
    if (withCopies !== true) return this.#log.latest(count, kind);
    void this.#copies.load();
    const isWanted = (stream: readonly LoggedEvent[]): boolean => kind === undefined || stream[0]?.kind === kind;
    const copies = this.#copies.streams().filter(isWanted);
    if (!heads) return [...this.#log.latest(count, kind), ...copies.flat().sort(newestFirst).slice(0, count)];
    const { id: origin, name: node } = this.#members.self;
    const unread = [
      ...this.#log
        .lists()
        .filter(isWanted)
        .map((list) => eventsAfter(heads, origin, list).map((event) => ({ ...event, node, origin }))),
      ...copies.map((stream) => eventsAfter(heads, (stream[0] as NodeEvent).origin, stream)),
    ];
    return wholeStreams(unread, count);
  }

  async collect({ count, kind, after }: EventQuery): Promise<ClusterEvents> {
    const query: PeerQuery = { topic: TOPIC, count, kind, withCopies: true, heads: after && headsOf(after) };
    // A node of 0.10.0 ignores the heads, and a small count would hide its older events from the cursor.
    const peerQuery = after === undefined ? query : { ...query, count: EVENTS_READ_MAX };
    const replies = await Promise.all(
      [...this.#members.nodes().values()].map(async ({ id, name }) => ({
        node: name,
        origin: id,
        events:
          id === this.#members.self.id
            ? await this.#copies.load().then(() => this.answer(query))
            : parseEvents(await askPeer(this.#queries, id, peerQuery)),
      })),
    );
    const all = replies.flatMap(({ node, origin, events = [] }) => events.map((event) => ({ node, origin, ...event })));
    const missing = replies.filter(({ events }) => events === undefined).map(({ node }) => node);
    if (after !== undefined) return { ...advanceCursor(after, all, count), missing };
    const merged = withoutRepeatedAttempts([...streamsOf(all).values()].flat());
    return { events: merged.sort(newestFirst).slice(0, count), missing };
  }
}
