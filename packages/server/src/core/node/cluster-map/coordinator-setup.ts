import { firstLevelOf, type GroupId, type Level, META_GROUP, rulesAt } from "../../base/index.ts";
import {
  type ClusterMap,
  type CurrentMap,
  coordinatorOf,
  NEW_CLUSTER_SETTINGS,
  placeCoordinator,
  unsetSafeSettings,
} from "../../replication/cluster/index.ts";
import type { LeaderHints } from "../../replication/leadership/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { Upgrade } from "../../replication/upgrade/index.ts";
import type { MapChanges } from "./map-changes.ts";

export interface CoordinatorSetupDependencies {
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "isUp" | "send">;
  readonly upgrade: Pick<Upgrade, "areAllCreatedAt" | "mayAddCoordinator">;
  readonly mapChanges: Pick<MapChanges, "proposeEdit">;
}

/**
 * Adds the coordinator's shard to the map once every group is at format level 3. The shard cannot be in the cluster's
 * first map, because nodes of older releases may take part in a bootstrap, and all must compute the same first map.
 */
export class CoordinatorSetup {
  readonly #deps: CoordinatorSetupDependencies;
  /** The number of groups at level 3 that this node led when it last checked. */
  #ledCount = 0;
  #proposing = false;

  constructor(deps: CoordinatorSetupDependencies) {
    this.#deps = deps;
  }

  /** Call this in every iteration, because a new cluster is not ready before it has a coordinator. */
  check(): void {
    const map = this.#deps.map.current;
    if (coordinatorOf(map) !== undefined) return;
    this.#reportLevels();
    const meta = this.#deps.replicas.get(META_GROUP);
    if (this.#proposing || meta?.leads !== true || !rulesAt(meta.stateMachine.level).hasCoordinator) return;
    if (meta.requests.canSubmit && this.#deps.upgrade.mayAddCoordinator(meta.stateMachine.level))
      this.#propose(map, meta.stateMachine.level);
  }

  /** Tells the meta group's leader of a raised level now, instead of with the next periodic hints. */
  #reportLevels(): void {
    let led = 0;
    for (const { leads, stateMachine } of this.#deps.replicas.values())
      if (leads && rulesAt(stateMachine.level).hasCoordinator) led += 1;
    if (led > this.#ledCount) this.#deps.hints.send();
    this.#ledCount = led;
  }

  #propose(map: ClusterMap, level: Level): void {
    const { hints, upgrade, mapChanges } = this.#deps;
    const nodes = placeCoordinator(map, (node) => hints.isUp(node));
    if (nodes === undefined) return;
    // In a new cluster, all data directories were created at level 3 or later. That is also true of an old cluster
    // whose nodes have all been replaced, but its membership has changed.
    const isNewCluster = map.membership === undefined && upgrade.areAllCreatedAt(firstLevelOf("hasNewClusterSettings"));
    // A new cluster is ready with this edit, and must not serve before it has the safe settings.
    const settings = {
      ...(isNewCluster && NEW_CLUSTER_SETTINGS),
      ...(rulesAt(level).hasSafeSettings && unsetSafeSettings(map)),
    };
    this.#proposing = true;
    // If the edit fails, the map still has no coordinator, and the next check proposes it again.
    mapChanges.proposeEdit({ expected: map.version, newShard: { nodes, isCoordinator: true }, settings }, () => {
      this.#proposing = false;
    });
  }
}
