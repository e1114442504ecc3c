import { randomBytes } from "node:crypto";
import * as nodeFs from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import {
  type BootCounter,
  bootCounter,
  type ClusterId,
  clusterId,
  type DirectoryId,
  directoryId,
  isHexId,
  LEVEL_1,
  LEVEL_NEWEST,
  type NodeId,
  nodeId,
  SherdError,
} from "../core/base/index.ts";
import {
  type ClusterMap,
  emptyMap,
  NEW_DIRECTORY,
  OUTDATED,
  type RecordedLevels,
} from "../core/replication/cluster/index.ts";
import { STARTS_MAX, type Starts, withStart } from "../core/transport/index.ts";
import { type ClusterFile, clusterIdOf, describeIssues, nodeIdOf, originalNodesOf } from "../planning/cluster-file.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { clusterMapSchema, clusterMapToJson } from "../planning/plan-json.ts";
import { presetVariantsOf } from "../planning/preset.ts";
import { belongsToVolume } from "../platform/disk/index.ts";
import { skipsSyncs } from "../platform/syncs.ts";
import { ensureDirectory, type FileSystem, TEMP_SUFFIX, writeFileDurably } from "./durable-file.ts";
import { temporaryDataError } from "./temporary-directory.ts";

/** The subdirectory that holds the lock (see `platform/disk`). */
export const LOCK_DIRECTORY = "lock";
/** This file marks that all replicas of the plan were created and started. A replica that is missing later was lost. */
export const BOOTSTRAPPED = "bootstrapped";
/** This file marks that the node was removed from its cluster and should not be restarted. */
export const REMOVED = "removed";
const IDENTITY_FILE = "identity.json";
/** A temporary node stores this in place of its identity, so no release can open its directory or a copy of it. */
const TEMPORARY_IDENTITY = '{ "temporary": true }\n';

/** The identity of a data directory, stored in `identity.json`. */
export interface Identity {
  /** The `cluster` field of the cluster file that the directory was created from. */
  readonly cluster: string;
  readonly node: NodeId;
  readonly name: string;
  /** A random id chosen at creation. It distinguishes this directory from a wiped one with the same node name. */
  readonly directory: DirectoryId;
  /** The number of this start. It is durable before the identity is returned. */
  readonly bootCounter: BootCounter;
  /** Earlier releases drop this field when they count a start, so the list never has a gap. */
  readonly starts: Starts;
  /**
   * The directory's format levels. `directoryLevel` is stored in the field `format`, which older releases check. So
   * they reject a directory whose level they do not know.
   */
  readonly levels: RecordedLevels;
  /**
   * The bootstrap plan. It is stored so that a later version or an edited file cannot bootstrap the groups differently.
   */
  readonly plan: ClusterMap;
}

const hexId = z.string().refine(isHexId, "40 lower-case hex digits");
const level = z.int().min(LEVEL_1).max(LEVEL_NEWEST);
const identitySchema = z.object({
  format: level,
  least: level.default(LEVEL_1),
  without: z.array(hexId.transform(nodeId)).default([]),
  created: level.optional(),
  cluster: hexId,
  node: hexId.transform(nodeId),
  name: z.string().min(1),
  directory: hexId.transform(directoryId),
  bootCounter: z.int().min(1).transform(bootCounter),
  starts: z.array(z.uint32()).max(STARTS_MAX).default([]),
  plan: clusterMapSchema,
});

/** Returns the paths inside a data directory. */
export const dataPaths = (
  path: string,
): { identity: string; log: string; store: string; logs: string; runFile: string; rescue: string } => ({
  identity: join(path, IDENTITY_FILE),
  log: join(path, "log"),
  store: join(path, "store"),
  logs: join(path, "logs"),
  runFile: join(path, "run.json"),
  rescue: join(path, "rescue"),
});

/** The error for a path that is not a node's data directory. It suggests the first few that are directly below it. */
export function notDataDirectory(path: string): SherdError {
  const isDirectory = nodeFs.statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
  const nodes = (isDirectory ? nodeFs.readdirSync(path).sort() : [])
    .map((name) => join(path, name))
    .filter((child) => nodeFs.existsSync(dataPaths(child).identity));
  const advice =
    nodes.length === 0
      ? "Pass the directory of one node, such as DIR/node-1 after `sherd start --data DIR`."
      : `Pass one of the node directories in it, such as ${nodes.slice(0, 3).join(" or ")}.`;
  return new SherdError("SHERD_CONFIG_INVALID", `${path} is not the data directory of a node.`, { advice });
}

