import {
  MEMORY_BUDGET_BYTES_MIN,
  NODES_MAX,
  REPLICAS_PER_GROUP_MAX,
  SEEDS_MAX,
  SLOT_COUNT,
} from "../../core/base/index.ts";
import { RESP_PORT_MODES } from "../../core/replication/cluster/index.ts";
import { DEADLINE_MS_DEFAULT, INFLIGHT_DEFAULT } from "../../front/grpc/limits.ts";
import { DEFAULT_PORTS } from "../../planning/cluster-file.ts";
import { PRESET_DEFAULT, PRESET_HELP, PRESET_NAMES } from "../../planning/preset.ts";
import { LOCAL_NODES_DEFAULT, REPLICAS_DEFAULT } from "../local-cluster.ts";
import { flagOf, words } from "./names.ts";
import { PARAMETERS, type Parameter } from "./parameters.ts";
import type { ParameterValues, SettingValues } from "./values.ts";

export type SettingName = keyof SettingValues;
/** The commands that take settings. */
export type CommandName = "node" | "start" | "machine";

interface Row<Value> {
  readonly group: (typeof GROUPS)[number];
  /** A short description, without the default. */
  readonly help: string;
  /** The description for `sherd start`, if the setting has a different meaning there. */
  readonly startHelp?: string;
  readonly commands: readonly CommandName[];
  readonly default?: Value;
  /** Describes a default that is not a single value. */
  readonly defaultText?: string;
  /** Replaces `defaultText` for the commands that run several nodes. */
  readonly startDefaultText?: string;
  /** The command that cannot run without this setting. */
  readonly requiredBy?: CommandName;
  /** A setting that makes this one optional for `requiredBy`. */
  readonly unless?: SettingName;
  /**
   * The value differs for each node, so it is not passed on unchanged. `sherd start` derives the node's value from it,
   * and the host agent receives the node's value in a request.
   */
  readonly eachNode?: true;
  /** The value is never printed or logged. */
  readonly secret?: true;
}

export interface NumberSetting extends Row<number> {
  readonly type: "integer" | "port";
  readonly unit?: "milliseconds" | "seconds" | "MiB";
  readonly min: number;
  readonly max: number;
}
interface BooleanSetting extends Row<boolean> {
  readonly type: "boolean";
}
/**
 * A `path` in a configuration file is relative to that file's directory. `reach` is a host that other nodes and clients
 * connect to. `listen` is a local address to bind.
 */
