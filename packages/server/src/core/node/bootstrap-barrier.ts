import type { NodeId } from "../base/index.ts";
import { type CurrentMap, contactsNeeded } from "../cluster/index.ts";
import type { Env } from "../env/index.ts";

/** For the others, once enough have met: whoever can be reached has answered by then. */
export const GRACE_PERIOD_MS = 5_000;

/**
 * Replicas of a new data directory. They begin when all other nodes of the cluster have met this directory, or enough of them and the
 * others do not come; the caller then records that they have, and they need not wait again.
 *
 * Hazard: a directory that was emptied looks like a new one, and its node would vote, and count as holding entries, a second time;
 * several such nodes would found the cluster anew, beside the one that went on without them. Whoever knew the old directory refuses
 * the new one (`peer/`), but some may be away, and others may never have met it (`contactsNeeded`).
 */
export class BootstrapBarrier {
  readonly #self: NodeId;
  readonly #map: CurrentMap;
  readonly #env: Pick<Env, "monotonicMs" | "log">;
  readonly #onExcluded: (nodes: readonly NodeId[]) => void;
  readonly #handshaken: Set<NodeId> = new Set();
  #waiting: (() => void)[] = [];
  #enoughSinceMs: number | undefined;

  /** `onExcluded` is told of those that did not come, before anything begins without them. */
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

  /** `begin` is called at once when nobody has to be waited for. */
  wait(start: () => void): void {
    this.#waiting.push(start);
    this.check();
  }

  /** A handshake both ways: each knows the other's directory, durably. */
  onHandshake(node: NodeId): void {
    this.#handshaken.add(node);
    this.check();
  }

  /** `done` is called when nothing waits any more: at once, perhaps. */
  whenOpen(done: () => void): void {
    if (this.#waiting.length === 0) done();
    else this.#waiting.push(done);
  }

  /** Nodes that are waited for: all but those that an operator has called lost. */
  get missingNodes(): NodeId[] {
    if (this.#waiting.length === 0) return [];
    const { nodes, membership } = this.#map.current;
    const lost = new Set(membership?.leaving.filter(({ why }) => why === "replaced").map(({ node }) => node));
    return [...nodes.keys()].filter((node) => node !== this.#self && !this.#handshaken.has(node) && !lost.has(node));
  }

  /** Perhaps there is nobody left to wait for. Called with every tick, too. */
  check(): void {
    if (this.#waiting.length === 0 || !this.#mayOpen()) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const start of waiting) start();
  }

  #mayOpen(): boolean {
    const { missingNodes } = this;
    if (missingNodes.length === 0) return true;
    const { nodes } = this.#map.current;
    if ([...nodes.keys()].filter((node) => this.#handshaken.has(node)).length < contactsNeeded(nodes.size))
      return false;
    const nowMs = this.#env.monotonicMs();
    this.#enoughSinceMs ??= nowMs;
    if (nowMs - this.#enoughSinceMs < GRACE_PERIOD_MS) return false;
    this.#env.log("warn", "the cluster begins without nodes that did not come", {
      nodes: missingNodes.map((node) => nodes.get(node)?.name ?? node),
    });
    this.#onExcluded(missingNodes);
    return true;
  }
}
