import { coverageProbe, type GroupId, REQUEST_MS_MAX } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { needsCoordinator, noEffectError, type Reply, SLOT_NOT_SERVED } from "../execution/commands/index.ts";
import type { SlotReport } from "../execution/state-machine/index.ts";
import type { Replica, Request } from "../replication/replica/index.ts";
import type { Routing } from "../replication/routing/index.ts";
import type { LocalMap } from "./cluster-map/local-map.ts";

const OWNER_UNKNOWN = noEffectError(
  "CLUSTERDOWN",
  "Slots have moved, and this node has not learned their new shard in time",
);

interface MovedSlotRouterDependencies {
  readonly env: Pick<Env, "monotonicMs">;
  readonly map: LocalMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly routing: Pick<Routing, "route">;
}

/**
 * Routes requests correctly while slots move between shards. A shard hands slots over in its own log, and the cluster
 * map records the new owner only afterwards. This class covers the time in between.
 */
export class MovedSlotRouter {
  readonly #deps: MovedSlotRouterDependencies;
  /** The ownership reports that have been passed to the map. A replica creates a new report when its slots change. */
  readonly #seen: WeakSet<SlotReport> = new WeakSet();
  /** The requests that wait for the next tick. Each belongs to a command of a client, which limits their number. */
  #waiting: { readonly request: Request; readonly untilMs: number }[] = [];

  constructor(deps: MovedSlotRouterDependencies) {
    this.#deps = deps;
  }

  /**
   * Updates the routing with the slots that local replicas have acquired. Call this after entries have been applied.
   */
  learnAcquiredSlots(): void {
    const { map, replicas } = this.#deps;
    if (map.current.reshard === undefined) return;
    for (const { group, stateMachine } of replicas.values()) {
      const ownership = stateMachine.slotSource?.ownership;
      if (ownership?.hasTakenPartInMove !== true || this.#seen.has(ownership.report)) continue;
      this.#seen.add(ownership.report);
      for (const range of ownership.report.owned) map.learnOwner({ ...range, group });
    }
  }

  /**
   * Routes a request that the coordinator cannot run, such as a read that lists the keys of slots. If the slots have
   * moved, their old shard replies with NEEDS_COORDINATOR. The request is then routed again on every tick until `untilMs`.
   */
  routeToOwner(request: Request, untilMs: number = this.#deps.env.monotonicMs() + REQUEST_MS_MAX): void {
    const { env, map, routing } = this.#deps;
    const complete = (reply: Reply): void => {
      if (!needsCoordinator(reply)) return request.complete(reply);
      coverageProbe("move: read of keys waits for the map");
      if (env.monotonicMs() < untilMs) this.#waiting.push({ request, untilMs });
      else request.complete(OWNER_UNKNOWN);
    };
    const group = map.shardOf(request.slot);
    if (group === undefined) request.complete(SLOT_NOT_SERVED);
    else routing.route(group, { ...request, complete }, request.args);
  }

  /** Opens a client's session in the shard that owns the slot, after any handover that is in progress. */
  openSession(request: Request): void {
    const { spec, args, slot, redirect } = request;
    this.routeToOwner({ spec, args, slot, redirect, allowStale: false, complete: (reply) => request.complete(reply) });
  }

  tick(): void {
    if (this.#waiting.length === 0) return;
    for (const { request, untilMs } of this.#waiting.splice(0)) this.routeToOwner(request, untilMs);
  }
}
