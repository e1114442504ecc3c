import { createHash } from "node:crypto";
import { isIPv6 } from "node:net";
import { z } from "zod";
import {
  type ClusterId,
  clusterId,
  GROUPS_PER_NODE_MAX,
  isHexId,
  NODES_MAX,
  type NodeId,
  nodeId,
  REPLICAS_PER_GROUP_MAX,
  SherdError,
  SLOT_COUNT,
} from "../core/base/index.ts";
import { type NodeAddresses, PRESETS, type Preset } from "../core/replication/cluster/index.ts";
import { hiddenDifferenceOf } from "../platform/invisible-characters.ts";
import { readTextFile } from "../platform/text-file.ts";
import { checkMachine, machineSchema } from "./machine-name.ts";
import { YamlText } from "./yaml-text.ts";

/** The default ports of a node in a cluster file. `sherd start` uses them for its first node. */
export const DEFAULT_PORTS = {
  respPort: 6379,
  clusterPort: 7379,
  grpcPort: 7000,
  peerPort: 7100,
  httpPort: 7080,
} as const;

export type PortName = keyof typeof DEFAULT_PORTS;
export const PORT_NAMES: readonly PortName[] = ["respPort", "clusterPort", "grpcPort", "peerPort", "httpPort"];

/** The failure domains of a node. The settings of the same names override those in a cluster file. */
export interface Labels {
  readonly machine?: string | undefined;
  readonly zone?: string | undefined;
}

/** A node in the cluster file. */
export interface ClusterFileNode extends NodeAddresses, Labels {
  readonly name: string;
  /** True if the node joined later and took no part in the bootstrap. */
  readonly joined?: true | undefined;
}

/**
 * The names of the nodes on which each group starts, with its preferred leader first. The file has the result of the
 * placement, so that the bootstrap depends neither on labels, which change, nor on a release's placement function.
 */
export interface Assignment {
  readonly meta: readonly string[];
  /** If there are more shards than lists, the lists repeat. */
  readonly shards: readonly (readonly string[])[];
}

/** Keeps the file of a cluster with many shards small enough for a request to a host agent. */
export const ASSIGNED_SHARDS_MAX = 1_024;

/** The file that all nodes of a cluster start from. Only addresses and labels may change after the bootstrap. */
export interface ClusterFile {
  /** 40 lower-case hex digits, chosen at random when the file is created. */
  readonly cluster: string;
  /** Chooses the settings of the first cluster map. It is undefined for `cluster`, and has no effect on a cluster that exists. */
  readonly preset?: Preset | undefined;
  readonly shards: number;
  readonly replicas: number;
  readonly nodes: readonly ClusterFileNode[];
  /** Without it, the replicas are dealt out to the nodes in the order of their names. */
  readonly assignment?: Assignment | undefined;
  /** True if a node with an empty directory must wait to be admitted, unless it has a permit to bootstrap. */
  readonly begun?: true | undefined;
  /** Until this time, in ISO 8601, all nodes have that permit. It is for deployments that cannot run a command once. */
  readonly bootstrapUntil?: string | undefined;
  /** The cluster's RESP port, if `sherd start` runs its proxy there. The nodes ignore it. */
  readonly proxyPort?: number | undefined;
}

/** A name that is safe as a directory name, such as the name of a node or cluster. */
export const nameSchema: z.ZodType<string> = z
  .string()
  .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/, "1 to 63 letters, digits, dots, dashes or underscores");
const port = z.int().min(1).max(65_535);
/** The maximum length of a DNS name. It is below NODE_HOST_BYTES_MAX. */
const HOST_BYTES_MAX = 253;
/** An address to listen on. It may be a wildcard address. */
export const listenSchema: z.ZodType<string> = z
  .string()
  .max(HOST_BYTES_MAX, `at most ${HOST_BYTES_MAX} characters`)
  .regex(/^[A-Za-z0-9:._-]+$/, "a host name or an IP address")
  .refine((text) => !text.includes(":") || isIPv6(text), "a host name or an IP address, without a port");
