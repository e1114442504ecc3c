import { coverageProbe, type GroupId, REQUEST_MS_MAX } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { errorReply, needsCoordinator, type Reply, SLOT_NOT_SERVED } from "../execution/commands/index.ts";
import type { SlotReport } from "../execution/state-machine/index.ts";
import type { Replica, Request } from "../replication/replica/index.ts";
import type { Routing } from "../replication/routing/index.ts";
import type { LocalMap } from "./cluster-map/local-map.ts";

const OWNER_UNKNOWN = errorReply(
  "CLUSTERDOWN",
  "Slots have moved, and this node has not learned their new shard in time",
);

interface MovedSlotRouterDependencies {
  readonly env: Pick<Env, "monotonicMs">;
  readonly map: LocalMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly routing: Pick<Routing, "route">;
}

/** Keeps a node's routing right between a handover of slots and the arrival of the map that records it. */
export class MovedSlotRouter {
  readonly #deps: MovedSlotRouterDependencies;
  readonly #seen: WeakSet<SlotReport> = new WeakSet();
  /** Each of these reads belongs to a command that waits for it, so their number is limited by that of the clients. */
  #escalated: { readonly request: Request; readonly untilMs: number }[] = [];

  constructor(deps: MovedSlotRouterDependencies) {
    this.#deps = deps;
  }

  /** Learns of the slots that this node's replicas have acquired. Call this after entries have been applied. */
  learnAcquiredSlots(): void {
    const { map, replicas } = this.#deps;
    if (map.current.reshard === undefined) return;
    for (const { group, stateMachine } of replicas.values()) {
      const ownership = stateMachine.slotSource?.ownership;
      if (ownership?.hasMoved !== true || this.#seen.has(ownership.report)) continue;
      this.#seen.add(ownership.report);
      for (const range of ownership.report.owned) map.learnOwner({ ...range, group });
    }
  }

  /** Sends a read that lists or counts the keys of slots. The coordinator cannot run it, so after an escalation it waits for a tick. */
  readKeys(request: Request, untilMs: number = this.#deps.env.monotonicMs() + REQUEST_MS_MAX): void {
    const { env, map, routing } = this.#deps;
    const complete = (reply: Reply): void => {
      if (!needsCoordinator(reply)) return request.complete(reply);
      coverageProbe("move: read of keys waits for the map");
      if (env.monotonicMs() < untilMs) this.#escalated.push({ request, untilMs });
      else request.complete(OWNER_UNKNOWN);
    };
    const group = map.shardOf(request.slot);
    if (group === undefined) request.complete(SLOT_NOT_SERVED);
    else routing.route(group, { ...request, complete }, request.args);
  }

  tick(): void {
    if (this.#escalated.length === 0) return;
    for (const { request, untilMs } of this.#escalated.splice(0)) this.readKeys(request, untilMs);
  }
}
