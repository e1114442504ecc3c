import { NODES_MAX, REPLICAS_PER_GROUP_MAX, SEEDS_MAX, SLOT_COUNT } from "../../core/base/index.ts";
import { DEADLINE_MS_DEFAULT, INFLIGHT_DEFAULT } from "../../front/grpc/limits.ts";
import { DEFAULT_PORTS } from "../cluster-file.ts";
import { LOCAL_NODES_DEFAULT, REPLICAS_DEFAULT, SHARDS_DEFAULT } from "../local-cluster.ts";

/** Everything that may be set, with the type of its value. The table below has a row for each. */
export interface SettingValues {
  readonly cluster?: string;
  readonly name?: string;
  readonly join?: readonly string[];
  readonly joinToken?: string;
  readonly data?: string;
  readonly nodes?: number;
  readonly shards?: number;
  readonly replicas?: number;
  readonly host?: string;
  readonly listen?: string;
  readonly respPort?: number;
  readonly clusterPort?: number;
  readonly grpcPort?: number;
  readonly peerPort?: number;
  readonly httpPort?: number;
  readonly seeds?: readonly string[];
  readonly cacheMib?: number;
  readonly grpcDeadlineMs?: number;
  readonly maxInflight?: number;
  readonly logRequests?: boolean;
  readonly logLevel?: "debug" | "info" | "warn" | "error";
  readonly logFormat?: "text" | "json";
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsCa?: string;
  readonly tlsClientAuth?: "no" | "optional" | "require";
  readonly peerTlsCert?: string;
  readonly peerTlsKey?: string;
  readonly peerTlsCa?: string;
  readonly aclFile?: string;
  readonly requirePass?: string;
  readonly insecure?: boolean;
  readonly enableDebugCommand?: "no" | "local" | "yes";
}

export type SettingName = keyof SettingValues;
/** The commands that take settings. */
export type CommandName = "node" | "start" | "machine";

interface Row<Value> {
  readonly group: (typeof GROUPS)[number];
  /** What it is, in a few words, without its default. */
  readonly help: string;
  /** The same for `sherd start`, where it means something else. */
  readonly startHelp?: string;
  readonly commands: readonly CommandName[];
  readonly default?: Value;
  /** Where the default is not one value. */
  readonly defaultText?: string;
  /** The same where several nodes are run. */
  readonly startDefaultText?: string;
  /** Without it the command cannot begin, ... */
  readonly requiredBy?: CommandName;
  /** ... unless this is given. */
  readonly unless?: SettingName;
  /** `sherd start` works it out for each node, instead of handing it on as it is; `sherd machine` is told by others. */
  readonly eachNode?: true;
  /** Shown to nobody. */
  readonly secret?: true;
}

export interface NumberSetting extends Row<number> {
  readonly type: "integer" | "port";
  readonly unit?: "milliseconds" | "MiB";
  readonly min: number;
  readonly max: number;
}
export interface BooleanSetting extends Row<boolean> {
  readonly type: "boolean";
}
/** `path`: in a file it is relative to the file's directory. `reach`: a host as others find it; `listen`: here. */
export interface TextSetting extends Row<string> {
  readonly type: "text" | "path" | "reach" | "listen" | "choice";
  readonly choices?: readonly string[];
}
/** Separated by commas, or a list in a file. */
export interface SocketsSetting extends Row<readonly string[]> {
  readonly type: "sockets";
  readonly itemsMax: number;
}
export type Setting = NumberSetting | BooleanSetting | TextSetting | SocketsSetting;

type SettingOf<Value> = Value extends number
  ? NumberSetting
  : Value extends boolean
    ? BooleanSetting
    : Value extends string
      ? TextSetting
      : SocketsSetting;

const BOTH: readonly CommandName[] = ["node", "start"];
/** What those who run nodes hand on to each of them. */
const HANDED_ON: readonly CommandName[] = [...BOTH, "machine"];
const port = (help: string, base: number): NumberSetting => ({
  type: "port",
  group: "Addresses",
  help: `${help}; 0 picks a free one`,
  startHelp: `${help}; node i adds i, and 0 picks free ones`,
  commands: BOTH,
  eachNode: true,
  min: 0,
  max: 65_535,
  defaultText: "as the cluster file says",
  startDefaultText: `as before; at first ${base}`,
});