/** An address that other nodes and clients connect to. */
export const hostSchema: z.ZodType<string> = listenSchema.refine(
  (text) => text !== "0.0.0.0" && text !== "::",
  "an address that other hosts can reach",
);

export const nodeSchema: z.ZodType<ClusterFileNode> = z.strictObject({
  name: nameSchema,
  host: hostSchema,
  machine: machineSchema.optional(),
  zone: nameSchema.optional(),
  respPort: port.default(DEFAULT_PORTS.respPort),
  clusterPort: port.default(DEFAULT_PORTS.clusterPort),
  grpcPort: port.default(DEFAULT_PORTS.grpcPort),
  peerPort: port.default(DEFAULT_PORTS.peerPort),
  httpPort: port.default(DEFAULT_PORTS.httpPort),
  joined: z.literal(true).optional(),
});

const groupSchema = z.array(nameSchema).min(1).max(REPLICAS_PER_GROUP_MAX);

type AddProblem = (path: (string | number)[], message: string) => void;

export const clusterFileSchema: z.ZodType<ClusterFile> = z
  .strictObject({
    cluster: z.string().refine(isHexId, "40 lower-case hex digits"),
    preset: z
      .enum([...PRESETS, "cluster"])
      .transform((name) => (name === "cluster" ? undefined : name))
      .optional(),
    shards: z.int().min(1).max(SLOT_COUNT),
    replicas: z.int().min(1).max(REPLICAS_PER_GROUP_MAX),
    nodes: z.array(nodeSchema).min(1).max(NODES_MAX),
    assignment: z
      .strictObject({ meta: groupSchema, shards: z.array(groupSchema).min(1).max(ASSIGNED_SHARDS_MAX) })
      .optional(),
    begun: z.literal(true).optional(),
    bootstrapUntil: z.iso.datetime({ offset: true }).optional(),
    proxyPort: port.optional(),
  })
  .superRefine((file, context) => {
    const addProblem: AddProblem = (path, message) => {
      context.addIssue({ code: "custom", path, message });
    };
    if (file.replicas > file.nodes.length) {
      addProblem(
        ["replicas"],
        `${file.replicas} replicas need ${file.replicas} nodes, but there are only ${file.nodes.length}`,
      );
    }
    // The meta group can add one replica to each node.
    const groupsPerNode = shardsPerNodeOf(file) + 1;
    if (groupsPerNode > GROUPS_PER_NODE_MAX) {
      addProblem(["shards"], `a node would hold ${groupsPerNode} replicas, but the limit is ${GROUPS_PER_NODE_MAX}`);
    }
    const names = new Set<string>();
    const sockets = new Map<string, string>();
    for (const [at, node] of file.nodes.entries()) {
      if (names.has(node.name)) addProblem(["nodes", at, "name"], `the node name ${node.name} is used twice`);
      names.add(node.name);
      for (const which of PORT_NAMES) {
        const socket = `${node.host}:${node[which]}`;
        const holder = sockets.get(socket);
        if (holder !== undefined) addProblem(["nodes", at, which], `${socket} is already ${holder}`);
        sockets.set(socket, `${which} of ${node.name}`);
      }
    }
    checkZones(file, addProblem);
    checkAssignment(file, addProblem);
  });

/** Returns the number of shards on the node that starts with the most. */
function shardsPerNodeOf({ shards, replicas, nodes, assignment }: ClusterFile): number {
  if (assignment === undefined) return Math.ceil((shards * replicas) / nodes.length);
  const counts = new Map<string, number>();
  for (const [at, names] of assignment.shards.entries()) {
    const uses = Math.ceil((shards - at) / assignment.shards.length);
    for (const name of names) counts.set(name, (counts.get(name) ?? 0) + uses);
  }
  return Math.max(...counts.values());
}

/** Placement considers zones first, so a machine in two zones could get two replicas of a shard. */
function checkZones({ nodes }: ClusterFile, addProblem: AddProblem): void {
  for (const [at, { name, machine, zone }] of nodes.entries()) {
    const first = nodes.find((node) => machine !== undefined && node.machine === machine);
    if (first === undefined || first.zone === zone) continue;
    addProblem(["nodes", at], `${first.name} and ${name} are on the machine ${machine}, so they need the same zone`);
  }
}