export interface TextSetting extends Row<string> {
  readonly type: "text" | "path" | "reach" | "listen" | "choice";
  readonly choices?: readonly string[];
  /** Returns why a `text` is invalid, if it is. */
  readonly problemOf?: (text: string) => string | undefined;
}
/** A list of addresses: comma-separated in a flag or variable, or a YAML list in a file. */
interface SocketsSetting extends Row<readonly string[]> {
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
/** The commands of a setting that `sherd start` and the host agent pass on to each of their nodes. */
const NODES_AND_SUPERVISORS: readonly CommandName[] = [...BOTH, "machine"];
const port = (help: string, base: number): NumberSetting => ({
  type: "port",
  group: "Addresses",
  help: `${help}; 0 picks a free port`,
  startHelp: `${help}; the nodes get consecutive ports from this one on, and 0 picks free ports`,
  commands: BOTH,
  eachNode: true,
  min: 0,
  max: 65_535,
  defaultText: "from the cluster file",
  startDefaultText: `the previous value, initially ${base}`,
});

const pemFile = (help: string, defaultText: string): TextSetting => ({
  type: "path",
  group: "Security",
  help: `${help} (PEM)`,
  commands: NODES_AND_SUPERVISORS,
  defaultText,
});

const PARAMETERS_GROUP = "Initial values of CONFIG SET";

function parameterRow(parameter: Parameter): NumberSetting | TextSetting {
  const { range, choices } = parameter;
  // The manual's sentences become a line of `--help`.
  const help = parameter.help
    .replace(/\[(.*?)\]\(.*?\)/g, "$1")
    .replace(/(^|\. )./g, (start) => start.replace(".", ";").toLowerCase())
    .replace(/\.$/, "");
  const common = { group: PARAMETERS_GROUP, help, commands: NODES_AND_SUPERVISORS } as const;
  const initial = parameter.get() as string;
  if (range !== undefined)
    return { ...common, type: "integer", min: range[0], max: range[1], default: Number(initial) };
  if (choices !== undefined) return { ...common, type: "choice", choices, default: initial };
  const problemOf = (text: string): string | undefined =>
    typeof parameter.accept(text) === "string" ? `expected ${parameter.values}` : undefined;
  return { ...common, type: "text", problemOf, default: initial };
}

/** Two names of one parameter share a row. A test compares the result with `ParameterValues`. */
const parameterRows = () =>
  Object.fromEntries(PARAMETERS.map((parameter) => [parameter.startupName, parameterRow(parameter)])) as {
    readonly [Name in keyof ParameterValues]-?: SettingOf<NonNullable<ParameterValues[Name]>>;
  };

/** The headings of docs/run/configuration.md, in order. */
export const GROUPS = [
  "Cluster",
  "Addresses",
  "Memory",
  "gRPC",
  "Security",
  "Logs",
  "Initial values of CONFIG SET",
] as const;

export const SETTINGS: { readonly [Name in SettingName]-?: SettingOf<NonNullable<SettingValues[Name]>> } = {
  cluster: {
    type: "path",
    group: "Cluster",
    help: "the cluster file, as written by `sherd plan`; not needed by a node that joins a running cluster",
    commands: ["node"],
    requiredBy: "node",
    unless: "join",
  },
  name: {
    type: "text",
    group: "Cluster",
    help: "the name of this node in the cluster file, or any unused name for a node that joins",
    commands: ["node"],
    requiredBy: "node",
  },
  zone: {
    type: "text",
    group: "Cluster",
    help: "the zone or rack of this node; the replicas of each shard are spread over as many zones as possible",
    commands: ["node", "machine"],
    defaultText: "from the cluster file, or else none",
  },
  machine: {
    type: "text",
    group: "Cluster",
    help: "the machine that this node runs on; with enough machines, none gets two replicas of a shard",
    commands: ["node", "machine"],
    defaultText: "from the cluster file, or else the node's host",
  },
  join: {
    type: "sockets",
    group: "Cluster",
    help: "join a running cluster through the peer address (host:port) of any of its nodes; for a new node that is not in the cluster file",
    commands: ["node"],
    itemsMax: 1,
    defaultText: "none",
  },
  joinToken: {
    type: "text",
    group: "Cluster",
    help: "the token from `sherd cluster token`, for the first start of a new or emptied node; not needed with a TLS certificate for connections between nodes, or with the cluster file if the cluster has no password",
    commands: ["node"],
    defaultText: "none",
    secret: true,
  },
  stopWaitSeconds: {
    type: "integer",
    group: "Cluster",
    help: "after SIGTERM, keep serving for up to this long while stopping would cost a shard its quorum",
    commands: ["node"],
    unit: "seconds",
    min: 0,
    max: 86_400,
    default: 0,
  },
  walRetentionMib: {
    type: "integer",
    group: "Cluster",
    help: "the most write-ahead log that a node keeps so that an absent replica needs no full copy; above 256 MiB, it keeps no more than the size of its data",
    commands: NODES_AND_SUPERVISORS,
    unit: "MiB",
    min: 256,
    max: 16_384,
    defaultText: "2048",
  },
  closeWhenCutOff: {
    type: "boolean",
    group: "Cluster",
    help: "while the node reaches no shard's leader, close the connections that need one, so that their clients reconnect to another node",
    commands: NODES_AND_SUPERVISORS,
    defaultText: "the cluster's setting, initially true",
  },
  data: {
    type: "path",
    group: "Cluster",
    help: "directory in which the node keeps its data, in a subdirectory with the node's name",
    startHelp: "directory for the cluster's data",
    commands: BOTH,
    eachNode: true,
    default: "./data",
  },
  preset: {
    type: "choice",
    group: "Cluster",
    help: PRESET_HELP,
    commands: ["start"],
    choices: PRESET_NAMES,
    defaultText: PRESET_DEFAULT,
  },
  // These three have no `default`, because a restart keeps the values of the first start.
  nodes: {
    type: "integer",
    group: "Cluster",
    help: "number of nodes; if a later start gives a higher number, the new nodes join the existing cluster",
    commands: ["start"],
    min: 1,
    max: NODES_MAX,
    startDefaultText: `the previous value, initially ${LOCAL_NODES_DEFAULT}`,
  },
  shards: {
    type: "integer",
    group: "Cluster",
    help: "number of shards at the first start; `sherd cluster reshard` changes it later",
    commands: ["start"],
    min: 1,
    max: SLOT_COUNT,
    startDefaultText: "the previous value, initially that of the preset",
  },
  replicas: {
    type: "integer",
    group: "Cluster",
    help: "number of replicas per shard at the first start",
    commands: ["start"],
    min: 1,
    max: REPLICAS_PER_GROUP_MAX,
    startDefaultText: `the previous value, initially ${REPLICAS_DEFAULT} or the number of nodes if that is lower`,
  },
  host: {
    type: "reach",
    group: "Addresses",
    help: "address at which clients and other nodes reach this node",
    startHelp: "address to listen on",
    commands: BOTH,
    eachNode: true,
    defaultText: "from the cluster file",
    startDefaultText: "the previous value, initially 127.0.0.1",
  },
  listen: {
    type: "listen",
    group: "Addresses",
    help: "address to listen on, if it differs from host (in a container, 0.0.0.0 for IPv4, or :: for IPv6 and IPv4)",
    commands: ["node"],
    defaultText: "the same as host",
  },
  respPort: {
    ...port(
      "port for plain (non-cluster) Redis clients, whose commands are forwarded to the right node",
      DEFAULT_PORTS.respPort,
    ),
    startHelp:
      "port for plain (non-cluster) Redis clients; the proxy gets it and the nodes the following ones, unless the cluster was created with --proxy-port or the preset cluster; 0 picks free ports",
  },
  clusterPort: port("port for Redis Cluster clients, which are redirected with MOVED", DEFAULT_PORTS.clusterPort),
  grpcPort: port("gRPC port", DEFAULT_PORTS.grpcPort),
  peerPort: port("port for traffic between nodes", DEFAULT_PORTS.peerPort),
  httpPort: port("HTTP port for the console, health checks, status and metrics", DEFAULT_PORTS.httpPort),
  proxyPort: {
    type: "port",
    group: "Addresses",
    help: "port of the proxy, which hides the failure of a node from any Redis client; the nodes of a new cluster then begin at the RESP port; 0 picks a free port",
    commands: ["start"],
    min: 0,
    max: 65_535,
    defaultText: "the RESP port, if the cluster was created as one server and without this setting",
  },
  seeds: {
    type: "sockets",
    group: "Addresses",
    help: "peer addresses (host:port) of other nodes, in addition to those in the cluster file",
    commands: ["node"],
    itemsMax: SEEDS_MAX,
    defaultText: "none",
  },
  respPortMode: {
    type: "choice",
    group: "Addresses",
    help: "what the RESP port looks like to clients; single acts as one Redis server, whereas standalone changes only what INFO, HELLO and CONFIG GET report",
    commands: NODES_AND_SUPERVISORS,
    choices: RESP_PORT_MODES,
    defaultText: "the cluster's setting, initially that of the preset",
  },
  reportedRole: {
    type: "choice",
    group: "Addresses",
    help: "which nodes report the role of a master on the RESP port; all suits a load balancer, and elected suits clients that look for one master among several addresses",
    commands: NODES_AND_SUPERVISORS,
    choices: ["all", "elected"],
    default: "all",
  },
  memoryMib: {
    type: "integer",
    group: "Memory",
    help: "memory budget of each node, from which its caches and buffers are sized",
    commands: NODES_AND_SUPERVISORS,
    unit: "MiB",
    min: MEMORY_BUDGET_BYTES_MIN / 1024 / 1024,
    max: 16_777_216,
    defaultText:
      "three quarters of the container's memory limit, or else half of the host's memory, divided among the machine's nodes in the cluster file",
    startDefaultText:
      "three quarters of the container's memory limit or else half of the host's memory, divided among the nodes",
  },
  cacheMib: {
    type: "integer",
    group: "Memory",
    help: "upper limit of the cache for keys and values; the cache never exceeds 12288 MiB, even with a higher limit",
    commands: NODES_AND_SUPERVISORS,
    unit: "MiB",
    min: 1,
    max: 65_536,
    defaultText: "the unused part of the memory budget",
  },
  grpcDeadlineMs: {
    type: "integer",
    group: "gRPC",
    help: "deadline for gRPC calls that do not set one",
    commands: NODES_AND_SUPERVISORS,
    unit: "milliseconds",
    min: 1,
    max: 3_600_000,
    default: DEADLINE_MS_DEFAULT,
  },
  maxInflight: {
    type: "integer",
    group: "gRPC",
    help: "maximum number of gRPC calls that a node processes at once; further calls wait",
    commands: NODES_AND_SUPERVISORS,
    min: 1,
    max: 65_536,
    default: INFLIGHT_DEFAULT,
  },
  tlsCert: pemFile("certificate chain for the client ports, which then accept only TLS", "no TLS"),
  tlsKey: pemFile("unencrypted private key for tlsCert", "none"),
  tlsCa: pemFile("CA certificates for verifying clients", "none"),
  tlsClientAuth: {
    type: "choice",
    group: "Security",
    help: "whether clients must present a certificate; with optional, a certificate is verified if one is presented",
    commands: NODES_AND_SUPERVISORS,
    choices: ["no", "optional", "require"],
    defaultText: "require if tlsCa is set, otherwise no",
  },
  peerTlsCert: pemFile(
    "certificate for connections between nodes, valid for both server and client authentication",
    "tlsCert, if tlsCa is set",
  ),
  peerTlsKey: pemFile("unencrypted private key for peerTlsCert", "tlsKey, if tlsCa is set"),
  peerTlsCa: pemFile(
    "CA certificates for verifying nodes; if these CAs also sign client certificates, those must have only the extended key usage clientAuth",
    "tlsCa",
  ),
  aclFile: {
    type: "path",
    group: "Security",
    help: "users, as a Redis ACL file; an edit changes the users of the whole cluster when a node restarts",
    commands: NODES_AND_SUPERVISORS,
    defaultText: "the default user, with all permissions",
  },
  requirePass: {
    type: "text",
    group: "Security",
    help: "password of the default user; an edit changes it for the whole cluster when a node restarts; prefer the environment or a file, because all users of a host can see flags",
    commands: NODES_AND_SUPERVISORS,
    defaultText: "none",
    secret: true,
  },
  openSentinel: {
    type: "boolean",
    group: "Security",
    help: "let clients use SENTINEL and subscribe to its events without logging in, which shows them the nodes' addresses but no data",
    commands: NODES_AND_SUPERVISORS,
    default: false,
  },
  insecure: {
    type: "boolean",
    group: "Security",
    help: "allow listening on non-loopback addresses without TLS between nodes, or without passwords or client certificates; for trusted networks only",
    commands: NODES_AND_SUPERVISORS,
    default: false,
  },
  console: {
    type: "choice",
    group: "Security",
    help: "serve the browser console on the HTTP port; with protected, users on other hosts see only the cluster's status unless they have a password or a client certificate",
    commands: NODES_AND_SUPERVISORS,
    choices: ["no", "protected", "yes"],
    default: "protected",
  },
  consoleHosts: {
    type: "text",
    group: "Security",
    help: "comma-separated host names under which the console may be opened, besides the node's host, localhost and IP addresses",
    commands: NODES_AND_SUPERVISORS,
    defaultText: "none",
  },
  enableDebugCommand: {
    type: "choice",
    group: "Security",
    help: "allow DEBUG SLEEP and DEBUG SET-ACTIVE-EXPIRE for no client (no), clients on this host (local) or all clients (yes)",
    commands: NODES_AND_SUPERVISORS,
    choices: ["no", "local", "yes"],
    default: "no",
  },
  logRequests: {
    type: "boolean",
    group: "Logs",
    help: "log every gRPC call at level info, with its method, key length, result and duration",
    commands: NODES_AND_SUPERVISORS,
    default: false,
  },
  logLevel: {
    type: "choice",
    group: "Logs",
    help: "minimum level of log messages",
    commands: NODES_AND_SUPERVISORS,
    choices: ["debug", "info", "warn", "error"],
    default: "info",
  },
  logFormat: {
    type: "choice",
    group: "Logs",
    help: "format of warnings and errors on standard error; the log file is always JSON",
    commands: ["node"],
    choices: ["text", "json"],
    default: "text",
  },
  ...parameterRows(),
};

export const settingNames = (command?: CommandName): SettingName[] =>
  (Object.keys(SETTINGS) as SettingName[]).filter(
    (name) => command === undefined || SETTINGS[name].commands.includes(command),
  );

/** `cacheMib` → `--cache-mib`. */
export const flagName = (name: SettingName): string => flagOf(name);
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

/** Returns the flag in commander's syntax, such as `--cache-mib <number>`. */
export function flagUsage(name: SettingName): string {
  const { type } = SETTINGS[name];
  return type === "boolean" ? flagName(name) : `${flagName(name)} ${PLACEHOLDERS[type]}`;
}

export function helpOf(name: SettingName, command: CommandName): string {
  const setting: Setting = SETTINGS[name];
  return command === "node" ? setting.help : (setting.startHelp ?? setting.help);
}

/** Describes the setting's default. Returns undefined if the setting has none. */
export function defaultText(name: SettingName, command: CommandName): string | undefined {
  const setting: Setting = SETTINGS[name];
  if (setting.default !== undefined) return String(setting.default);
  return command === "node" ? setting.defaultText : (setting.startDefaultText ?? setting.defaultText);
}
