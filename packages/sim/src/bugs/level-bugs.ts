import { LEVEL_NEWEST, META_GROUP } from "sherd/core/base";
import { encodeLevel } from "sherd/core/execution/state-machine";
import type { Sabotage } from "../node/index.ts";

/** The format level marker of a data directory is not persisted, so an older release can open the directory. */
export const levelMarkerUnsaved: Sabotage = {
  saveLevels: () => () => undefined,
};

/** A restarted replica applies entries at the newest format level of its node instead of its shard's level. */
export const levelOfNode: Sabotage = {
  store(store) {
    for (const keyspace of store.keyspaces) {
      if (keyspace.group === META_GROUP) continue;
      const system = keyspace.system.bind(keyspace);
      keyspace.system = (name) => (name === "level" ? encodeLevel(LEVEL_NEWEST) : system(name));
    }
    return store;
  },
};

/** The coordinator does not wait for the shards to follow it to a new format level. */
export const coordinatorAhead: Sabotage = {
  node(node) {
    node.components.upgrade.isBehindCoordinator = () => false;
    return node;
  },
};