/** Reports only the first problem, because one edit of the file usually affects many groups. */
function checkAssignment(file: ClusterFile, addProblem: AddProblem): void {
  if (file.assignment === undefined) return;
  const known = new Set(originalNodesOf(file).map(({ name }) => name));
  const { meta, shards } = file.assignment;
  for (const [at, names] of [meta, ...shards].entries()) {
    const refuse = (why: string): void =>
      addProblem(
        at === 0 ? ["assignment", "meta"] : ["assignment", "shards", at - 1],
        `${why} (undo the edit, or run \`sherd plan\` again for a new cluster)`,
      );
    const unknown = names.find((name) => !known.has(name));
    if (unknown !== undefined) return refuse(`${unknown} is not one of the initial nodes`);
    if (new Set(names).size < names.length) return refuse("a node is listed twice");
    if (at > 0 && names.length !== file.replicas)
      return refuse(`the list must have one node for each of ${file.replicas} replicas`);
  }
}

/** Formats a path within the file, such as `nodes[1].respPort`. */
function formatPath(path: readonly PropertyKey[]): string {
  let text = "";
  for (const step of path) {
    if (typeof step === "number") text += `[${step}]`;
    else text += text === "" ? String(step) : `.${String(step)}`;
  }
  return text;
}

const described = ({ path, message }: z.core.$ZodIssue): string =>
  path.length === 0 ? message : `${formatPath(path)}: ${message}`;

/** Lists every validation problem with its path. */
export const describeIssues = ({ issues }: z.ZodError): string => issues.map(described).join("; ");

/** Validates a cluster file. `from` names its source in errors. */
export function checkClusterFile(value: unknown, from: string): ClusterFile {
  const result = clusterFileSchema.safeParse(value);
  if (result.success) return result.data;
  throw new SherdError("SHERD_CLUSTER_FILE", `${from}: ${describeIssues(result.error)}.`);
}

/**
 * Validates a host given in `option`. A `listen` host may be a wildcard address, and a `reach` host may not. Throws
 * SHERD_CONFIG_INVALID.
 */
export function checkHost(text: string, option: string, use: "reach" | "listen"): void {
  checkOption(use === "listen" ? listenSchema : hostSchema, text, option);
}

/** Validates a name given in `option`. Throws SHERD_CONFIG_INVALID. */
function checkName(text: string, option: string): void {
  checkOption(nameSchema, text, option);
}

/** Validates the settings `zone` and `machine`. Throws SHERD_CONFIG_INVALID. */
export function checkLabels({ zone, machine }: Labels): void {
  if (zone !== undefined) checkName(zone, "--zone");
  if (machine !== undefined) checkMachine(machine, "--machine");
}

function checkOption(schema: z.ZodType<string>, text: string, option: string): void {
  const result = schema.safeParse(text);
  if (result.success) return;
  throw new SherdError("SHERD_CONFIG_INVALID", `${option} ${quoted(text)}: ${describeIssues(result.error)}.`);
}

