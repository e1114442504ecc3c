import { randomBytes } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { SherdError } from "../core/base/index.ts";
import {
  decodeMap,
  membershipOf,
  RESP_PORT_MODES,
  type RespPortMode,
  SAVED_MAP_FILE,
} from "../core/replication/cluster/index.ts";
import {
  ANY_PORT,
  type ClusterFile,
  type ClusterFileNode,
  checkClusterFile,
  checkHost,
  DEFAULT_PORTS,
  formatClusterFile,
  PORT_NAMES,
  type PortName,
  portsFrom,
  readClusterFile,
} from "../planning/cluster-file.ts";
import { defaultShards, type PresetName, presetFieldOf } from "../planning/preset.ts";
import { belongsToVolume, lockDirectory } from "../platform/disk/index.ts";
import { grantBootstrapPermit, isBootstrapPermit } from "./bootstrap-permit.ts";
import { usingDirectory } from "./data-directory.ts";
import { ensureDirectory, syncDirectory, TEMP_SUFFIX, writeFileDurably, writePrivateFile } from "./durable-file.ts";
import { LOCK_DIRECTORY, wasRemoved } from "./identity.ts";
import { isMembershipMarker } from "./membership-marker.ts";
import { withFreePorts } from "./ports.ts";

export const LOCAL_NODES_DEFAULT = 3;
export const REPLICAS_DEFAULT = 3;
const CLUSTER_FILE = "cluster.json";
/** An empty file with this prefix records `respPortMode`. The cluster file must stay readable for older releases. */
const MODE_FILE_PREFIX = "resp-port-mode-";
const LOOPBACK = "127.0.0.1";

/** The options of `sherd start`. An undefined option keeps its previous value, or gets its default in a new cluster. */
export interface LocalClusterOptions {
  readonly data: string;
  readonly nodes?: number | undefined;
  readonly shards?: number | undefined;
  readonly replicas?: number | undefined;
  readonly host?: string | undefined;
  /** The address that the nodes listen on, if it differs from `host`. */
  readonly listen?: string | undefined;
  /** It is ignored if the cluster exists. */
  readonly preset?: PresetName | undefined;
  /** It is kept for later starts if it is `single`, or if the cluster has the preset `redis`. */
  readonly respPortMode?: RespPortMode | undefined;
  /** The ports of the first node. Each further node adds 1. With 0, each node gets a free port. */
  readonly ports: Partial<Record<PortName, number>>;
  /**
   * Set if the caller runs a proxy on the file's `proxyPort`. That port is then the given RESP port, and the nodes have the
   * following ones. A new cluster gets such a port only with `inNewCluster`, and only if it presents itself as one server.
   */
  readonly proxy?: { readonly inNewCluster: boolean } | undefined;
}

export interface LocalCluster {
  /** The cluster file without the removed nodes. */
  readonly file: ClusterFile;
  readonly path: string;
  /** The present number of shards, which differs from the file's after resharding. */
  readonly shards: number;
  /** The present number of replicas per shard. */
  readonly replicas: number;
  /** False if the cluster already existed. */
  readonly created: boolean;
  /** The given or remembered mode, if any. */
  readonly respPortMode: RespPortMode | undefined;
  /** Durably writes the cluster file, the mode, and the permit of a new cluster. Call it after all checks for the start have passed. */
  save(): Promise<void>;
  release(): Promise<void>;
}

/**
 * Locks `options.data` and returns the cluster in it. It plans a new cluster, or applies the requested addresses to the
 * existing one. Throws a coded error if the directory is in use, contains foreign files, or holds a cluster with other
 * numbers of shards or replicas.
 */
