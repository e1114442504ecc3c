/**
 * Rebuilds the record of a lost setup from one host's files, and from the members and users of its running cluster. The
 * result is in round 1 of a CA rotation, and in a rotation of every password, so it needs none of the old secrets.
 */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { syncDirectory } from "../daemon/durable-file.ts";
import { type ClusterFileNode, checkClusterFile, nameSchema } from "../planning/cluster-file.ts";
import type { BackupLocation } from "./backup-location.ts";
import { beginCaRotation } from "./ca-rotation.ts";
import { databasesInRules } from "./client-databases.ts";
import { withoutClashes } from "./host-changes.ts";
import { archiversOf, hostsOf } from "./host-roles.ts";
import type { InstalledHost } from "./installed-host.ts";
import { keepKey } from "./kept-keys.ts";
import { BACKUP_USER, checkNewName, invalid, OPERATOR, PROXY_USER, RESERVED_USERS } from "./names.ts";
import {
  hasRecord,
  operatorPath,
  passwordOf,
  readRecord,
  recordCluster,
  recordHosts,
  type Setup,
} from "./operator-record.ts";
import { operatorRules, recordOperator } from "./operators.ts";
import { handOutPassword, usersOf } from "./password-rotation.ts";
import { privateFolder, readSetupFile, replaceFile } from "./private-files.ts";
import { seededUsers } from "./stale-passwords.ts";
import { aclLine, hashOf, NO_DEFAULT_USER } from "./users.ts";

/** This file exists until the cluster has the new passwords. It has the stamps that the lost setup had left there. */
const UNFINISHED = "adopting";

export interface Findings {
  readonly host: InstalledHost;
  readonly backup: BackupLocation;
  /** The members that stay, with their present addresses. */
  readonly members: readonly ClusterFileNode[];
  /** The rules of each user, as ACL LIST has them. */
  readonly users: ReadonlyMap<string, readonly string[]>;
  /** Without it, the clients are the users with all commands except the administrative ones. */
  readonly clients: readonly string[] | undefined;
  readonly stamps: readonly string[];
}

/** Returns the stamps of the lost setup if an adoption was interrupted, and undefined if the directory is free for one. */
export function interruptedAdoption(directory: string, host: InstalledHost): string[] | undefined {
  if (!existsSync(directory) || readdirSync(directory).length === 0) return undefined;
  const path = operatorPath({ directory }, UNFINISHED);
  if (!hasRecord(directory) || !existsSync(path) || readRecord(directory).cluster.cluster !== host.cluster.cluster)
    throw invalid(`${directory} is not empty, and is kept. Name a new directory with --directory.`);
  return readSetupFile(path).match(/\S+/g) ?? [];
}

export const endAdoption = (setup: Setup): void => rmSync(operatorPath(setup, UNFINISHED));

/** The host's cluster file may be older than the last change of the members. */
function membersOf({ host: { cluster: file }, members }: Findings): Pick<Setup, "cluster" | "retired"> {
  const memberCalled = (name: string): ClusterFileNode | undefined => members.find((one) => one.name === name);
  const listed = file.nodes.filter(({ name, joined }) => joined !== true || memberCalled(name) !== undefined);
  const retired = listed.map(({ name }) => name).filter((name) => memberCalled(name) === undefined);
  const later = members.filter(({ name }) => !listed.some((node) => node.name === name));
  const nodes = [
    ...listed.map((node) => ({ ...node, ...memberCalled(node.name) })),
    ...later.map((node) => ({ ...node, joined: true as const })),
  ];
  const cluster = checkClusterFile({ ...file, begun: true, nodes: withoutClashes(nodes, retired) }, "The cluster");
  return { cluster, retired };
}

/** Sorts the users that are on, and that can have a folder, into clients and people. */
function sortUsers(
  { users, clients: named }: Findings,
  hosts: readonly string[],
): { clients: string[]; people: string[] } {
  const taken = [...RESERVED_USERS, ...hosts];
  for (const [at, name] of (named ?? []).entries()) {
    checkNewName(name, [...taken, ...(named ?? []).slice(0, at)], "--clients");
    if (!users.has(name)) throw invalid(`--clients: the cluster has no user ${name}.`);
  }
  const clients = [...(named ?? [])];
  const people: string[] = [];
  for (const [name, rules] of users) {
    const isTaken = [...taken, ...clients, ...people].some((other) => other.toLowerCase() === name.toLowerCase());
    if (isTaken || !nameSchema.safeParse(name).success || !rules.includes("on") || !rules.includes("+@all")) continue;
    if (named === undefined && rules.includes("-@admin")) clients.push(name);
    else if (rules.includes("~*") && !rules.some((rule) => rule.startsWith("-"))) people.push(name);
  }
  return { clients, people };
}