const pemFile = (help: string, defaultText: string): TextSetting => ({
  type: "path",
  group: "Security",
  help: `${help} (PEM)`,
  commands: HANDED_ON,
  defaultText,
});

/** Headings of docs/run/configuration.md, in this order. */
export const GROUPS = ["Cluster", "Addresses", "Memory", "gRPC", "Security", "Logs"] as const;

export const SETTINGS: { readonly [Name in SettingName]-?: SettingOf<NonNullable<SettingValues[Name]>> } = {
  cluster: {
    type: "path",
    group: "Cluster",
    help: "the cluster file (see `sherd plan`)",
    commands: ["node"],
    requiredBy: "node",
    unless: "join",
  },
  name: {
    type: "text",
    group: "Cluster",
    help: "which node of the cluster file this is; with join: how the new node is called",
    commands: ["node"],
    requiredBy: "node",
  },
  join: {
    type: "sockets",
    group: "Cluster",
    help: "in place of a cluster file: peer address (host:port) of any node of a running cluster, which this one becomes a member of",
    commands: ["node"],
    itemsMax: 1,
    defaultText: "none",
  },
  joinToken: {
    type: "text",
    group: "Cluster",
    help: "what `sherd cluster token` printed, for the first start with join; nodes with certificates need none",
    commands: ["node"],
    defaultText: "none",
    secret: true,
  },
  data: {
    type: "path",
    group: "Cluster",
    help: "parent of the node's data directory",
    startHelp: "where the data is, or will be",
    commands: BOTH,
    eachNode: true,
    default: "./data",
  },
  // No defaults where a second start keeps what the first one chose.
  nodes: {
    type: "integer",
    group: "Cluster",
    help: "processes; more than before join the cluster that is there",
    commands: ["start"],
    min: 1,
    max: NODES_MAX,
    startDefaultText: `as before; at first ${LOCAL_NODES_DEFAULT}`,
  },
  shards: {
    type: "integer",
    group: "Cluster",
    help: "shards; fixed at the first start",
    commands: ["start"],
    min: 1,
    max: SLOT_COUNT,
    startDefaultText: `as before; at first ${SHARDS_DEFAULT}`,
  },
  replicas: {
    type: "integer",
    group: "Cluster",
    help: "replicas of each shard; fixed at the first start",
    commands: ["start"],
    min: 1,
    max: REPLICAS_PER_GROUP_MAX,
    startDefaultText: `as before; at first ${REPLICAS_DEFAULT}, or all nodes`,
  },
  host: {
    type: "reach",
    group: "Addresses",
    help: "where others reach this node",
    startHelp: "where to listen",
    commands: BOTH,
    eachNode: true,
    defaultText: "as the cluster file says",
    startDefaultText: "as before; at first 127.0.0.1",
  },
  listen: {
    type: "listen",
    group: "Addresses",
    help: "where to listen, if not there (in a container: 0.0.0.0)",
    commands: ["node"],
    defaultText: "the same as host",
  },
  respPort: port("RESP port that forwards", DEFAULT_PORTS.respPort),
  clusterPort: port("RESP port that redirects, as Redis Cluster does", DEFAULT_PORTS.clusterPort),
  grpcPort: port("gRPC port", DEFAULT_PORTS.grpcPort),
  peerPort: port("port for other nodes", DEFAULT_PORTS.peerPort),
  httpPort: port("port for health, status and metrics", DEFAULT_PORTS.httpPort),
  seeds: {
    type: "sockets",
    group: "Addresses",
    help: "peer addresses of other nodes (host:port), besides those of the cluster file",
    commands: ["node"],
    itemsMax: SEEDS_MAX,
    defaultText: "none",
  },
  cacheMib: {
    type: "integer",
    group: "Memory",
    help: "size of the cache of rows; at most 12288 are used",
    commands: HANDED_ON,
    unit: "MiB",
    min: 1,
    max: 65_536,
    defaultText: "a quarter of the machine's or container's memory",
    startDefaultText: "a quarter of the machine's or container's memory, shared by the nodes",
  },
  grpcDeadlineMs: {
    type: "integer",
    group: "gRPC",
    help: "for gRPC calls that bring no deadline",
    commands: HANDED_ON,
    unit: "milliseconds",
    min: 1,
    max: 3_600_000,
    default: DEADLINE_MS_DEFAULT,
  },
  maxInflight: {
    type: "integer",
    group: "gRPC",
    help: "gRPC calls that a node works on at once; more wait",
    commands: HANDED_ON,
    min: 1,
    max: 65_536,
    default: INFLIGHT_DEFAULT,
  },
  tlsCert: pemFile(
    "certificate of the ports for clients, which then speak TLS only; with those between it and the authority",
    "plain text",
  ),
  tlsKey: pemFile("its private key, not encrypted", "none"),
  tlsCa: pemFile("authorities that certificates of clients are verified by", "none"),
  tlsClientAuth: {
    type: "choice",
    group: "Security",
    help: "whether clients show certificates; optional: one that is shown must be good",
    commands: HANDED_ON,
    choices: ["no", "optional", "require"],
    defaultText: "require with tlsCa, else no",
  },
  peerTlsCert: pemFile(
    "certificate of this node for other nodes, for servers and clients alike",
    "tlsCert, when there is tlsCa",
  ),
  peerTlsKey: pemFile("its private key, not encrypted", "tlsKey, when there is tlsCa"),
  peerTlsCa: pemFile("authorities of the certificates of all nodes, and of nobody else's", "tlsCa"),
  aclFile: {
    type: "path",
    group: "Security",
    help: "users to begin with, in the format of Redis' ACL files; not read any more once the cluster has users",
    commands: HANDED_ON,
    defaultText: "the default user, who may do everything",
  },
  requirePass: {
    type: "text",
    group: "Security",
    help: "password of the default user to begin with; better in the environment or a file, flags are shown to all users of a machine",
    commands: HANDED_ON,
    defaultText: "none",
    secret: true,
  },
  insecure: {
    type: "boolean",
    group: "Security",
    help: "listen beyond this machine without TLS or passwords: the network keeps strangers away",
    commands: HANDED_ON,
    default: false,
  },
  enableDebugCommand: {
    type: "choice",
    group: "Security",
    help: "whose DEBUG SLEEP and DEBUG SET-ACTIVE-EXPIRE are run: nobody's, those of clients on this machine, everybody's",
    commands: HANDED_ON,
    choices: ["no", "local", "yes"],
    default: "no",
  },
  logRequests: {
    type: "boolean",
    group: "Logs",
    help: "log every gRPC call (level info): method, length of the key, result, milliseconds",
    commands: HANDED_ON,
    default: false,
  },
  logLevel: {
    type: "choice",
    group: "Logs",
    help: "the least that is logged",
    commands: HANDED_ON,
    choices: ["debug", "info", "warn", "error"],
    default: "info",
  },
  logFormat: {
    type: "choice",
    group: "Logs",
    help: "how warnings and errors look on standard error; the log file is always JSON",
    commands: ["node"],
    choices: ["text", "json"],
    default: "text",
  },
};

