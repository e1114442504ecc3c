/** The files of the operator's folder from which everything else is derived. */
import { existsSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { DATABASES, SherdError } from "../core/base/index.ts";
import { syncDirectory } from "../daemon/durable-file.ts";
import {
  type ClusterFile,
  describeIssues,
  formatClusterFile,
  nameSchema,
  readClusterFile,
} from "../planning/cluster-file.ts";
import { YamlText } from "../planning/yaml-text.ts";
import { type BackupLocation, locationProblem, STORAGE_VARIABLES } from "./backup-location.ts";
import { Authority, newAuthority, newKey, type PemFile } from "./certificates.ts";
import { fitsEnvFile } from "./env-file.ts";
import { checkFounders } from "./founders.ts";
import { hostsOf } from "./host-roles.ts";
import { BACKUP_USER, checkNewName, invalid, OPERATOR, PROXY_USER } from "./names.ts";
import { keepOrCreate, privateFolder, readSetupFile, replaceFile } from "./private-files.ts";
import { aclLine, NO_DEFAULT_USER, newPassword } from "./users.ts";

export interface Setup {
  /** The absolute path of the directory that has all folders. */
  readonly directory: string;
  readonly cluster: ClusterFile;
  readonly backup: BackupLocation;
  /** The node on whose host the first archiver runs (see `archiversOf`). */
  readonly archiver: string;
  /** The hosts that have left this cluster (see `hostsOf`). */
  readonly retired: readonly string[];
  readonly clients: readonly string[];
  /** The database of each client that has been given one. */
  readonly databases?: Readonly<Record<string, number>> | undefined;
}

/** Leaves room for other users below the cluster's limit of 1,000. */
export const CLIENTS_MAX = 500;
/** The operator's folder has a name with this prefix until it is complete. */
export const UNFINISHED_PREFIX = ".operator-";

const RECORD = "setup.json";
const recordSchema = z.strictObject({
  backup: z.strictObject({
    location: z.string().superRefine((location, context) => {
      const message = locationProblem(location);
      if (message !== undefined) context.addIssue({ code: "custom", message });
    }),
    variables: z.record(
      z.string().refine((name) => STORAGE_VARIABLES.includes(name)),
      z.string().refine(fitsEnvFile, "no single quotes, backslashes or control characters"),
    ),
  }),
  archiver: nameSchema,
  // A new cluster, as after the loss of all nodes, may use the names again.
  retired: z.strictObject({ cluster: z.string(), hosts: z.array(nameSchema) }).optional(),
  clients: z.array(nameSchema).max(CLIENTS_MAX),
  databases: z.record(nameSchema, z.int().min(0).lt(DATABASES)).optional(),
});

export const operatorPath = ({ directory }: Pick<Setup, "directory">, ...names: string[]): string =>
  join(directory, OPERATOR, ...names);

function recordText({ backup, archiver, clients, databases, cluster: { cluster }, retired: hosts }: Setup): string {
  const retired = hosts.length === 0 ? undefined : { cluster, hosts };
  return `${JSON.stringify({ backup, archiver, clients, databases, retired }, undefined, 2)}\n`;
}
const passwordLine = (): string => `${newPassword()}\n`;
const pemFile = (path: string): PemFile => ({ path, text: readSetupFile(path) });

/** Creates the operator's folder with all secrets. The rename fails if another process has created it meanwhile. */
export async function createRecord(setup: Setup, nowMs: number): Promise<void> {
  const folder = mkdtempSync(join(setup.directory, UNFINISHED_PREFIX));
  try {
    privateFolder(folder);
    privateFolder(join(folder, "passwords"));
    const lines = [OPERATOR, BACKUP_USER, PROXY_USER, ...setup.clients].map((user) =>
      aclLine(user, keepOrCreate(join(folder, "passwords", user), passwordLine).trim(), setup.databases?.[user]),
    );
    replaceFile(join(folder, "users.acl"), NO_DEFAULT_USER + lines.join(""));
    keepOrCreate(join(folder, "ca.key"), newKey);
    // Browsers refuse two CAs with the same name.
    const name = `CA of the sherd cluster ${setup.cluster.cluster.slice(0, 8)}`;
    replaceFile(join(folder, "ca.pem"), await newAuthority(pemFile(join(folder, "ca.key")), name, nowMs));
    replaceFile(join(folder, "cluster.json"), formatClusterFile(setup.cluster));
    replaceFile(join(folder, RECORD), recordText(setup));
    renameSync(folder, operatorPath(setup));
    syncDirectory(setup.directory);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

export const hasRecord = (directory: string): boolean => existsSync(operatorPath({ directory }, RECORD));

/** Throws SHERD_CONFIG_INVALID or SHERD_CLUSTER_FILE. */
export function readRecord(directory: string): Setup {
  const path = operatorPath({ directory }, RECORD);
  if (!hasRecord(directory)) {
    const advice = "Name the directory that `sherd init` has written, or pass --hosts and --backup for a new cluster.";
    throw new SherdError("SHERD_CONFIG_INVALID", `${path} does not exist.`, { advice });
  }
  const json = new YamlText(readSetupFile(path), path, "JSON");
  if (json.problems.length > 0) throw invalid(`${json.problems.join("; ")}.`);
  const { data, error } = recordSchema.safeParse(json.document.toJS());
  if (error !== undefined) throw invalid(`${path}: ${describeIssues(error)}.`);
  const cluster = readClusterFile(operatorPath({ directory }, "cluster.json"));
  checkFounders(directory, cluster);
  const retired = data.retired?.cluster === cluster.cluster ? data.retired.hosts : [];
  const nodes = hostsOf({ cluster, retired }).map(({ name }) => name);
  if (!nodes.includes(data.archiver)) throw invalid(`${path}: the archiver must be one of ${nodes.join(", ")}.`);
  const names = [OPERATOR, ...nodes, ...retired, ...data.clients];
  for (const [at, name] of names.entries()) checkNewName(name, names.slice(0, at), path);
  return { directory, cluster: { ...cluster, begun: true }, ...data, retired };
}

export function recordCluster(setup: Setup): void {
  replaceFile(operatorPath(setup, "cluster.json"), formatClusterFile(setup.cluster));
}

export function recordHosts(setup: Setup): void {
  replaceFile(operatorPath(setup, RECORD), recordText(setup));
}

/** Gives the client a new password, even if its name has had one, and then stores the setup, which lists that client. */
export function recordClient(setup: Setup, client: string): void {
  replaceFile(operatorPath(setup, "passwords", client), passwordLine());
  replaceFile(operatorPath(setup, RECORD), recordText(setup));
}

export function passwordOf(setup: Setup, user: string): string {
  const path = operatorPath(setup, "passwords", user);
  const password = readSetupFile(path).trim();
  if (/^[\w.-]+$/.test(password)) return password;
  throw invalid(`${path} must have one password of letters, digits, dots, dashes or underscores.`);
}

export const authorityOf = (setup: Setup): Authority =>
  new Authority(pemFile(operatorPath(setup, "ca.key")), pemFile(operatorPath(setup, "ca.pem")));
