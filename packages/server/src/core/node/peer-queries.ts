import { MIB, type NodeId } from "../base/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import { encodeQuery, MessageTag, type QueryMessage } from "../replication/messages/index.ts";
import type { UniqueNumbers } from "./unique-numbers.ts";

/** A reply must fit into one frame. The status of a node with 16,384 replicas takes 3 MiB. */
export const QUERY_REPLY_BYTES_MAX: number = 16 * MIB;
/** Queries and replies are dropped while more than this is queued for the peer, so that they do not delay Raft. */
const QUERY_QUEUE_BYTES_MAX = 8 * MIB;

/**
 * - `down`: there is no link to the node.
 * - `unanswered`: the node does not know this query, is still starting, or has too large a reply.
 */
export type QueryFailure = "down" | "unanswered";
export type QueryResult = { readonly reply: unknown } | { readonly failure: QueryFailure };

export interface PeerQueriesDependencies {
  readonly env: Pick<Env, "requestIteration">;
  readonly links: Pick<PeerLinks, "send" | "isUp">;
  readonly numbers: Pick<UniqueNumbers, "next">;
}

/**
 * Asks other nodes for monitoring data. The queries use the existing links between nodes, so they need neither a quorum
 * nor another open port. Queries and replies are JSON values that this class does not interpret. Either may be lost.
 */
export class PeerQueries {
  readonly #deps: PeerQueriesDependencies;
  readonly #pending = new Map<number, { readonly node: NodeId; readonly done: (result: QueryResult) => void }>();
  #answer: (query: unknown) => unknown = () => undefined;

  constructor(deps: PeerQueriesDependencies) {
    this.#deps = deps;
  }

  /**
   * Sets the function that answers the queries of other nodes. It returns undefined for a query that it does not know.
   */
  answerWith(answer: (query: unknown) => unknown): void {
    this.#answer = answer;
  }

  /**
   * Sends a query, and returns a function that cancels it. The caller must cancel the query if `done` has not been
   * called in time. If the query cannot be sent, the reason is returned instead.
   */
  ask(node: NodeId, query: unknown, done: (result: QueryResult) => void): QueryFailure | (() => void) {
    const { env, links, numbers } = this.#deps;
    if (!links.isUp(node)) return "down";
    const id = numbers.next();
    this.#pending.set(id, { node, done });
    links.send(node, encodeQuery(MessageTag.query, { id, body: query }), QUERY_QUEUE_BYTES_MAX);
    env.requestIteration();
    return () => void this.#pending.delete(id);
  }

  onQuery(from: NodeId, { id, body }: QueryMessage): void {
    const reply = encodeQuery(MessageTag.queryReply, { id, body: this.#answer(body) });
    const sent = reply.length <= QUERY_REPLY_BYTES_MAX ? reply : encodeQuery(MessageTag.queryReply, { id, body: null });
    this.#deps.links.send(from, sent, QUERY_QUEUE_BYTES_MAX);
  }

  onReply(from: NodeId, { id, body }: QueryMessage): void {
    const pending = this.#pending.get(id);
    if (pending?.node !== from) return;
    this.#pending.delete(id);
    pending.done(body === null ? { failure: "unanswered" } : { reply: body });
  }

  linkDown(node: NodeId): void {
    for (const [id, pending] of this.#pending) {
      if (pending.node !== node) continue;
      this.#pending.delete(id);
      pending.done({ failure: "down" });
    }
  }
}
