import { coverageProbe, type GroupId, SESSION_IDLE_MS, type Slot } from "../../base/index.ts";
import { SEAL, SEAL_CODEC } from "../../execution/state-machine/index.ts";
import type { ClusterMap, CurrentMap } from "../../replication/cluster/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { MapChanges } from "./map-changes.ts";

const CHECK_INTERVAL_MS = 500;

interface EmptyShardRemoverDependencies {
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly mapChanges: Pick<MapChanges, "proposeEdit">;
}

/**
 * Removes a shard from the map once it has had no slots and no rows for `keepMs`. Until then the shard still answers
 * retried writes with their stored replies, and resharding may give it slots again. The shard's leader first seals the
 * shard, which makes it refuse new slots (see `Seal`), and then proposes the removal.
 */
export class EmptyShardRemover {
  readonly #deps: EmptyShardRemoverDependencies;
  readonly #keepMs: number;
  /** When each shard became empty. Followers track this too, so that a new leader does not start the wait again. */
  #emptySinceMs: Map<GroupId, number> = new Map();
  readonly #inFlight: Set<GroupId> = new Set();
  #nextCheckMs = 0;

  constructor(deps: EmptyShardRemoverDependencies, keepMs: number = SESSION_IDLE_MS) {
    this.#deps = deps;
    this.#keepMs = keepMs;
  }

  tick(nowMs: number): void {
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + CHECK_INTERVAL_MS;
    const map = this.#deps.map.current;
    const reshardTargets = new Set(map.reshard?.target.map(({ group }) => group));
    const before = this.#emptySinceMs;
    this.#emptySinceMs = new Map();
    for (const { group } of map.slotlessShards ?? []) {
      const replica = this.#deps.replicas.get(group);
      const source = replica?.stateMachine.slotSource;
      if (group === map.coordinator || replica === undefined || source === undefined) continue;
      if (reshardTargets.has(group)) {
        if (source.seal.state.isSealed) this.#setSeal(replica, map, false);
      } else if (source.isEmpty) {
        const sinceMs = before.get(group) ?? nowMs;
        this.#emptySinceMs.set(group, sinceMs);
        if (nowMs - sinceMs >= this.#keepMs) this.#setSeal(replica, map, true);
      }
    }
  }

  /** Seals the shard and removes it, or unseals it. After a failure, the next check tries again. */
  #setSeal({ group, requests }: Replica, { version }: ClusterMap, isSealed: boolean): void {
    if (this.#inFlight.has(group) || !requests.canSubmit) return;
    this.#inFlight.add(group);
    const end = (): void => void this.#inFlight.delete(group);
    const args = [SEAL_CODEC.encode({ mapVersion: version, isSealed })];
    const request = { spec: SEAL, args, slot: 0 as Slot, redirect: false, allowStale: false, returnToSender: end };
    requests.submitWrite(
      {
        ...request,
        complete: (reply) => {
          if (reply.type === "error" || !isSealed) return end();
          coverageProbe("move: empty shard sealed");
          this.#deps.mapChanges.proposeEdit({ expected: version, removeShard: group }, end);
        },
      },
      args,
    );
  }
}
