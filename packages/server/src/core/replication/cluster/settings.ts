import {
  byteLimit,
  EVENT_CLASSES,
  integerFrom,
  oneOf,
  type SettingSyntax,
  YES_OR_NO,
  yesNoOr,
} from "./setting-syntax.ts";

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

/** The settings that the cluster map replicates, so that all nodes use the same values. `CLUSTER_SETTINGS` describes them. */
export interface ClusterSettings {
  readonly atomicMultiKeyCommands: boolean;
  readonly orderedPipelines: PipelineOrder;
  readonly notifyKeyspaceEvents: string;
  readonly leadersFollowTraffic: boolean;
  readonly readLeases: boolean;
  readonly readOnly: boolean;
  readonly pagedScans: boolean;
  readonly tableCompression: boolean;
  readonly replicaCheckInterval: number;
  readonly replicaCheckRate: number;
  readonly replicaCopyRate: number;
  readonly maxDataSize: number;
  readonly maxmemoryPolicy: MaxmemoryPolicy;
  readonly respPortMode: RespPortMode;
  readonly closeWhenCutOff: boolean;
}

type Field = keyof ClusterSettings;

export interface SettingDeclaration<Value> {
  /** The name in CONFIG GET and CONFIG SET. */
  readonly name: string;
  readonly syntax: SettingSyntax<Value>;
  /** Upgraded clusters get this value too, so a change of it is a change of their behavior. */
  readonly default: Value;
  readonly help: string;
  /** The page with the details, relative to docs/run. */
  readonly page: string;
}

/** At a lower `replicaCheckRate`, rows would stay pinned for too long. */
const CHECK_RATE_MIN = 256 * 1024;
/** A lower `replicaCopyRate` is almost certainly a number whose unit was forgotten. */
const COPY_RATE_MIN = 256 * 1024;

/** Nodes reject a map with a setting that they do not know, so a new one may be stored only under a new rule. */
export const CLUSTER_SETTINGS: { readonly [One in Field]: SettingDeclaration<ClusterSettings[One]> } = {
  atomicMultiKeyCommands: {
    name: "atomic-multi-key-commands",
    syntax: YES_OR_NO,
    default: true,
    help: "`MGET`, `MSET`, `DEL`, `UNLINK`, `EXISTS` and `TOUCH` are atomic over all shards, instead of within each.",
    page: "../guide/guarantees.md#atomicity",
  },
  orderedPipelines: {
    name: "ordered-pipelines",
    syntax: yesNoOr("slot"),
    default: false,
    help: "A connection's requests take effect in order also across shards.",
    page: "../guide/guarantees.md#order",
  },
  notifyKeyspaceEvents: {
    name: "notify-keyspace-events",
    syntax: EVENT_CLASSES,
    default: "",
    help: "The keyspace notifications to send.",
    page: "../use/notifications.md#keyspace-notifications",
  },
  leadersFollowTraffic: {
    name: "leaders-follow-traffic",
    syntax: YES_OR_NO,
    default: true,
    help: "A shard's leadership moves to the node that receives most of its requests.",
    page: "operations.md#where-leaders-run",
  },
  readLeases: {
    name: "read-leases",
    syntax: YES_OR_NO,
    default: false,
    help: "Leaders serve reads under a lease, which saves a round trip but relies on the rates of the nodes' clocks.",
    page: "operations.md#read-leases",
  },
  readOnly: {
    name: "read-only",
    syntax: YES_OR_NO,
    default: false,
    help: "Writes fail with `READONLY`, as on a Redis replica.",
    page: "../guide/standby.md",
  },
  pagedScans: {
    name: "paged-scans",
    syntax: YES_OR_NO,
    default: false,
    help: "`SCAN` in a script or transaction returns pages in a database of any size.",
    page: "../use/command-differences.md#keys-randomkey-and-dbsize",
  },
  tableCompression: {
    name: "table-compression",
    syntax: YES_OR_NO,
    default: true,
    help: "New SSTables are compressed.",
    page: "scaling.md#compression",
  },
  replicaCheckInterval: {
    name: "replica-check-interval",
    syntax: integerFrom(0),
    default: 86_400,
    help: "The seconds between two background checks of a shard's replicas, or 0 for none.",
    page: "verify.md#the-background-check",
  },
  replicaCheckRate: {
    name: "replica-check-rate",
    syntax: integerFrom(CHECK_RATE_MIN),
    default: 4 * 1024 * 1024,
    help: "The bytes per second that a node reads for those checks.",
    page: "verify.md#the-background-check",
  },
  replicaCopyRate: {
    name: "replica-copy-rate",
    syntax: byteLimit(COPY_RATE_MIN),
    default: 0,
    help: "The uncompressed bytes per second of the snapshots that a node sends.",
    page: "../guide/monitoring.md#replica-copies",
  },
  maxDataSize: {
    name: "max-data-size",
    syntax: byteLimit(),
    default: 0,
    help: "The ceiling for the logical bytes of the whole cluster.",
    page: "data-size.md",
  },
  maxmemoryPolicy: {
    name: "maxmemory-policy",
    syntax: oneOf(MAXMEMORY_POLICIES),
    default: "noeviction",
    help: "What happens above that ceiling.",
    page: "data-size.md",
  },
  respPortMode: {
    name: "resp-port-mode",
    syntax: oneOf(RESP_PORT_MODES),
    default: "cluster",
    help: "The default of the startup setting `respPortMode`.",
    page: "../guide/install.md#the-preset",
  },
  closeWhenCutOff: {
    name: "close-when-cut-off",
    syntax: YES_OR_NO,
    default: false,
    help: "The default of the startup setting `closeWhenCutOff`.",
    page: "../guide/install.md#the-preset",
  },
};

