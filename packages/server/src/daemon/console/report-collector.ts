import type { NodeId } from "../../core/base/index.ts";
import type { NodeApi, PeerQueries } from "../../core/node/index.ts";
import type { Reporter, Reports, Topic } from "../../core/service/console/index.ts";
import { askPeer, type NoReplyReason } from "../ask-peer.ts";

/** Replies are cached for this long, so that more open browser tabs cause the other nodes no more work. */
const REPLY_CACHE_MS = 500;
/** An open page asks for the samples of about the last 40 s. A request for older ones gets all samples. */
const RECENT_MS = 60_000;
/** The topics whose reports are samples over time. */
const SERIES: readonly Topic[] = ["history", "load"];

export type { NoReplyReason };
export type Replies<T extends Topic> = ReadonlyMap<NodeId, Reports[T] | NoReplyReason>;

/**
 * Collects the reports of all nodes. Concurrent requests for a topic share one query. A time series has two queries,
 * one for recent samples and one for all. So at most eight queries are in flight whatever the clients ask for, and no
 * request can starve another.
 */
export class ReportCollector {
  readonly #node: Pick<NodeApi, "id" | "map">;
  readonly #queries: Pick<PeerQueries, "ask">;
  readonly #reporter: Reporter;
  readonly #shared = new Map<string, Promise<Replies<Topic>>>();

  constructor(node: Pick<NodeApi, "id" | "map">, queries: Pick<PeerQueries, "ask">, reporter: Reporter) {
    this.#node = node;
    this.#queries = queries;
    this.#reporter = reporter;
  }

  /** A series has at least the samples after `wantedAfterMs`, and may have older ones. */
  collect<T extends Topic>(topic: T, wantedAfterMs: number): Promise<Replies<T>> {
    const recentMs = Date.now() - RECENT_MS;
    const isRecent = SERIES.includes(topic) && wantedAfterMs >= recentMs;
    const [key, afterMs] = isRecent ? [`recent ${topic}`, recentMs] : [topic, 0];
    let replies = this.#shared.get(key);
    if (replies === undefined) {
      const asked = [...this.#node.map.nodes.keys()].map(
        async (id) => [id, (await this.#ask(id, { topic, afterMs })) as Reports[Topic] | NoReplyReason] as const,
      );
      replies = Promise.all(asked)
        .then((entries) => new Map(entries))
        .finally(() => setTimeout(() => this.#shared.delete(key), REPLY_CACHE_MS).unref());
      this.#shared.set(key, replies);
    }
    return replies as Promise<Replies<T>>;
  }

  #ask(node: NodeId, query: unknown): Promise<unknown> {
    if (node === this.#node.id) return Promise.resolve(this.#reporter.answer(query));
    return askPeer(this.#queries, node, query);
  }
}