export const wasRemoved = (path: string): boolean => nodeFs.existsSync(join(path, REMOVED));

/** Whether the cluster has refused the directory because it uses another copy of it. */
export function wasRefusedAsCopy(path: string): boolean {
  const marker = join(path, OUTDATED);
  return nodeFs.existsSync(marker) && nodeFs.readFileSync(marker, "utf8") === "SHERD_DATA_COPIED";
}

/**
 * Throws if the cluster has refused the directory as a copy. The cluster recognizes an outdated copy by its boot
 * counter. Every start raises that counter, so a supervisor's restarts would otherwise get the copy accepted.
 */
export function checkNotOutdated(path: string): void {
  const marker = join(path, OUTDATED);
  if (!nodeFs.existsSync(marker)) return;
  throw new SherdError(
    wasRefusedAsCopy(path) ? "SHERD_DATA_COPIED" : "SHERD_DATA_OLDER_COPY",
    `The cluster has refused ${path} at an earlier start. Delete ${marker} only if the directories of all nodes are copies from the same moment.`,
  );
}

/** Returns whether the directory's node has completed the bootstrap, and so may hold data. */
export const isBootstrapped = (path: string): boolean => nodeFs.existsSync(join(path, BOOTSTRAPPED));

/** Rejects a directory that contains files of another program. Call it before writing anything. */
export function checkForeign(path: string, fs: FileSystem = nodeFs): void {
  if (!fs.existsSync(path) || fs.existsSync(join(path, IDENTITY_FILE))) return;
  const ours = new Set(["log", "store", "logs", LOCK_DIRECTORY, IDENTITY_FILE + TEMP_SUFFIX]);
  const foreign = fs.readdirSync(path).filter((name) => !ours.has(name) && !belongsToVolume(name));
  if (foreign.length > 0) {
    throw new SherdError("SHERD_DATA_FOREIGN_FILE", `${path} has no ${IDENTITY_FILE}, but contains ${foreign[0]}.`);
  }
  // The identity is written first, so data without it means that the file was lost or was not copied.
  for (const part of ["log", "store"]) {
    const inside = join(path, part);
    if (fs.existsSync(inside) && !fs.readdirSync(inside).every(belongsToVolume)) {
      throw new SherdError("SHERD_DATA_FOREIGN_FILE", `${inside} contains files, but ${path} has no ${IDENTITY_FILE}.`);
    }
  }
}

/** The cluster id of a directory that was created without a cluster file, until a cluster admits its node. */
const NO_CLUSTER = clusterId("0".repeat(40));

/**
 * Returns the id of a node that joins an existing cluster. No other directory gets this id, even if this one is lost.
 */
export const memberIdOf = (directory: DirectoryId): NodeId => nodeId(directory);

/** Returns the identity after admission to a cluster. The plan is empty, because the cluster map describes the node. */
export function asMember(identity: Identity, cluster: ClusterId): Identity {
  const file = identity.cluster === NO_CLUSTER ? cluster : identity.cluster;
  return { ...identity, cluster: file, node: memberIdOf(identity.directory), plan: emptyMap(cluster) };
}

/** Returns whether the node was admitted to an existing cluster, as opposed to bootstrapping it. */
export const isMember = ({ node, directory, plan }: Identity): boolean =>
  node === memberIdOf(directory) && plan.clusterId !== NO_CLUSTER;

/**
 * Opens the directory as the node `name` of the cluster in `file`, and increments the boot counter. Without a file, the
 * node has joined or will join an existing cluster. A new or partly created directory is initialized. The caller must
 * hold the directory's lock. Throws a coded error if the directory belongs to another node or cluster.
 */
export function openIdentity(
  path: string,
  file: ClusterFile | undefined,
  name: string,
  fs: FileSystem = nodeFs,
): Identity {
  const paths = dataPaths(path);
  for (const part of [paths.log, paths.store, paths.logs]) ensureDirectory(part, { fs });
  const identityPath = join(path, IDENTITY_FILE);
  const found = fs.existsSync(identityPath) ? readIdentity(identityPath, fs) : undefined;
  if (found !== undefined) checkOwner(found, path, file, name);
  const identity = atNextStart(found ?? newIdentity(file, name));
  writeIdentity(path, identity, fs);
  return identity;
}

/** The caller must write the result before it uses it. */
export function atNextStart(identity: Identity): Identity {
  const starts = withStart(identity.starts, randomBytes(4).readUInt32LE());
  return { ...identity, bootCounter: bootCounter(identity.bootCounter + 1), starts };
}

