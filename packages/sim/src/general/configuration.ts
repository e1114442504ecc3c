import {
  type ClusterMap,
  type ClusterSettings,
  metaGroupSize,
  NEW_DIRECTORY,
  PRESET_SETTINGS,
  RESP_PORT_MODES,
  type RecordedLevels,
} from "sherd/core/replication/cluster";
import { COPIES } from "../members.ts";
import { makePlan } from "../plan.ts";
import type { Profile } from "../profile.ts";
import type { RunOptions } from "../run-options.ts";
import { LAST_RELEASE_DIRECTORY } from "../upgrade.ts";
import type { Random } from "../world/index.ts";

/** The cluster of a profile that does not draw one. Every node has a replica of every group. */
export const USUAL_SIZE = { nodes: 3, shards: 2 } as const;

/** The sizes that the manual recommends are the most frequent. */
const NODES = [1, 2, 3, 3, 3, 3, 3, 4, 4, 5, 5, 6] as const;
const SHARDS = [1, 1, 1, 2, 2, 3, 5] as const;
const REPLICAS = [1, 2, 3, 3, 3, 3, 3, 3, 5] as const;
/** The share of runs that start with the last release, among those that may. */
const UPGRADE_PROBABILITY = 0.25;

/** The cluster with which a run starts. */
export interface Configuration {
  readonly plan: ClusterMap;
  readonly newDirectoryLevels: RecordedLevels;
  readonly changesMembers: boolean;
}

export function configurationOf(random: Random, profile: Profile, options: RunOptions): Configuration {
  const plan = profile.drawsCluster
    ? drawPlan(random.stream("cluster"), profile, options)
    : makePlan(options.nodes ?? USUAL_SIZE.nodes, options.shards ?? USUAL_SIZE.shards);
  const changesMembers = profile.members && plan.shards.every(({ replicas }) => replicas.length === COPIES);
  const isNew =
    changesMembers ||
    options.profile === "proxy" ||
    profile.eviction ||
    (profile.archive && !profile.drawsCluster) ||
    options.startsNew === true;
  const upgrades = profile.upgrades || (!isNew && random.stream("first level").chance(UPGRADE_PROBABILITY));
  const newDirectoryLevels = upgrades ? LAST_RELEASE_DIRECTORY : NEW_DIRECTORY;
  const settings = drawSettings(random.stream("settings"), profile, options);
  return {
    plan: settings === undefined ? plan : { ...plan, settings },
    newDirectoryLevels,
    changesMembers,
  };
}

function drawPlan(random: Random, { members }: Profile, options: RunOptions): ClusterMap {
  const [nodes, shards, replicas] = [random.pick(NODES), random.pick(SHARDS), random.pick(REPLICAS)];
  const plan = makePlan(
    options.nodes ?? (members ? Math.max(nodes, COPIES) : nodes),
    options.shards ?? shards,
    members ? COPIES : replicas,
  );
  return { ...plan, metaReplicas: plan.metaReplicas.slice(0, metaGroupSize(plan)) };
}

/**
 * Most clusters have the default preset. Undefined stands for the preset `cluster`. Operators change further settings during
 * the run: read leases, the order of pipelines, events and eviction.
 */
function drawSettings(
  random: Random,
  { drawsCluster }: Profile,
  { workloads }: RunOptions,
): Partial<ClusterSettings> | undefined {
  // The runs of a deliberate bug contain only what the bug needs.
  if (!drawsCluster && workloads !== undefined) return undefined;
  if (random.chance(0.75)) return PRESET_SETTINGS.redis;
  if (!drawsCluster || random.chance(0.4)) return undefined;
  return {
    respPortMode: random.pick(RESP_PORT_MODES),
    closeWhenCutOff: random.chance(0.3),
    orderedPipelines: random.pick([false, false, true, "slot"] as const),
    pagedScans: random.chance(0.5),
    tableCompression: random.chance(0.7),
    replicaCopyRate: random.pick([0, 0, 1024 * 1024]),
  };
}

export function describeConfiguration({ plan, newDirectoryLevels }: Configuration): readonly string[] {
  return [
    `nodes: ${plan.nodes.size}`,
    `shards: ${plan.shards.length}`,
    `replicas: ${plan.shards[0]?.replicas.length}`,
    `first level: ${newDirectoryLevels.directoryLevel}`,
    ...(plan.settings === PRESET_SETTINGS.redis ? ["the default preset"] : []),
  ];
}
