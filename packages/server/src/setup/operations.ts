/** What `sherd init` can do. Each operation validates its input before it writes, and throws SherdError. */
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { SherdError } from "../core/base/index.ts";
import { REPLICAS_DEFAULT } from "../daemon/local-cluster.ts";
import { type ClusterFileNode, checkClusterFile } from "../planning/cluster-file.ts";
import { layOutNodes, type NamedHost, withAssignment } from "../planning/host-layout.ts";
import { defaultShards } from "../planning/preset.ts";
import { belongsToVolume } from "../platform/disk/index.ts";
import type { BackupLocation } from "./backup-location.ts";
import { caRoundOf, deriveAuthority, signerOf } from "./ca-rotation.ts";
import { CERTIFICATE_MS } from "./certificates.ts";
import { databaseForNewClient, databaseOfClient, unrestrictedClients } from "./client-databases.ts";
import { writeFolders } from "./folders.ts";
import { withoutClashes } from "./host-changes.ts";
import { hostsOf } from "./host-roles.ts";
import { checkHosts, isLoopbackHost } from "./hosts.ts";
import { checkNewName, FIRST_CLIENT, invalid, OPERATOR, RESERVED_USERS } from "./names.ts";
import {
  authorityOf,
  CLIENTS_MAX,
  createRecord,
  hasRecord,
  operatorPath,
  readRecord,
  recordClient,
  recordCluster,
  type Setup,
  UNFINISHED_PREFIX,
} from "./operator-record.ts";
import { operatorsOf } from "./operators.ts";
import { privateFolder, replaceFile } from "./private-files.ts";
import { stalePasswords } from "./stale-passwords.ts";
import { recordUncreated } from "./uncreated-clients.ts";

export interface Context {
  /** An absolute path. */
  readonly directory: string;
  readonly nowMs: number;
  readonly warn: (warning: string) => void;
}

export interface Outcome {
  readonly setup: Setup;
  /** The time at which the certificates that were issued now expire. */
  readonly expiresAtMs: number;
}

/** Turns the errors of the file system, such as a full disk, into errors without a stack trace. */
export async function writing<Result>(directory: string, work: () => Promise<Result>): Promise<Result> {
  try {
    return await work();
  } catch (cause) {
    if (!(cause instanceof Error && "syscall" in cause)) throw cause;
    throw new SherdError("SHERD_CONFIG_INVALID", `${directory} cannot be written: ${cause.message}.`, { cause });
  }
}

/** Writes all folders from the operator's record. */
export async function derive(setup: Setup, { nowMs, warn }: Context, renews: boolean): Promise<Outcome> {
  deriveAuthority(setup);
  const renewed = caRoundOf(setup) === undefined ? await authorityOf(setup).renewalIfDue(nowMs) : undefined;
  if (renewed !== undefined) {
    replaceFile(operatorPath(setup, "ca.pem"), renewed);
    warn(
      "The CA was near its end, and has been renewed. Install every folder again, and give browsers the new ca.pem.",
    );
  }
  await writeFolders(setup, { authority: signerOf(setup), nowMs, renews });
  for (const warning of stalePasswords(setup)) warn(warning);
  return { setup, expiresAtMs: nowMs + CERTIFICATE_MS };
}

function prepareDirectory(directory: string): void {
  if (hasRecord(directory)) {
    const advice =
      "Use --renew, which also completes an interrupted setup, --add-host or --add-client. For another cluster, name another directory.";
    throw new SherdError("SHERD_CONFIG_INVALID", `${directory} already has a setup, which is kept.`, { advice });
  }
  const names = existsSync(directory) ? readdirSync(directory) : [];
  const unfinished = names.filter((name) => name.startsWith(UNFINISHED_PREFIX));
  const other = names.find((name) => !unfinished.includes(name) && !belongsToVolume(name));
  if (other !== undefined) throw invalid(`${directory} contains ${other}. Name a new or empty directory.`);
  // Nothing was derived from the secrets of an unfinished folder.
  for (const name of unfinished) rmSync(join(directory, name), { recursive: true });
  mkdirSync(dirname(directory), { recursive: true });
  privateFolder(directory);
}

