/**
 * Derives the folders from the operator's record. Keys and the files that people edit are created only if they are
 * missing. All other files are rewritten.
 */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ACCESS_VARIABLES, ARCHIVE_VARIABLE, URL_VARIABLE } from "../daemon/client-variables.ts";
import { type ClusterFileNode, formatClusterFile } from "../planning/cluster-file.ts";
import { type Authority, newKey, type Subject } from "./certificates.ts";
import { databaseOfClient } from "./client-databases.ts";
import { clientComposeFile, hostComposeFile } from "./compose-file.ts";
import { deployFile, INSTALLED, unitValue } from "./deploy-files.ts";
import { envFile } from "./env-file.ts";
import { LAST_CLUSTER_FILE } from "./founders.ts";
import { archiversOf, hostsOf } from "./host-roles.ts";
import { isKeyKept } from "./kept-keys.ts";
import { BACKUP_USER, OPERATOR, PROXY_USER } from "./names.ts";
import { operatorEnv, personalEnv, urlOf } from "./operator-env.ts";
import { operatorPath, passwordOf, type Setup } from "./operator-record.ts";
import { operatorsOf } from "./operators.ts";
import { EXECUTABLE, keepOrCreate, privateFolder, readSetupFile, replaceFile } from "./private-files.ts";
import { revisionOf } from "./stamps.ts";
import { aclLine } from "./users.ts";

export interface Issuing {
  readonly authority: Authority;
  readonly nowMs: number;
  /** Without it, only missing certificates are issued. */
  readonly renews: boolean;
}

/** These names let a tunnel, such as `ssh -L`, reach a node. */
const LOOPBACK_NAMES = ["localhost", "127.0.0.1", "::1"];

export async function writeFolders(setup: Setup, issuing: Issuing): Promise<void> {
  await writeKeyPair(operatorPath(setup, OPERATOR), { name: OPERATOR }, issuing);
  replaceFile(operatorPath(setup, "env"), operatorEnv(setup));
  privateFolder(operatorPath(setup, "bin"));
  replaceFile(operatorPath(setup, "bin", "redis-cli"), deployFile("init/redis-cli"), EXECUTABLE);
  replaceFile(operatorPath(setup, LAST_CLUSTER_FILE), formatClusterFile(setup.cluster));
  for (const node of hostsOf(setup)) await writeHost(setup, node, issuing);
  for (const client of setup.clients) await writeClient(setup, client, issuing);
  for (const name of operatorsOf(setup)) await writeOperator(setup, name, issuing);
  for (const name of setup.retired) rmSync(join(setup.directory, name), { recursive: true, force: true });
}

async function writeKeyPair(stem: string, subject: Subject, { authority, nowMs, renews }: Issuing): Promise<void> {
  const [path, certificate] = [`${stem}.key`, `${stem}.pem`];
  if (isKeyKept(stem) || (!renews && existsSync(path) && existsSync(certificate))) return;
  replaceFile(certificate, await authority.issue(subject, { path, text: keepOrCreate(path, newKey) }, nowMs));
}

async function writeHost(setup: Setup, { name, host, joined }: ClusterFileNode, issuing: Issuing): Promise<void> {
  const folder = join(setup.directory, name);
  privateFolder(folder);
  const isHostName = /^[a-z][a-z\d-]*(\.[a-z][a-z\d-]*)*$/i.test(name);
  const hosts = [...new Set([host, ...(isHostName ? [name.toLowerCase()] : []), ...LOOPBACK_NAMES])];
  await writeKeyPair(join(folder, "node"), { name, hosts }, issuing);
  keepOrCreate(join(folder, "sherd.yaml"), () => settingsOf(name));
  replaceFile(join(folder, "cluster.json"), formatClusterFile(setup.cluster));
  replaceFile(join(folder, "users.acl"), readSetupFile(operatorPath(setup, "users.acl")));
  const archive = archiversOf(setup).includes(name) ? setup.backup.location : undefined;
  if (archive !== undefined) {
    await writeKeyPair(join(folder, BACKUP_USER), { name: BACKUP_USER }, issuing);
    inheritArchiverEnv(setup, folder);
    // The empty options replace those of the unit, which use the node's certificate.
    const variables = { [ARCHIVE_VARIABLE]: archive, SHERD_BACKUP_OPTIONS: "", ...setup.backup.variables };
    writeServiceEnv(setup, folder, BACKUP_USER, variables);
  }
  replaceFile(join(folder, "compose.yaml"), hostComposeFile(archive !== undefined));
  writeInstaller(
    setup,
    folder,
    archive === undefined ? ["sherd.service"] : ["sherd.service", "sherd-archive.service"],
    {
      role: "node",
      name,
      joins: joined === true ? "yes" : "",
      archiver: archive === undefined ? "" : "yes",
    },
  );
}