const FIELDS = Object.keys(CLUSTER_SETTINGS) as Field[];
const DEFAULTS = Object.fromEntries(
  FIELDS.map((field) => [field, CLUSTER_SETTINGS[field].default]),
) as unknown as ClusterSettings;

/** The settings that every cluster has, whatever its preset and its age, unless an operator has chosen other values. */
export const SAFE_SETTINGS: Partial<ClusterSettings> = {
  closeWhenCutOff: true,
  pagedScans: true,
};

/** Returns those of SAFE_SETTINGS for which the map has no value. */
export const unsetSafeSettings = (map: {
  readonly settings?: Partial<ClusterSettings> | undefined;
}): Partial<ClusterSettings> =>
  Object.fromEntries(Object.entries(SAFE_SETTINGS).filter(([field]) => map.settings?.[field as Field] === undefined));

/** The presets that change settings. The preset `cluster` changes none. */
export const PRESETS = ["redis"] as const;
export type Preset = (typeof PRESETS)[number];

/**
 * The settings that a preset puts into a cluster's first map. Each initial node computes that map by itself, so a
 * released preset must never change.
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
  return Object.entries(plain).every(
    ([field, value]) =>
      Object.hasOwn(CLUSTER_SETTINGS, field) && CLUSTER_SETTINGS[field as Field].syntax.isValue(value),
  );
}

/** Returns the name and the value of every setting of the cluster. */
export const formatClusterSettings = (settings: ClusterSettings): (readonly [name: string, value: string])[] =>
  FIELDS.map(<One extends Field>(field: One) => {
    const { name, syntax } = CLUSTER_SETTINGS[field];
    return [name, syntax.format(settings[field])];
  });

/**
 * Returns the setting, or the reason why the text is rejected. Returns undefined if the cluster has no setting of that
 * name, which must be in lower case.
 */
export function parseClusterSetting(name: string, text: string): Partial<ClusterSettings> | string | undefined {
  const field = FIELDS.find((one) => CLUSTER_SETTINGS[one].name === name);
  if (field === undefined) return undefined;
  const parsed = CLUSTER_SETTINGS[field].syntax.parse(text);
  return typeof parsed === "string" ? parsed : { [field]: parsed.value };
}

/** A function computes the new values from the current ones, and is called again after a concurrent change. */
export type SettingsChange = Partial<ClusterSettings> | ((current: ClusterSettings) => Partial<ClusterSettings>);