export function createSetup(context: Context, hosts: readonly NamedHost[], backup: BackupLocation): Promise<Outcome> {
  const { directory, nowMs, warn } = context;
  return writing(directory, async () => {
    const nodes = layOutNodes([], hosts, {});
    const names = hosts.map(({ name }) => name);
    checkHosts(hosts, "--hosts");
    for (const [at, name] of names.entries())
      checkNewName(name, [OPERATOR, FIRST_CLIENT, ...names.slice(0, at)], "--hosts");
    const replicas = Math.min(REPLICAS_DEFAULT, nodes.length);
    const shards = defaultShards("redis", nodes.length, replicas);
    const file = { cluster: randomBytes(20).toString("hex"), begun: true, preset: "redis", shards, replicas, nodes };
    const cluster = withAssignment(checkClusterFile(file, "The cluster"));
    const setup = {
      directory,
      cluster,
      backup,
      archiver: names[0] as string,
      retired: [],
      clients: [FIRST_CLIENT],
      databases: { [FIRST_CLIENT]: 0 },
    };
    prepareDirectory(directory);
    if (replicas < REPLICAS_DEFAULT) warn("With fewer than three hosts, the cluster stops when any of them fails.");
    if (hosts.some(({ host }) => isLoopbackHost(host)))
      warn("The hosts are loopback addresses, so no other host can reach this cluster. Use it only for a test.");
    await createRecord(setup, nowMs);
    return derive(setup, context, false);
  });
}

/** Issues new certificates for the existing keys, and creates whatever is missing. */
export function renewSetup(context: Context): Promise<Outcome> {
  return writing(context.directory, () => {
    const setup = readRecord(context.directory);
    for (const name of formerHosts(setup))
      context.warn(
        `The host ${name} is not in the cluster file, so its folder is not renewed. Add it with --add-host, or remove the folder.`,
      );
    return derive(setup, context, true);
  });
}

/** A host's folder stays behind if a new cluster file leaves the host out, as after the loss of all nodes. */
function formerHosts({ directory, cluster, retired }: Setup): string[] {
  const isListed = (name: string): boolean =>
    retired.includes(name) || cluster.nodes.some((node) => node.name === name);
  return readdirSync(directory).filter((name) => !isListed(name) && existsSync(join(directory, name, "node.key")));
}

function takenNames(setup: Setup): string[] {
  return [
    ...hostsOf(setup).map(({ name }) => name),
    ...setup.retired,
    ...setup.clients,
    ...operatorsOf(setup),
    ...readdirSync(setup.directory),
  ];
}

/** Adding the same host again completes its folder. */
export function addHost(context: Context, added: NamedHost): Promise<Outcome> {
  return writing(context.directory, async () => {
    const before = readRecord(context.directory);
    const existing = hostsOf(before);
    const isRepeated = existing.some(({ name, host, joined }) => name === added.name && host === added.host && joined);
    if (isRepeated) return derive(before, context, false);
    const isFormer = formerHosts(before).includes(added.name);
    if (!isFormer) checkNewName(added.name, takenNames(before), "--add-host");
    checkHosts([...existing, added], "--add-host");
    // A host must not be recorded unless its certificate can be issued.
    signerOf(before);
    const line = { ...(layOutNodes(existing, [added], {}).at(-1) as ClusterFileNode), joined: true } as const;
    const nodes = withoutClashes([...before.cluster.nodes, line], before.retired);
    const setup = { ...before, cluster: checkClusterFile({ ...before.cluster, nodes }, "The cluster") };
    // Its certificate may be old, or for another address.
    if (isFormer) rmSync(join(before.directory, added.name, "node.pem"), { force: true });
    recordCluster(setup);
    return derive(setup, context, false);
  });
}

/**
 * The client's user is not added to the hosts' ACL file, so that it can be changed or deleted without a warning from the
 * nodes. Adding the same client again completes its folder. It gets a database of its own, or that of `sharedWith`.
 */
export function addClient(context: Context, name: string, sharedWith?: string): Promise<Outcome> {
  return writing(context.directory, async () => {
    const before = readRecord(context.directory);
    if (name !== FIRST_CLIENT && before.clients.includes(name)) {
      if (
        sharedWith !== undefined &&
        databaseForNewClient(before, sharedWith) !== (databaseOfClient(before, name) ?? 0)
      )
        throw invalid(`--share: the client ${name} exists, and has another database. Choose another name.`);
      return derive(before, context, false);
    }
    checkNewName(name, [...RESERVED_USERS, ...takenNames(before)], "--add-client");
    if (before.clients.length >= CLIENTS_MAX)
      throw invalid(`--add-client: a setup has at most ${CLIENTS_MAX} clients.`);
    signerOf(before);
    const database = databaseForNewClient(before, sharedWith);
    const warning = sharedWith === undefined ? unrestrictedClients(before, database) : undefined;
    if (warning !== undefined) context.warn(warning);
    const databases = { ...before.databases, [name]: database };
    const setup = { ...before, clients: [...before.clients, name], databases };
    recordUncreated(setup, name);
    recordClient(setup, name);
    return derive(setup, context, false);
  });
}