const SHOWN_MAX = 64;
const quoted = (text: string): string =>
  JSON.stringify(text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}...` : text);

/** Throws SHERD_CLUSTER_FILE with the line and column of every problem. */
export function parseClusterFile(text: string, from: string): ClusterFile {
  const json = new YamlText(text, from, "JSON");
  if (json.problems.length > 0) throw refused(json.problems);
  const result = clusterFileSchema.safeParse(json.document.toJS());
  if (result.success) return result.data;
  throw refused(
    result.error.issues.map((issue) => {
      const value = json.document.getIn(issue.path);
      const oddity = typeof value === "string" ? hiddenDifferenceOf(value) : undefined;
      return `${json.placeOf(issue.path)}: ${described(issue)}${oddity === undefined ? "" : ` (${oddity})`}`;
    }),
  );
}

const refused = (problems: readonly string[]): SherdError =>
  new SherdError("SHERD_CLUSTER_FILE", `${problems.join("; ")}.`);

export function readClusterFile(path: string): ClusterFile {
  return parseClusterFile(readTextFile(path, { code: "SHERD_CLUSTER_FILE" }), path);
}

/** Formats the file with one node per line, so that it is easy to read and edit. */
export function formatClusterFile(file: ClusterFile): string {
  const nodes = file.nodes.map((node) => `    ${JSON.stringify(node)}`).join(",\n");
  const begun = file.begun === true ? '  "begun": true,\n' : "";
  const until = file.bootstrapUntil === undefined ? "" : `  "bootstrapUntil": "${file.bootstrapUntil}",\n`;
  const preset = file.preset === undefined ? "" : `  "preset": "${file.preset}",\n`;
  const proxy = file.proxyPort === undefined ? "" : `  "proxyPort": ${file.proxyPort},\n`;
  return `{\n  "cluster": "${file.cluster}",\n${begun}${until}${preset}${proxy}  "shards": ${file.shards},\n  "replicas": ${file.replicas},\n  "nodes": [\n${nodes}\n  ]${formatAssignment(file)}\n}\n`;
}

function formatAssignment({ assignment }: ClusterFile): string {
  if (assignment === undefined) return "";
  const shards = assignment.shards.map((names) => `      ${JSON.stringify(names)}`).join(",\n");
  return `,\n  "assignment": {\n    "meta": ${JSON.stringify(assignment.meta)},\n    "shards": [\n${shards}\n    ]\n  }`;
}

export function nodeOfFile(file: ClusterFile, wanted: string, from: string): ClusterFileNode {
  const found = file.nodes.find((node) => node.name === wanted);
  if (found !== undefined) return found;
  const names = file.nodes.map((node) => node.name).join(", ");
  throw new SherdError("SHERD_CLUSTER_FILE", `${from} has no node called ${wanted}; it has ${names}.`);
}

export function addressesOf(node: ClusterFileNode): NodeAddresses {
  const { name: _, joined: _joined, machine: _machine, zone: _zone, ...addresses } = node;
  return addresses;
}

const hexDigest = (text: string): string => createHash("sha256").update(text).digest("hex").slice(0, 40);

/** Returns the nodes that bootstrapped the cluster. */
export const originalNodesOf = ({ nodes }: Pick<ClusterFile, "nodes">): readonly ClusterFileNode[] =>
  nodes.filter(({ joined }) => joined === undefined);

/** Returns a join token derived from the cluster file. It proves that a node has the file, which is kept private. */
export const joinTokenOf = (cluster: string): string => hexDigest(`join ${cluster}`);

/** Returns the id of an original node. It depends only on the cluster and the name, so it survives address changes. */
export const nodeIdOf = (file: Pick<ClusterFile, "cluster">, nodeName: string): NodeId =>
  nodeId(hexDigest(`${file.cluster} ${nodeName}`));

/**
 * Returns the cluster id that nodes compare in their handshake. It covers every input of the bootstrap plan, but no
 * addresses or labels. Nodes whose files differ in the shards, nodes or assignment therefore reject each other, instead
 * of electing leaders in groups whose membership they disagree on.
 */
export function clusterIdOf(file: ClusterFile): ClusterId {
  const names = originalNodesOf(file)
    .map((node) => node.name)
    .sort();
  const assigned = file.assignment === undefined ? [] : [file.assignment.meta, file.assignment.shards];
  const preset = file.preset === undefined ? [] : [file.preset];
  return clusterId(
    hexDigest(JSON.stringify([file.cluster, file.shards, file.replicas, names, ...assigned, ...preset])),
  );
}

/** The port number that lets the operating system pick a free port. */
export const ANY_PORT = 0;

/** Returns the ports of the node at index `at` on its host, given the ports of the first node. */
export function portsFrom<Ports extends Partial<Record<PortName, number>>>(ports: Ports, at: number): Ports {
  const moved: Partial<Record<PortName, number>> = {};
  for (const which of PORT_NAMES) {
    const base = ports[which];
    if (base !== undefined) moved[which] = base === ANY_PORT ? base : base + at;
  }
  return moved as Ports;
}
