import { LEVEL_NEWEST, META_GROUP } from "sherd/core/base";
import { encodeLevel } from "sherd/core/execution/state-machine";
import type { Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

/** The format level marker of a data directory is not persisted, so an older release can open the directory. */
const levelMarkerUnsaved: Sabotage = {
  saveLevels: () => () => undefined,
};

/** A restarted replica applies entries at the newest format level of its node instead of its shard's level. */
const levelOfNode: Sabotage = {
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
const coordinatorAhead: Sabotage = {
  node(node) {
    node.components.upgrade.isBehindCoordinator = () => false;
    return node;
  },
};

export const levelBugs: readonly Bug[] = [
  {
    name: "level-marker-unsaved",
    what: "the format level marker, which locks older releases out of a data directory, is not durable",
    make: () => levelMarkerUnsaved,
    profile: "crashes",
    profileChanges: { upgrades: true },
    breaks: "no release receives a format level that it cannot read",
  },
  {
    name: "coordinator-ahead",
    what: "the coordinator sends rows of a new format level to a shard that has not reached it",
    make: () => coordinatorAhead,
    profile: "last-upgrade",
    workloads: ["transactions"],
    commandNames: ["set"],
    breaks: "the coordinator uses only shards of its own format level",
  },
  {
    name: "level-of-node",
    what: "a replica applies entries at its node's format level instead of its shard's",
    make: () => levelOfNode,
    profile: "crashes",
    profileChanges: { upgrades: true },
    breaks: "no release receives a format level that it cannot read",
  },
];