/** A new archiver needs what the operator has added to the file of an earlier one, such as the key of the bucket. */
function inheritArchiverEnv(setup: Setup, folder: string): void {
  const file = `${BACKUP_USER}.env`;
  const earlier = [...archiversOf(setup), ...setup.retired].map((name) => join(setup.directory, name, file));
  const source = earlier.find((path) => existsSync(path));
  if (source !== undefined) keepOrCreate(join(folder, file), () => readSetupFile(source));
}

function settingsOf(name: string): string {
  return `${deployFile("sherd.yaml").replace(/^name: .*/m, `name: ${JSON.stringify(name)}`)}
# Every client needs a password, so browsers and health checks can do without a certificate.
tlsClientAuth: optional
aclFile: users.acl
`;
}

async function writeClient(setup: Setup, name: string, issuing: Issuing): Promise<void> {
  const folder = join(setup.directory, name);
  privateFolder(folder);
  await writeKeyPair(join(folder, PROXY_USER), { name }, issuing);
  writeServiceEnv(setup, folder, PROXY_USER, {});
  const password = passwordOf(setup, name);
  const address = unitValue("sherd-proxy.socket", "ListenStream");
  const database = databaseOfClient(setup, name);
  const path = database === undefined || database === 0 ? "" : `/${database}`;
  keepOrCreate(join(folder, "app.env"), () => envFile({ REDIS_URL: `redis://${name}:${password}@${address}${path}` }));
  keepOrCreate(join(folder, "user.acl"), () => aclLine(name, password, database));
  replaceFile(join(folder, "compose.yaml"), clientComposeFile());
  writeInstaller(setup, folder, ["sherd-proxy.service", "sherd-proxy.socket"], { role: "client", name });
}

async function writeOperator(setup: Setup, name: string, issuing: Issuing): Promise<void> {
  const folder = join(setup.directory, name);
  privateFolder(folder);
  privateFolder(join(folder, "bin"));
  await writeKeyPair(join(folder, OPERATOR), { name }, issuing);
  replaceFile(join(folder, "ca.pem"), readSetupFile(operatorPath(setup, "ca.pem")));
  replaceFile(join(folder, "password"), `${passwordOf(setup, name)}\n`);
  replaceFile(join(folder, "bin", "redis-cli"), deployFile("init/redis-cli"), EXECUTABLE);
  replaceFile(join(folder, "env"), personalEnv(setup, name));
}

/** Creates the environment file of the archiver or the proxy. In an existing one, only the list of nodes changes. */
function writeServiceEnv(setup: Setup, folder: string, user: string, more: Readonly<Record<string, string>>): void {
  const path = join(folder, `${user}.env`);
  const names = ACCESS_VARIABLES.cluster;
  const url = envFile({ [URL_VARIABLE]: urlOf(setup) });
  const others = envFile({
    [names.user]: user,
    [names.password]: passwordOf(setup, user),
    [names.ca]: `${INSTALLED}/ca.pem`,
    [names.cert]: `${INSTALLED}/${user}.pem`,
    [names.key]: `${INSTALLED}/${user}.key`,
    ...more,
  });
  const text = keepOrCreate(path, () => url + others);
  replaceFile(path, text.replace(new RegExp(`^${URL_VARIABLE}=.*`, "m"), url.trimEnd()));
}

/** Writes the script last, so that a folder that has it is complete. */
function writeInstaller(
  setup: Setup,
  folder: string,
  units: readonly string[],
  facts: Readonly<Record<string, string>>,
): void {
  replaceFile(join(folder, "ca.pem"), readSetupFile(operatorPath(setup, "ca.pem")));
  for (const unit of units) replaceFile(join(folder, unit), deployFile(unit));
  // The script must not look for the markers, because a copy onto an earlier one leaves them behind.
  const kept = ["node", BACKUP_USER, PROXY_USER].filter((stem) => isKeyKept(join(folder, stem))).join(" ");
  const assignments = envFile({ cluster: setup.cluster.cluster, revision: `${revisionOf(setup)}`, kept, ...facts });
  const script = deployFile("init/install").replace(/^# FACTS\n/m, () => assignments);
  replaceFile(join(folder, "install"), script, EXECUTABLE);
}
