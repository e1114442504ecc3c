import type { NodeId } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import {
  type CurrentMap,
  countFailureDomains,
  countsMachines,
  handshakesNeeded,
} from "../replication/cluster/index.ts";

/**
 * How long the barrier waits for the remaining nodes once enough have connected. A reachable node connects in this
 * time.
 */
export const GRACE_PERIOD_MS = 5_000;

/**
 * Keeps the replicas of a new data directory from starting until other nodes have confirmed that the node is really
 * new.
 *
 * A wiped directory looks like a new one. If its node simply started, it could vote twice in one term, and it would be
 * counted as holding entries that it has lost. Several wiped nodes could even bootstrap a second cluster beside the
 * real one. A peer that knew the old directory prevents this by refusing the handshake (`transport/`). But some peers
 * may be down, and others may never have seen the old directory, so one successful handshake is not enough.
 *
 * The barrier opens when all other nodes have completed a handshake with this directory. It also opens GRACE_PERIOD_MS
 * after enough of them have (`handshakesNeeded`). The caller then records that the directory is bootstrapped, so that
 * later starts do not wait.
 */
export class BootstrapBarrier {
  readonly #self: NodeId;
  readonly #map: CurrentMap;
  readonly #env: Pick<Env, "monotonicMs" | "log">;
  readonly #onExcluded: (nodes: readonly NodeId[]) => void;
  readonly #handshaken: Set<NodeId> = new Set();
  #waiting: (() => void)[] = [];
  #enoughSinceMs: number | undefined;

  /** `onExcluded` is called with the nodes that did not connect, before the barrier opens without them. */
  constructor(
    self: NodeId,
    map: CurrentMap,
    env: Pick<Env, "monotonicMs" | "log">,
    onExcluded: (nodes: readonly NodeId[]) => void,
  ) {
    this.#env = env;
    this.#onExcluded = onExcluded;
    this.#self = self;
    this.#map = map;
  }

  /** Calls `start` when the barrier opens, which may be before this method returns. */
  wait(start: () => void): void {
    this.#waiting.push(start);
    this.check();
  }

  /** Records a completed handshake, after which both nodes have durably stored each other's directory id. */
  onHandshake(node: NodeId): void {
    this.#handshaken.add(node);
    this.check();
  }

  /** Calls `done` after the waiting replicas have started, or immediately if none is waiting. */
  whenOpen(done: () => void): void {
    if (this.#waiting.length === 0) done();
    else this.#waiting.push(done);
  }

  /** True if no replica is held back. */
  get isOpen(): boolean {
    return this.#waiting.length === 0;
  }

  /** The nodes that the barrier is waiting for. Nodes that an operator has declared lost are not included. */
  get missingNodes(): NodeId[] {
    if (this.#waiting.length === 0) return [];
    const { nodes, membership } = this.#map.current;
    const lost = new Set(membership?.leaving.filter(({ why }) => why === "replaced").map(({ node }) => node));
    return [...nodes.keys()].filter((node) => node !== this.#self && !this.#handshaken.has(node) && !lost.has(node));
  }

  /** Opens the barrier if its condition is met. Must be called on every tick, because the grace period can run out. */
  check(): void {
    if (this.#waiting.length === 0 || !this.#mayOpen()) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const start of waiting) start();
  }

  #hasEnoughHandshakes(): boolean {
    const map = this.#map.current;
    const nodes = [...map.nodes.keys()];
    const peers = nodes.filter((node) => this.#handshaken.has(node));
    if (peers.length < handshakesNeeded(nodes.length)) return false;
    if (!countsMachines(map)) return true;
    // The nodes of one machine are wiped together, so they cannot confirm each other, however many they are.
    return countFailureDomains(map, [this.#self, ...peers]) - 1 >= handshakesNeeded(countFailureDomains(map, nodes));
  }

  #mayOpen(): boolean {
    const { missingNodes } = this;
    if (missingNodes.length === 0) return true;
    const { nodes } = this.#map.current;
    if (!this.#hasEnoughHandshakes()) return false;
    const nowMs = this.#env.monotonicMs();
    this.#enoughSinceMs ??= nowMs;
    if (nowMs - this.#enoughSinceMs < GRACE_PERIOD_MS) return false;
    this.#env.log("warn", "bootstrapping the cluster without the nodes that have not connected", {
      nodes: missingNodes.map((node) => nodes.get(node)?.name ?? node),
    });
    this.#onExcluded(missingNodes);
    return true;
  }
}
