import { type GroupId, type Level, META_GROUP, rulesAt } from "../../base/index.ts";
import {
  type ClusterMap,
  type CurrentMap,
  coordinatorOf,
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
  readonly hints: Pick<LeaderHints, "isUp">;
  readonly upgrade: Pick<Upgrade, "mayAddCoordinator">;
  readonly mapChanges: Pick<MapChanges, "proposeEdit">;
}

/**
 * Adds the coordinator's shard to the map once every group has raised its level. The shard cannot be in the cluster's
 * first map, because a founder that starts late must compute the same first map as the release that formed the cluster.
 */
export class CoordinatorSetup {
  readonly #deps: CoordinatorSetupDependencies;
  #proposing = false;

  constructor(deps: CoordinatorSetupDependencies) {
    this.#deps = deps;
  }

  /** Call this in every iteration, because a new cluster is not ready before it has a coordinator. */
  check(): void {
    const map = this.#deps.map.current;
    if (coordinatorOf(map) !== undefined) return;
    const meta = this.#deps.replicas.get(META_GROUP);
    if (this.#proposing || meta?.leads !== true) return;
    if (meta.requests.canSubmit && this.#deps.upgrade.mayAddCoordinator(meta.stateMachine.level))
      this.#propose(map, meta.stateMachine.level);
  }

  #propose(map: ClusterMap, level: Level): void {
    const { hints, mapChanges } = this.#deps;
    const nodes = placeCoordinator(map, (node) => hints.isUp(node));
    if (nodes === undefined) return;
    // A new cluster is ready with this edit, and must not serve before it has the safe settings.
    const settings = rulesAt(level).hasSafeSettings ? unsetSafeSettings(map) : {};
    this.#proposing = true;
    // If the edit fails, the map still has no coordinator, and the next check proposes it again.
    mapChanges.proposeEdit({ expected: map.version, newShard: { nodes, isCoordinator: true }, settings }, () => {
      this.#proposing = false;
    });
  }
}