/** Returns the user's line with the cluster's permissions, which may have been changed, and only the new password. */
function lineOf(setup: Setup, { users }: Pick<Findings, "users">, user: string): string {
  const [rules, password] = [users.get(user), passwordOf(setup, user)];
  if (rules === undefined || user === OPERATOR) return aclLine(user, password);
  const others = rules.filter((rule) => !rule.startsWith("#") && rule !== "nopass");
  return `user ${user} #${hashOf(password)} ${others.join(" ")}\n`;
}

/** Returns the modifiers of ACL SETUSER that add the user's new password. The other passwords keep working. */
export function adoptedRules(setup: Setup, user: string, exists: boolean): string[] {
  const password = passwordOf(setup, user);
  if (user === OPERATOR) return operatorRules(password);
  return exists ? [`#${hashOf(password)}`] : aclLine(user, password).trim().split(" ").slice(2);
}

/** Writes the files that cannot be derived. The operator and the archivers borrow the host's keys until round 2. */
function seedFolders(setup: Setup, { host }: Findings): void {
  const found = (name: string): string => readSetupFile(join(host.directory, name));
  const borrow = (stem: string, source: string): void => {
    for (const ending of ["key", "pem"]) replaceFile(`${stem}.${ending}`, found(`${source}.${ending}`));
    keepKey(stem);
  };
  borrow(operatorPath(setup, OPERATOR), "node");
  for (const { name } of hostsOf(setup)) {
    const folder = join(setup.directory, name);
    privateFolder(folder);
    keepKey(join(folder, "node"));
    replaceFile(join(folder, "sherd.yaml"), found("sherd.yaml").replace(/^name: .*/m, `name: ${JSON.stringify(name)}`));
    if (!archiversOf(setup).includes(name)) continue;
    borrow(join(folder, BACKUP_USER), host.backup === undefined ? "node" : BACKUP_USER);
    if (host.backup !== undefined) replaceFile(join(folder, `${BACKUP_USER}.env`), found(`${BACKUP_USER}.env`));
  }
  for (const name of setup.clients) {
    privateFolder(join(setup.directory, name));
    keepKey(join(setup.directory, name, PROXY_USER));
  }
}

/** The directory appears whole or not at all. The caller must give the cluster the passwords, and derive the folders. */
export async function recordAdoption(directory: string, findings: Findings, nowMs: number): Promise<void> {
  const { host, backup, users, stamps } = findings;
  const members = membersOf(findings);
  if (!hostsOf(members).some(({ name }) => name === host.name))
    throw invalid(
      `${host.directory} is from ${host.name}, which is no longer a member. Copy the files of another host.`,
    );
  const names = members.cluster.nodes.map(({ name }) => name);
  for (const [at, name] of names.entries()) checkNewName(name, [OPERATOR, ...names.slice(0, at)], "The cluster");
  const { clients, people } = sortUsers(findings, names);
  const databases = databasesInRules(clients, users);
  mkdirSync(dirname(directory), { recursive: true });
  const draft = mkdtempSync(join(dirname(directory), `.${basename(directory)}-`));
  try {
    const setup = { directory: draft, ...members, backup, archiver: host.name, clients, databases };
    privateFolder(operatorPath(setup));
    privateFolder(operatorPath(setup, "passwords"));
    recordCluster(setup);
    recordHosts(setup);
    replaceFile(operatorPath(setup, UNFINISHED), stamps.join("\n"));
    replaceFile(operatorPath(setup, "ca.pem"), readSetupFile(join(host.directory, "ca.pem")));
    await beginCaRotation(setup, nowMs);
    for (const name of people) recordOperator(setup, name);
    seedFolders(setup, findings);
    for (const user of usersOf(setup)) handOutPassword(setup, user);
    const seeded = seededUsers(setup).map((user) => lineOf(setup, findings, user));
    replaceFile(operatorPath(setup, "users.acl"), NO_DEFAULT_USER + seeded.join(""));
    for (const name of clients) replaceFile(join(draft, name, "user.acl"), lineOf(setup, findings, name));
    renameSync(draft, directory);
    syncDirectory(dirname(directory));
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
}
