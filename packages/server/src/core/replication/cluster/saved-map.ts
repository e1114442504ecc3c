import { failsJsonChecksum, SherdError, withJsonChecksum } from "../../base/index.ts";
import type { Disk } from "../../env/index.ts";
import { decodeMap, encodeMapWithSecret } from "./map.ts";
import type { ClusterMap } from "./types.ts";

export const SAVED_MAP_FILE = "map";

/**
 * Stores the latest known cluster map in the data directory. Without it, a node that has no replica of the meta group
 * would restart from the bootstrap plan and not know of replicas added later. Until the membership changes or a shard
 * is added, the plan is sufficient and nothing is stored.
 */
export class SavedMap {
  readonly #disk: Pick<Disk, "readFile" | "writeFile">;
  #saved: ClusterMap | undefined;

  /**
   * Throws SHERD_DATA_FORMAT if the file is unreadable. Ignoring the file would recreate replicas that were removed
   * long ago.
   */
  constructor(disk: Pick<Disk, "readFile" | "writeFile">) {
    this.#disk = disk;
    const bytes = disk.readFile(SAVED_MAP_FILE);
    const where = `the file ${SAVED_MAP_FILE} of the data directory`;
    if (bytes !== undefined && failsJsonChecksum(bytes))
      throw new SherdError("SHERD_DATA_FORMAT", `The cluster map in ${where} does not match its checksum.`);
    this.#saved = bytes === undefined ? undefined : decodeMap(bytes, where);
  }

  /** Returns the map to start from: the saved map if there is one, otherwise the plan. */
  startFrom(plan: ClusterMap): ClusterMap {
    return this.#saved ?? plan;
  }

  /** Saves the map durably. Call before creating or deleting any replica because of this map. */
  onMap(map: ClusterMap): void {
    if (map.membership === undefined && map.slotlessShards === undefined) return;
    if (map.version <= (this.#saved?.version ?? 0)) return;
    this.#disk.writeFile(SAVED_MAP_FILE, withJsonChecksum(encodeMapWithSecret(map)));
    this.#saved = map;
  }
}