export async function openLocalCluster(options: LocalClusterOptions): Promise<LocalCluster> {
  if (options.host !== undefined) checkHost(options.host, "--host", "reach");
  const path = join(options.data, CLUSTER_FILE);
  return usingDirectory(options.data, async () => {
    checkForeign(options.data);
    ensureDirectory(options.data, { mode: 0o700 });
    const lock = await lockDirectory(options.data);
    try {
      const found = existsSync(path) ? readClusterFile(path) : undefined;
      const asked = found === undefined ? newCluster(options) : sameCluster(found, options, path);
      const placed = await withPickedPorts(asked, options.listen);
      const origin = found === undefined ? "The cluster" : path;
      const from =
        placed.proxyPort === undefined ? origin : `${origin}, whose nodes have the RESP ports after the proxy's`;
      const file = checkClusterFile({ ...placed, begun: true }, from);
      const respPortMode =
        options.respPortMode ?? RESP_PORT_MODES.find((mode) => existsSync(modePath(options.data, mode)));
      const keepsMode = respPortMode === "single" || file.preset !== undefined;
      const save = (): Promise<void> =>
        usingDirectory(options.data, () => {
          saveMode(options.data, keepsMode ? respPortMode : undefined);
          // The permit comes first, because a start that finds the cluster file gives none.
          if (found === undefined) grantBootstrapPermit(options.data, file);
          writePrivateFile(path, formatClusterFile(file));
        });
      const running = { ...file, nodes: remainingNodesOf(file, options.data) };
      return {
        file: running,
        path,
        ...currentShapeOf(file, options.data),
        respPortMode,
        created: found === undefined,
        save,
        release: () => lock.release(),
      };
    } catch (error) {
      await lock.release();
      throw error;
    }
  });
}

async function withPickedPorts(file: ClusterFile, listen: string | undefined): Promise<ClusterFile> {
  const { proxyPort } = file;
  const proxy = proxyPort === undefined ? [] : [{ ...(file.nodes[0] as ClusterFileNode), respPort: proxyPort }];
  const placed = await withFreePorts([...file.nodes, ...proxy], listen);
  const nodes = placed.slice(0, file.nodes.length);
  return proxyPort === undefined ? { ...file, nodes } : { ...file, nodes, proxyPort: placed.at(-1)?.respPort };
}

/** Returns the ports of the first node, if the proxy has the given RESP port. */
function behindProxy<Ports extends LocalClusterOptions["ports"]>(ports: Ports): Ports {
  const { respPort } = ports;
  return respPort === undefined || respPort === ANY_PORT ? ports : { ...ports, respPort: respPort + 1 };
}

const modePath = (data: string, mode: RespPortMode): string => join(data, MODE_FILE_PREFIX + mode);

function saveMode(data: string, mode: RespPortMode | undefined): void {
  if (mode !== undefined) writeFileDurably(modePath(data, mode), "");
  for (const other of RESP_PORT_MODES) {
    if (other === mode || !existsSync(modePath(data, other))) continue;
    rmSync(modePath(data, other));
    syncDirectory(data);
  }
}

function checkForeign(data: string): void {
  if (!existsSync(data) || existsSync(join(data, CLUSTER_FILE))) return;
  const ours = (name: string): boolean =>
    name === LOCK_DIRECTORY ||
    name === CLUSTER_FILE + TEMP_SUFFIX ||
    name.startsWith(MODE_FILE_PREFIX) ||
    isBootstrapPermit(name) ||
    isMembershipMarker(name);
  const foreign = readdirSync(data).filter((name) => !ours(name) && !belongsToVolume(name));
  if (foreign.length === 0) return;
  throw new SherdError("SHERD_DATA_FOREIGN_FILE", `${data} has no ${CLUSTER_FILE}, but contains ${foreign[0]}.`);
}

function newCluster(options: LocalClusterOptions): ClusterFile {
  const count = options.nodes ?? LOCAL_NODES_DEFAULT;
  const preset = presetFieldOf(options.preset);
  const isOneServer = options.respPortMode === undefined ? preset === "redis" : options.respPortMode === "single";
  const hasProxy = options.proxy?.inNewCluster === true && isOneServer;
  const ports = { ...DEFAULT_PORTS, ...options.ports };
  // The default is capped at the number of nodes. An explicit value above that number is an error.
  const replicas = options.replicas ?? Math.min(REPLICAS_DEFAULT, count);
  return {
    cluster: randomBytes(20).toString("hex"),
    ...(preset !== undefined && { preset }),
    ...(hasProxy && { proxyPort: ports.respPort }),
    shards: options.shards ?? defaultShards(preset, count, replicas),
    replicas,
    nodes: Array.from({ length: count }, (_, at) => ({
      name: `node-${at + 1}`,
      host: options.host ?? LOOPBACK,
      ...portsFrom(hasProxy ? behindProxy(ports) : ports, at),
    })),
  };
}

