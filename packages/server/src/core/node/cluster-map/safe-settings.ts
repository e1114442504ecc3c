import { type GroupId, META_GROUP, rulesAt } from "../../base/index.ts";
import { type CurrentMap, coordinatorOf, unsetSafeSettings } from "../../replication/cluster/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { MapChanges } from "./map-changes.ts";

export interface SafeSettingsDependencies {
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly mapChanges: Pick<MapChanges, "proposeEdit">;
}

/**
 * Turns on the safe settings of an upgraded cluster, on the meta group's leader. The edit is a compare-and-set, so it
 * never replaces a value that an operator has chosen. A new cluster gets these settings together with its coordinator.
 */
export class SafeSettings {
  readonly #deps: SafeSettingsDependencies;
  #proposing = false;

  constructor(deps: SafeSettingsDependencies) {
    this.#deps = deps;
  }

  tick(): void {
    const { map, replicas, mapChanges } = this.#deps;
    const meta = replicas.get(META_GROUP);
    if (this.#proposing || meta?.leads !== true || !rulesAt(meta.stateMachine.level).hasSafeSettings) return;
    const settings = unsetSafeSettings(map.current);
    if (coordinatorOf(map.current) === undefined || Object.keys(settings).length === 0) return;
    this.#proposing = true;
    // If the edit fails, the settings are still unset, and the next tick proposes it again.
    mapChanges.proposeEdit({ expected: map.current.version, settings }, () => {
      this.#proposing = false;
    });
  }
}
