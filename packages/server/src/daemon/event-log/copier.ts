import { randomUUID } from "node:crypto";
import type { NodeId } from "../../core/base/index.ts";
import type { PeerQueries } from "../../core/node/index.ts";
import type { NodeInfo } from "../../core/replication/cluster/index.ts";
import {
  type EventLog,
  eventsAfter,
  type NodeEvent,
  streamNameOf,
  wholeStreams,
} from "../../core/service/event-log/index.ts";
import { askPeer } from "../ask-peer.ts";
import type { EventCopies } from "./copies.ts";
import { type CopyReply, parseCopies, parseCopyReply } from "./schema.ts";

const TOPIC = "event-copies";
/** A node's events are copied to this many other nodes. */
export const HOLDERS_MAX = 4;
/** A message ends with the stream that reaches this many events. */
const EVENTS_PER_MESSAGE = 500;
/** An idle node asks this often whether a holder has restarted, and may thus have lost its latest copies. */
export const CHECK_MS = 30_000;
/** A holder that does not know the message, as in an upgrade, is asked this often. */
const RETRY_MS = 5_000;

export interface Members {
  readonly self: Pick<NodeInfo, "id" | "name">;
  /** The map changes only by being replaced. */
  nodes(): ReadonlyMap<NodeId, NodeInfo>;
}

interface Holder {
  /** Identifies the process that has the events up to `heads`. */
  run: string | undefined;
  heads: Record<string, number>;
  isBusy: boolean;
  checkAtMs: number;
  retryAtMs: number;
}

/** Prefers other zones, and then other machines. Each node begins after its own id, which spreads the copies. */
export function holdersOf(id: NodeId, nodes: ReadonlyMap<NodeId, NodeInfo>): NodeId[] {
  const self = nodes.get(id);
  const placeOf = (node: NodeInfo | undefined): string | undefined => node?.machine ?? node?.addresses.host;
  const rankOf = (node: NodeInfo): number =>
    (placeOf(node) === placeOf(self) ? 4 : 0) +
    (node.zone !== undefined && node.zone === self?.zone ? 2 : 0) +
    (node.id < id ? 1 : 0);
  return [...nodes.values()]
    .filter((node) => node.id !== id)
    .sort((left, right) => rankOf(left) - rankOf(right) || (left.id < right.id ? -1 : 1))
    .slice(0, HOLDERS_MAX)
    .map((node) => node.id);
}

/**
 * Sends this node's events to a few other nodes, its holders, and takes theirs. It also passes on its copies of
 * removed nodes' events, so that those outlive their first holders. It needs no quorum.
 */
export class EventCopier {
  readonly #members: Members;
  readonly #queries: Pick<PeerQueries, "ask">;
  readonly #log: EventLog;
  readonly #copies: EventCopies;
  readonly #run = randomUUID();
  #nodes: ReadonlyMap<NodeId, NodeInfo> | undefined;
  #holders = new Map<NodeId, Holder>();

  constructor(members: Members, queries: Pick<PeerQueries, "ask">, log: EventLog, copies: EventCopies) {
    this.#members = members;
    this.#queries = queries;
    this.#log = log;
    this.#copies = copies;
  }

  /** Takes another node's events. Returns undefined if the query is something else. */
  answer(query: unknown): CopyReply | undefined {
    const { topic, run, events } = (query ?? {}) as Readonly<Record<string, unknown>>;
    if (topic !== TOPIC) return undefined;
    void this.#copies.load();
    if (!this.#copies.isLoaded) return {};
    // The sender's idea of what is here may be from before a crash, so its events could leave a hole.
    if (run !== this.#run) return { run: this.#run, heads: this.#copies.heads() };
    const parsed = parseCopies(events);
    if (parsed === undefined) return undefined;
    this.#copies.add(parsed);
    return { run };
  }

  /** Sends each holder what it lacks. `nowMs` is monotonic. */
  async send(nowMs: number): Promise<void> {
    const nodes = this.#members.nodes();
    if (nodes !== this.#nodes) {
      const fresh = (): Holder => ({ run: undefined, heads: {}, isBusy: false, checkAtMs: 0, retryAtMs: 0 });
      const ids = holdersOf(this.#members.self.id, nodes);
      this.#holders = new Map(ids.map((id) => [id, this.#holders.get(id) ?? fresh()]));
      this.#nodes = nodes;
    }
    await Promise.all(
      [...this.#holders].map(async ([id, holder]) => {
        if (holder.isBusy || nowMs < holder.retryAtMs) return;
        holder.isBusy = true;
        while (await this.#sendOnce(id, holder, nowMs));
        holder.isBusy = false;
      }),
    );
  }

  /** Returns true if there may be more to send. */
  async #sendOnce(id: NodeId, holder: Holder, nowMs: number): Promise<boolean> {
    const { run } = holder;
    const events = run === undefined ? [] : wholeStreams(this.#lackedBy(holder), EVENTS_PER_MESSAGE);
    if (events.length === 0 && nowMs < holder.checkAtMs) return false;
    const result = await askPeer<unknown>(this.#queries, id, { topic: TOPIC, run, events });
    const reply = parseCopyReply(result);
    if (reply?.run === undefined) {
      holder.checkAtMs = 0;
      if (result === "unanswered") holder.retryAtMs = nowMs + RETRY_MS;
      return false;
    }
    holder.checkAtMs = nowMs + CHECK_MS;
    holder.run = reply.run;
    if (reply.run !== run) holder.heads = { ...reply.heads };
    else for (const event of events) holder.heads[streamNameOf(event.origin, event)] = event.sequence;
    return true;
  }

  *#lackedBy({ heads }: Holder): Generator<readonly NodeEvent[]> {
    const { id: origin, name: node } = this.#members.self;
    for (const list of this.#log.lists())
      yield eventsAfter(heads, origin, list).map((event) => ({ ...event, node, origin }));
    for (const stream of this.#copies.ofRemovedNodes())
      yield eventsAfter(heads, (stream[0] as NodeEvent).origin, stream);
  }
}