/**
 * Returns the current numbers of shards and replicas, from the newest cluster map that a node has saved. The cluster file
 * has only the original numbers.
 */
function currentShapeOf(file: ClusterFile, data: string): Pick<LocalCluster, "shards" | "replicas"> {
  let newest = { version: 0, shards: file.shards, replicas: file.replicas };
  for (const { name } of file.nodes) {
    const path = join(data, name, SAVED_MAP_FILE);
    try {
      const map = decodeMap(readFileSync(path), path);
      if (map.version > newest.version)
        newest = { version: map.version, shards: map.shards.length, replicas: membershipOf(map).copies };
    } catch {
      // A node has no map before its first start. It reports an unreadable one itself, and the other nodes must still
      // start.
    }
  }
  return { shards: newest.shards, replicas: newest.replicas };
}

function sameCluster(found: ClusterFile, options: LocalClusterOptions, path: string): ClusterFile {
  const { shards, replicas } = currentShapeOf(found, options.data);
  // The original numbers are accepted too, so that a service definition need not change with the cluster.
  if (options.shards !== undefined && options.shards !== found.shards && options.shards !== shards) {
    const now = shards === found.shards ? "" : ` and has ${shards} now`;
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `The cluster in ${path} was created with --shards ${found.shards}${now}, so it cannot start with --shards ${options.shards}: omit the option, and then run \`sherd cluster reshard --shards ${options.shards}\`.`,
    );
  }
  if (options.replicas !== undefined && options.replicas !== found.replicas && options.replicas !== replicas) {
    const now = replicas === found.replicas ? "" : ` and has ${replicas} now`;
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `The cluster in ${path} was created with --replicas ${found.replicas}${now}, so it cannot start with --replicas ${options.replicas}: omit the option, and then run \`sherd cluster replicas ${options.replicas}\`.`,
    );
  }
  const running = remainingNodesOf(found, options.data).length;
  const wanted = options.nodes ?? running;
  if (wanted < running) {
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `The cluster in ${path} has ${running} nodes, not ${wanted}: remove nodes with \`sherd cluster remove\` while it runs, or omit --nodes.`,
    );
  }
  const hasProxy = options.proxy !== undefined && found.proxyPort !== undefined;
  const nodes = found.nodes.map((node, at) => ({
    ...node,
    ...(options.host === undefined ? {} : { host: options.host }),
    ...portsFrom(hasProxy ? behindProxy(options.ports) : options.ports, at),
  }));
  for (let more = wanted - running; more > 0; more -= 1) nodes.push(newNode(nodes));
  const { respPort } = options.ports;
  if (respPort === undefined || found.proxyPort === undefined) return { ...found, nodes };
  return { ...found, nodes, proxyPort: hasProxy ? respPort : undefined };
}

/**
 * Returns a new node for an existing cluster. Its name, and so its directory, differs from that of any removed node.
 */
function newNode(nodes: readonly ClusterFileNode[]): ClusterFileNode {
  const first = nodes[0] as ClusterFileNode;
  const ports = Object.fromEntries(PORT_NAMES.map((which) => [which, first[which]])) as Record<PortName, number>;
  return { name: `node-${nodes.length + 1}`, host: first.host, ...portsFrom(ports, nodes.length), joined: true };
}

/**
 * Returns the nodes that were not removed. Removed nodes stay in the file so that their names and ports are not reused.
 */
const remainingNodesOf = ({ nodes }: ClusterFile, data: string): readonly ClusterFileNode[] =>
  nodes.filter(({ name }) => !wasRemoved(join(data, name)));
