export const MAXMEMORY_POLICIES = [
  "volatile-lru",
  "volatile-lfu",
  "volatile-random",
  "volatile-ttl",
  "allkeys-lru",
  "allkeys-lfu",
  "allkeys-random",
  "noeviction",
] as const;
export type MaxmemoryPolicy = (typeof MAXMEMORY_POLICIES)[number];

/**
 * The values of `ordered-pipelines`. A connection's requests to one shard always take effect in order.
 * - `true`: so do all its other requests.
 * - `false`: a cross-shard request is ordered with all others.
 * - `slot`: a cross-shard request is ordered with those that share a hash slot with it.
 */
export type PipelineOrder = boolean | "slot";

export const RESP_PORT_MODES = ["cluster", "standalone", "single"] as const;
/** `standalone` changes only what a node calls itself. With `single`, the RESP ports of all nodes act as one Redis. */
export type RespPortMode = (typeof RESP_PORT_MODES)[number];

/** The settings that the cluster map replicates, so that all nodes use the same values. */
export interface ClusterSettings {
  /** MGET, MSET, DEL, UNLINK, EXISTS and TOUCH are atomic over all shards, instead of within each shard. */
  readonly atomicMultiKeyCommands: boolean;
  /** The value `slot` needs format level 5. */
  readonly orderedPipelines: PipelineOrder;
  /** The keyspace notifications to send, in the letters of Redis' `notify-keyspace-events`. */
  readonly notifyKeyspaceEvents: string;
  /** A shard's leadership moves to the node that receives most of its requests from clients that are not redirected. */
  readonly leadersFollowTraffic: boolean;
  /** Leaders serve reads under a lease, without a ReadIndex round. This relies on the rates of the nodes' clocks. */
  readonly readLeases: boolean;
  /** New SSTables are compressed. It needs format level 4. */
  readonly tableCompression: boolean;
  /** The seconds between two background checks of a shard's replicas, or 0 for none. It needs format level 4. */
  readonly replicaCheckInterval: number;
  /** The bytes per second that a node reads for those checks. It needs format level 4. */
  readonly replicaCheckRate: number;
  /** The ceiling for the logical bytes of the whole cluster, or 0 for none. It needs format level 4. */
  readonly maxDataSize: number;
  /** What happens above that ceiling. It needs format level 4. */
  readonly maxmemoryPolicy: MaxmemoryPolicy;
  /** Nodes refuse their clients' writes. It needs format level 6. */
  readonly readOnly: boolean;
  /** SCAN in a script or transaction returns pages in a database of any size. It needs format level 7. */
  readonly pagedScans: boolean;
  /** These two apply to each node that has no startup setting of the same name. They need format level 7. */
  readonly respPortMode: RespPortMode;
  readonly closeWhenCutOff: boolean;
  /** The uncompressed bytes per second of the snapshots that a node sends, or 0 for no limit. It needs format level 7. */
  readonly replicaCopyRate: number;
}

/** At a lower `replicaCheckRate`, rows would stay pinned for too long. */
export const CHECK_RATE_MIN: number = 256 * 1024;

/**
 * The value of each setting that the map does not contain. A default must keep the behaviour of the releases that did
 * not have the setting, because upgraded clusters get it.
 */
const DEFAULTS: ClusterSettings = {
  atomicMultiKeyCommands: false,
  orderedPipelines: false,
  notifyKeyspaceEvents: "",
  leadersFollowTraffic: false,
  readLeases: false,
  tableCompression: true,
  replicaCheckInterval: 86_400,
  replicaCheckRate: 4 * 1024 * 1024,
  maxDataSize: 0,
  maxmemoryPolicy: "noeviction",
  readOnly: false,
  pagedScans: false,
  respPortMode: "cluster",
  closeWhenCutOff: false,
  replicaCopyRate: 0,
};

/** The settings in which a new cluster differs from an upgraded one. */
export const NEW_CLUSTER_SETTINGS: Partial<ClusterSettings> = {
  atomicMultiKeyCommands: true,
  leadersFollowTraffic: true,
};

export const PRESETS = ["redis"] as const;
export type Preset = (typeof PRESETS)[number];

/**
 * The settings that a preset puts into a cluster's first map. Each initial node computes that map by itself, so a
 * released preset must never change. Releases before format level 7 refuse a cluster file with a preset.
 */
export const PRESET_SETTINGS: Readonly<Record<Preset, Partial<ClusterSettings>>> = {
  redis: { respPortMode: "single", closeWhenCutOff: true, orderedPipelines: true, pagedScans: true },
};

const completed = new WeakMap<Partial<ClusterSettings>, ClusterSettings>();

/** Returns the settings in effect. The result is cached, so a caller may ask for every command. */
export function clusterSettingsOf({
  settings,
}: {
  readonly settings?: Partial<ClusterSettings> | undefined;
}): ClusterSettings {
  if (settings === undefined) return DEFAULTS;
  let all = completed.get(settings);
  if (all === undefined) {
    all = { ...DEFAULTS, ...settings };
    completed.set(settings, all);
  }
  return all;
}

/** Equals `clusterSettingsOf(map).orderedPipelines`, without the lookup in the cache. Every command reads it. */
export const pipelineOrderOf = (map: { readonly settings?: Partial<ClusterSettings> | undefined }): PipelineOrder =>
  map.settings?.orderedPipelines ?? DEFAULTS.orderedPipelines;

/** True if every field is a known setting with a value of the right type. */
export function areSettings(plain: unknown): plain is Partial<ClusterSettings> {
  if (typeof plain !== "object" || plain === null || Array.isArray(plain)) return false;
  if ("maxmemoryPolicy" in plain && !MAXMEMORY_POLICIES.some((name) => name === plain.maxmemoryPolicy)) return false;
  if ("respPortMode" in plain && !RESP_PORT_MODES.some((name) => name === plain.respPortMode)) return false;
  return Object.entries(plain).every(
    ([name, value]) =>
      (name === "orderedPipelines" && value === "slot") ||
      (Object.hasOwn(DEFAULTS, name) && typeof value === typeof DEFAULTS[name as keyof ClusterSettings]),
  );
}
