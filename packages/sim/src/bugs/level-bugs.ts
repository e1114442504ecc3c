import { LEVEL_NEWEST, META_GROUP } from "sherd/core/base";
import { encodeLevel } from "sherd/core/execution/state-machine";
import { ReplicaRequests } from "sherd/core/replication/replica";
import { Upgrade } from "sherd/core/replication/upgrade";
import type { Sabotage } from "../node/index.ts";
import { OLD_CLUSTERS } from "../old-clusters/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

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

/** A replica takes requests although its group has not raised its level. */
const servesAnyLevel: Sabotage = {
  patch() {
    const { prototype } = ReplicaRequests;
    const original = Object.getOwnPropertyDescriptor(prototype, "hasServedLevel") as PropertyDescriptor;
    Object.defineProperty(prototype, "hasServedLevel", { get: () => true });
    return () => void Object.defineProperty(prototype, "hasServedLevel", original);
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
  {
    name: "old-directory-marked-early",
    what: "a node marks its old data directory without waiting for all members",
    make: () => patched(Upgrade, () => ({ runsThisRelease: () => true })),
    profile: OLD_CLUSTERS,
    engine: "leveldb",
    breaks: "an old directory stays as it is until all members are there",
  },
  {
    name: "proposal-before-raise",
    what: "a leader proposes other entries before it has raised the level of an old log",
    make: () => servesAnyLevel,
    profile: OLD_CLUSTERS,
    engine: "leveldb",
    breaks: "only the raise is appended to a log of an old level",
  },
  {
    name: "old-tail-by-newest-rules",
    what: "a replica applies the tail of an old log by the newest rules",
    make: () => levelOfNode,
    profile: OLD_CLUSTERS,
    engine: "leveldb",
    breaks: ["a group of an old level serves no client", "a migration keeps all acknowledged writes"],
  },
];
