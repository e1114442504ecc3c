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

const FOLLOW_DELAY_MS = 300;

/** The shards do not follow the coordinator to the newest level at once. */
const lateShards = (): Sabotage => ({
  node(node, { world }) {
    const { upgrade } = node.components;
    const raiseLevels = upgrade.raiseLevels.bind(upgrade);
    let dueMs: number | undefined;
    upgrade.raiseLevels = () => {
      const { coordinator } = node.map;
      if (coordinator !== undefined && upgrade.levelOfGroup(coordinator) === LEVEL_NEWEST)
        dueMs ??= world.nowMs + FOLLOW_DELAY_MS;
      if (world.nowMs >= (dueMs ?? 0)) raiseLevels();
    };
    return node;
  },
});

/** The meta group's leader proposes its own node's writes at once, although the group has not raised its level. */
const proposesAtAnyLevel: Sabotage = {
  node(node) {
    const { routing } = node.components;
    const route = routing.route.bind(routing);
    routing.route = (group, request, args) => {
      const replica = node.replicaOf(group);
      if (group !== META_GROUP || replica?.leads !== true || !request.spec.flags.includes("write"))
        route(group, request, args);
      else replica.requests.submitWrite(request, args);
    };
    return node;
  },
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
    make: () => patched(Upgrade, () => ({ isBehindCoordinator: () => false })),
    timing: lateShards,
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
    make: () => proposesAtAnyLevel,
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