export const settingNames = (command?: CommandName): SettingName[] =>
  (Object.keys(SETTINGS) as SettingName[]).filter(
    (name) => command === undefined || SETTINGS[name].commands.includes(command),
  );

const words = (name: string, separator: string): string =>
  name.replace(/[A-Z]/g, (capital) => separator + capital.toLowerCase());

/** `cacheMib` → `--cache-mib`. */
export const flagName = (name: SettingName): string => `--${words(name, "-")}`;
/** `cacheMib` → `SHERD_CACHE_MIB`. */
export const variableName = (name: SettingName): string => `SHERD_${words(name, "_").toUpperCase()}`;

const PLACEHOLDERS: Readonly<Record<Exclude<Setting["type"], "boolean">, string>> = {
  integer: "<number>",
  port: "<number>",
  text: "<text>",
  path: "<path>",
  reach: "<host>",
  listen: "<host>",
  choice: "<word>",
  sockets: "<host:port,...>",
};

/** As commander wants it: `--cache-mib <number>`. */
export function flagUsage(name: SettingName): string {
  const { type } = SETTINGS[name];
  return type === "boolean" ? flagName(name) : `${flagName(name)} ${PLACEHOLDERS[type]}`;
}

export function helpOf(name: SettingName, command: CommandName): string {
  const setting: Setting = SETTINGS[name];
  return command === "node" ? setting.help : (setting.startHelp ?? setting.help);
}

/** What holds when nothing is said, in words; undefined: nothing does. */
export function defaultText(name: SettingName, command: CommandName): string | undefined {
  const setting: Setting = SETTINGS[name];
  if (setting.default !== undefined) return String(setting.default);
  return command === "node" ? setting.defaultText : (setting.startDefaultText ?? setting.defaultText);
}