function newIdentity(file: ClusterFile | undefined, name: string): Identity {
  const directory = directoryId(randomBytes(20).toString("hex"));
  const made = { name, directory, bootCounter: bootCounter(0), starts: [], levels: NEW_DIRECTORY };
  if (file === undefined || !originalNodesOf(file).some((node) => node.name === name)) {
    const cluster = file?.cluster ?? NO_CLUSTER;
    return { ...made, cluster, node: memberIdOf(directory), plan: emptyMap(NO_CLUSTER) };
  }
  return { ...made, cluster: file.cluster, node: nodeIdOf(file, name), plan: bootstrapPlan(file) };
}

/** The identity is durable when this function returns. */
export function writeIdentity(path: string, { levels, starts, ...identity }: Identity, fs: FileSystem = nodeFs): void {
  if (skipsSyncs()) return writeFileDurably(dataPaths(path).identity, TEMPORARY_IDENTITY, { fs });
  const { directoryLevel: format, minPeerLevel: least, deadNodes: without, createdLevel: created } = levels;
  // Keep the layout of release 0.1.0 for as long as that release may open the directory.
  const levelFields = format === LEVEL_1 ? { format } : { format, least, without, created, starts };
  const json = { ...levelFields, ...identity, plan: clusterMapToJson(identity.plan) };
  writeFileDurably(dataPaths(path).identity, `${JSON.stringify(json, undefined, 2)}\n`, { fs });
}

/** Reads the identity of a data directory without counting a start. */
export const identityOf = (path: string): Identity => readIdentity(dataPaths(path).identity, nodeFs);

function readIdentity(path: string, fs: FileSystem): Identity {
  const text = fs.readFileSync(path, "utf8");
  if (text === TEMPORARY_IDENTITY) throw temporaryDataError(dirname(path));
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch (cause) {
    throw new SherdError("SHERD_DATA_FORMAT", `${path} is corrupt: ${(cause as Error).message}.`, { cause });
  }
  const format = z.object({ format: z.number() }).safeParse(json);
  if (format.success && !level.safeParse(format.data.format).success) {
    const detail = `${path} has format ${format.data.format}; this version reads formats ${LEVEL_1} to ${LEVEL_NEWEST}.`;
    throw new SherdError("SHERD_DATA_FORMAT", detail);
  }
  const result = identitySchema.safeParse(json);
  if (!result.success) {
    throw new SherdError("SHERD_DATA_FORMAT", `${path} is corrupt: ${describeIssues(result.error)}.`);
  }
  const { format: directoryLevel, least: minPeerLevel, without: deadNodes, created, ...identity } = result.data;
  const levels = { directoryLevel, minPeerLevel, deadNodes, ...(created !== undefined && { createdLevel: created }) };
  return { ...identity, levels };
}

function checkOwner(identity: Identity, path: string, file: ClusterFile | undefined, name: string): void {
  if (file !== undefined && identity.cluster !== file.cluster) {
    const detail = `${path} belongs to cluster ${identity.cluster}; the file says ${file.cluster}.`;
    throw new SherdError("SHERD_DATA_OTHER_CLUSTER", detail);
  }
  if (identity.name !== name) {
    throw new SherdError("SHERD_DATA_OTHER_NODE", `${path} belongs to ${identity.name}, not to ${name}.`);
  }
  const { clusterId: began } = identity.plan;
  // A node that joined later has no bootstrap plan to compare.
  if (file === undefined || identity.plan.nodes.size === 0) return;
  if (presetVariantsOf(file).some((variant) => clusterIdOf(variant) === began)) return;
  // Shards, replicas and nodes in the file describe the bootstrap. Following an edited file would create other groups.
  const { shards, nodes } = identity.plan;
  const was = `${shards.length} shards with ${shards[0]?.replicas.length} replicas on ${[...nodes.values()].map((node) => node.name).join(", ")}`;
  const is = `${file.shards} with ${file.replicas} on ${file.nodes.map((node) => node.name).join(", ")}`;
  throw new SherdError(
    "SHERD_CLUSTER_FILE",
    `The cluster was bootstrapped with ${was}; the file now says ${is}. Only addresses, machines and zones can be changed in the file: restore the original shards, replicas, nodes and assignment, if it had one. \`sherd cluster reshard\` changes the number of shards of a running cluster, and \`sherd cluster replicas\` that of replicas.`,
  );
}

/** Returns undefined if the identity file is missing, corrupt or of a newer release, which is for the node to report. */
export function readableNodeId(path: string): NodeId | undefined {
  try {
    return identityOf(path).node;
  } catch {
    return undefined;
  }
}
