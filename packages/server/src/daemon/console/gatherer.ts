import type { NodeId } from "../../core/base/index.ts";
import type { NodeApi, PeerQueries, QueryFailure } from "../../core/node/index.ts";
import type { Reporter, Reports, Topic } from "../../core/service/console/index.ts";
import { STATUS_TIMEOUT_MS } from "../limits.ts";

/** Equal requests within this time share their replies, so more open pages cause the other nodes no more work. */
const SHARED_MS = 500;
/** The maximum number of different requests in flight or shared. A page has at most five. */
const REQUESTS_MAX = 64;

export type Silence = QueryFailure | "late";
export type Replies<T extends Topic> = ReadonlyMap<NodeId, Reports[T] | Silence>;

/** Collects the reports of all nodes. */
export class Gatherer {
  readonly #node: Pick<NodeApi, "id" | "map">;
  readonly #queries: Pick<PeerQueries, "ask">;
  readonly #reporter: Reporter;
  readonly #shared = new Map<string, Promise<Replies<Topic>>>();

  constructor(node: Pick<NodeApi, "id" | "map">, queries: Pick<PeerQueries, "ask">, reporter: Reporter) {
    this.#node = node;
    this.#queries = queries;
    this.#reporter = reporter;
  }

  /** Returns undefined if there are too many requests. */
  gather<T extends Topic>(topic: T, afterMs: number): Promise<Replies<T>> | undefined {
    const key = `${topic} ${afterMs}`;
    let replies = this.#shared.get(key);
    if (replies === undefined && this.#shared.size < REQUESTS_MAX) {
      const asked = [...this.#node.map.nodes.keys()].map(
        async (id) => [id, (await this.#ask(id, { topic, afterMs })) as Reports[Topic] | Silence] as const,
      );
      replies = Promise.all(asked)
        .then((entries) => new Map(entries))
        .finally(() => setTimeout(() => this.#shared.delete(key), SHARED_MS).unref());
      this.#shared.set(key, replies);
    }
    return replies as Promise<Replies<T>> | undefined;
  }

  #ask(node: NodeId, query: unknown): Promise<unknown> {
    if (node === this.#node.id) return Promise.resolve(this.#reporter.answer(query));
    return new Promise((resolve) => {
      const withdraw = this.#queries.ask(node, query, (result) => {
        clearTimeout(timer);
        resolve("reply" in result ? result.reply : result.failure);
      });
      if (typeof withdraw === "string") return resolve(withdraw);
      const timer = setTimeout(() => {
        withdraw();
        resolve("late");
      }, STATUS_TIMEOUT_MS).unref();
    });
  }
}
