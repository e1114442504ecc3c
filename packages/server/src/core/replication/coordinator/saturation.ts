import { type NodeId } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import type { CurrentMap } from "../cluster/index.ts";
import { MessageTag } from "../messages/index.ts";

/** The load is judged over at least this time and this many batches, so that one burst does not count. */
const WINDOW_MS = 250;
const WINDOW_BATCHES = 3;
/** With this many requests per batch, their work outweighs the round trips, so larger batches gain little. */
const QUEUED_REQUESTS_MIN = 256;
/**
 * Slow disks or links make the queue long too, but leave the coordinator idle. The share is low because running the
 * requests is only a small part of the coordinator's work for them.
 */
const RUNNING_SHARE_MIN = 0.05;
/** If fewer nodes send all the requests, each of them is about as busy as the coordinator. */
const SENDERS_MIN = 4;
/** A report holds for this long. It ends the saturation, so without this delay the requests would return at once. */
export const SATURATED_MS = 10_000;

interface SaturationDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs">;
  readonly links: Pick<PeerLinks, "isUp" | "send">;
  readonly map: Pick<CurrentMap, "current">;
}

/**
 * Tells every node whether the coordinator is the cluster's bottleneck. The signal is the length of its queue, because
 * a thread that shares its core or has a CPU quota is saturated far below 100% of a core.
 */
export class CoordinatorSaturation {
  isSaturated = false;
  readonly #deps: SaturationDependencies;
  #untilMs = 0;
  #windowStartMs = 0;
  #batches = 0;
  #longQueues = 0;
  #runningMs = 0;
  readonly #senders: Set<NodeId> = new Set();

  constructor(deps: SaturationDependencies) {
    this.#deps = deps;
  }

  /** `sender` is undefined for a request of this node. */
  onRequest(sender: NodeId | undefined): void {
    if (this.#senders.size < SENDERS_MIN) this.#senders.add(sender ?? this.#deps.self);
  }

  /** Records a batch that began with `queued` requests in the queue, and that spent `runningMs` running requests. */
  onBatch(queued: number, runningMs: number): void {
    this.#batches += 1;
    if (queued >= QUEUED_REQUESTS_MIN) this.#longQueues += 1;
    this.#runningMs += runningMs;
    const nowMs = this.#deps.env.monotonicMs();
    const elapsedMs = nowMs - this.#windowStartMs;
    if (elapsedMs < WINDOW_MS || this.#batches < WINDOW_BATCHES) return;
    const isBusy = 2 * this.#longQueues >= this.#batches && this.#runningMs >= RUNNING_SHARE_MIN * elapsedMs;
    if (isBusy && this.#senders.size >= SENDERS_MIN) this.#report();
    this.#windowStartMs = nowMs;
    this.#batches = 0;
    this.#longQueues = 0;
    this.#runningMs = 0;
    this.#senders.clear();
  }

  onReport(): void {
    this.isSaturated = true;
    this.#untilMs = this.#deps.env.monotonicMs() + SATURATED_MS;
  }

  tick(): void {
    this.isSaturated &&= this.#deps.env.monotonicMs() < this.#untilMs;
  }

  #report(): void {
    const { self, links, map } = this.#deps;
    this.onReport();
    for (const node of map.current.nodes.keys())
      if (node !== self && links.isUp(node)) links.send(node, Uint8Array.of(MessageTag.coordinatorSaturated));
  }
}
