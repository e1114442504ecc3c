import { randomBytes } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { SherdError } from "../core/base/index.ts";
import { lockDirectory } from "../platform/disk/index.ts";
import { isChangedMark } from "./changed-mark.ts";
import {
  type ClusterFile,
  type ClusterFileNode,
  checkClusterFile,
  checkHost,
  DEFAULT_PORTS,
  formatClusterFile,
  PORT_NAMES,
  type PortName,
  readClusterFile,
} from "./cluster-file.ts";
import { usingDirectory } from "./data-directory.ts";
import { BESIDE, ensureDirectory, writeFileDurably } from "./durable-file.ts";
import { LOCK_DIRECTORY, wasRemoved } from "./identity.ts";
import { ANY_PORT, withFreePorts } from "./ports.ts";

export const LOCAL_NODES_DEFAULT = 3;
export const SHARDS_DEFAULT = 5;
export const REPLICAS_DEFAULT = 3;
const CLUSTER_FILE = "cluster.json";
const LOOPBACK = "127.0.0.1";

/** What `sherd start` was asked for; undefined: as it was, or the default. */
export interface LocalClusterOptions {
  readonly data: string;
  readonly nodes?: number | undefined;
  readonly shards?: number | undefined;
  readonly replicas?: number | undefined;
  readonly host?: string | undefined;
  /** Where the nodes listen, if not on `host`. */
  readonly listen?: string | undefined;
  /** Of the first node; node i adds i. With 0, each node gets a free port. */
  readonly ports: Partial<Record<PortName, number>>;
}

export interface LocalCluster {
  /** Without the nodes that were removed. */
  readonly file: ClusterFile;
  readonly path: string;
  /** False: its data was there. */
  readonly created: boolean;
  /** Makes the file durable. Called when nothing speaks against a start any more. */
  save(): Promise<void>;
  release(): Promise<void>;
}

/**
 * The cluster whose data lies in `options.data`, locked for this process: made, or found and given the addresses that
 * were asked for. Throws coded errors: in use, foreign files, a shape other than it began with.
 */
export async function openLocalCluster(options: LocalClusterOptions): Promise<LocalCluster> {
  if (options.host !== undefined) checkHost(options.host, "--host", "reach");
  const path = join(options.data, CLUSTER_FILE);
  return usingDirectory(options.data, async () => {
    checkForeign(options.data);
    ensureDirectory(options.data);
    const lock = await lockDirectory(options.data);
    try {
      const found = existsSync(path) ? readClusterFile(path) : undefined;
      const asked = found === undefined ? newCluster(options) : sameCluster(found, options, path);
      const nodes = await withFreePorts(asked.nodes, options.listen);
      const file = checkClusterFile({ ...asked, nodes }, found === undefined ? "The cluster" : path);
      const save = (): Promise<void> =>
        usingDirectory(options.data, () => writeFileDurably(path, formatClusterFile(file)));
      const running = { ...file, nodes: runningOf(file, options.data) };
      return { file: running, path, created: found === undefined, save, release: () => lock.release() };
    } catch (error) {
      await lock.release();
      throw error;
    }
  });
}

function checkForeign(data: string): void {
  if (!existsSync(data) || existsSync(join(data, CLUSTER_FILE))) return;
  const ours = (name: string): boolean =>
    name === LOCK_DIRECTORY || name === CLUSTER_FILE + BESIDE || isChangedMark(name);
  const foreign = readdirSync(data).filter((name) => !ours(name));
  if (foreign.length === 0) return;
  throw new SherdError("SHERD_DATA_FOREIGN_FILE", `${data} has no ${CLUSTER_FILE}, but holds ${foreign[0]}.`);
}

function newCluster(options: LocalClusterOptions): ClusterFile {
  const count = options.nodes ?? LOCAL_NODES_DEFAULT;
  return {
    cluster: randomBytes(20).toString("hex"),
    shards: options.shards ?? SHARDS_DEFAULT,
    // Who asks for more replicas than nodes is told; who only asks for fewer nodes gets what they can hold.
    replicas: options.replicas ?? Math.min(REPLICAS_DEFAULT, count),
    nodes: Array.from({ length: count }, (_, at) => ({
      name: `node-${at + 1}`,
      host: options.host ?? LOOPBACK,
      ...portsFrom({ ...DEFAULT_PORTS, ...options.ports }, at),
    })),
  };
}

function sameCluster(found: ClusterFile, options: LocalClusterOptions, path: string): ClusterFile {
  const shape = [
    ["--shards", found.shards, options.shards],
    ["--replicas", found.replicas, options.replicas],
  ] as const;
  for (const [flag, has, asked] of shape) {
    if (asked === undefined || asked === has) continue;
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `The cluster in ${path} began with ${flag} ${has}, so it cannot start with ${flag} ${asked}: leave the option out, or choose another --data.`,
    );
  }
  const running = runningOf(found, options.data).length;
  const wanted = options.nodes ?? running;
  if (wanted < running) {
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `The cluster in ${path} has ${running} nodes, not ${wanted}: take nodes out with \`sherd cluster remove\` while it runs, or leave --nodes out.`,
    );
  }
  const nodes = found.nodes.map((node, at) => ({
    ...node,
    ...(options.host === undefined ? {} : { host: options.host }),
    ...portsFrom(options.ports, at),
  }));
  for (let more = wanted - running; more > 0; more -= 1) nodes.push(newNode(nodes));
  return { ...found, nodes };
}

/** One more node of a cluster that is there. Its directory must not be that of one that was removed. */
function newNode(nodes: readonly ClusterFileNode[]): ClusterFileNode {
  const first = nodes[0] as ClusterFileNode;
  const ports = Object.fromEntries(PORT_NAMES.map((which) => [which, first[which]])) as Record<PortName, number>;
  return { name: `node-${nodes.length + 1}`, host: first.host, ...portsFrom(ports, nodes.length), joined: true };
}

/** Removed ones stay in the file: their names and ports are not given again. */
const runningOf = ({ nodes }: ClusterFile, data: string): readonly ClusterFileNode[] =>
  nodes.filter(({ name }) => !wasRemoved(join(data, name)));

/** Ports of the node that stands `at` places behind the first one on its host. */
export function portsFrom<Ports extends Partial<Record<PortName, number>>>(ports: Ports, at: number): Ports {
  const moved: Partial<Record<PortName, number>> = {};
  for (const which of PORT_NAMES) {
    const base = ports[which];
    if (base !== undefined) moved[which] = base === ANY_PORT ? base : base + at;
  }
  return moved as Ports;
}
