/** The keys that a node has before it has stored its cluster's secret (docs/formats/peer.md, Authentication). */
import { scryptSync } from "node:crypto";
import { lstatSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { utf8, utf8Bytes } from "../core/base/index.ts";
import { mayAnyoneRun, parseUser } from "../core/execution/acl/index.ts";
import { expiryOfJoinToken, type JoinReply } from "../core/replication/cluster/index.ts";
import {
  type JoinKeys,
  type PeerCredentials,
  readSavedSecret,
  SECRET_FILE,
  saveSecret,
} from "../core/transport/index.ts";
import { platformSecrets } from "../platform/secrets.ts";
import { writePrivateFile } from "./durable-file.ts";
import { identityOf, isBootstrapped } from "./identity.ts";
import type { NodeConfig } from "./node-config.ts";

/** Directories of one cluster have different secrets only if it was bootstrapped several times. */
const NEIGHBOR_SECRETS_MAX = 4;
const PASSWORD_KEY_BYTES = 32;

/** By the users of a node's settings. Deriving a key takes tens of milliseconds, so that guessing a password does too. */
const passwordKeys = new WeakMap<object, string>();

export function peerCredentialsOf(config: NodeConfig): PeerCredentials {
  const { dataDirectory, tls, users, plan } = config;
  if (tls?.peers !== undefined) return { hasCertificates: true };
  return {
    users,
    passwordKey: passwordKeyOf(config),
    isFounding: plan.nodes.size > 0 && !isBootstrapped(dataDirectory),
    otherSecrets: config.joinState === undefined ? [] : secretsBeside(dataDirectory),
  };
}

/** Returns the keys for a join request, and the token to send in it. A token of level 10 is proved, and never sent. */
export function joinCredentialsOf(config: NodeConfig, token: string | undefined): JoinKeys & { token?: string } {
  const { tls, proof, dataDirectory } = config;
  const untilMs = token === undefined ? undefined : expiryOfJoinToken(token);
  const sent = untilMs === undefined ? token : proof;
  const request = sent === undefined ? {} : { token: sent };
  if (tls?.peers !== undefined) return { ...request, keys: [], expectsProof: false };
  const secrets = secretsBeside(dataDirectory);
  const ofToken = token === undefined || token === proof ? [] : [platformSecrets.sha256Hex(utf8Bytes(token))];
  const ofPasswords = passwordKeyOf(config)?.() ?? [];
  // An expired token may have stayed in the settings of a node whose cluster needs none.
  const expectsProof = (untilMs ?? 0) > Date.now() || secrets.length > 0;
  return { ...request, keys: [secrets, ofToken, ofPasswords].flat(), expectsProof };
}

/** Durably stores the secret that a member has sent with its admission. */
export function storeSecretOf(replies: readonly JoinReply[], dataDirectory: string): void {
  const value = replies.find(({ secret }) => secret !== undefined)?.secret;
  if (value === undefined) return;
  const writeFile = (name: string, bytes: Uint8Array): void => writePrivateFile(join(dataDirectory, name), utf8(bytes));
  saveSecret({ writeFile }, { secret: { value, pending: [] }, version: 0 });
}

/** The nodes of a new cluster share nothing else that other accounts cannot read. */
function passwordKeyOf({ users, proof: salt }: NodeConfig): (() => string) | undefined {
  if (users === undefined || salt === undefined || mayAnyoneRun("cluster|join-token", users, [])) return undefined;
  const hashes = [...new Set(users.flatMap((user) => parseUser(user).passwords))].sort();
  if (hashes.length === 0) return undefined;
  return () => {
    const key = passwordKeys.get(users) ?? scryptSync(hashes.join(), salt, PASSWORD_KEY_BYTES).toString("hex");
    passwordKeys.set(users, key);
    return key;
  };
}

/** Returns the secrets in this directory and in those next to it, if they have the same cluster file and the same owner. */
function secretsBeside(dataDirectory: string): string[] {
  const parent = dirname(dataDirectory);
  const own = readOrSkip(() => identityOf(dataDirectory).cluster);
  const secretIn = (path: string): string | undefined => {
    const file = join(path, SECRET_FILE);
    const owner = lstatSync(file, { throwIfNoEntry: false })?.uid;
    if (owner === undefined || owner !== (process.getuid?.() ?? owner)) return undefined;
    if (identityOf(path).cluster !== own) return undefined;
    return readSavedSecret({ readFile: () => readFileSync(file) }).secret?.value;
  };
  const names = readOrSkip(() => readdirSync(parent)) ?? [];
  const secrets = names.flatMap((name) => readOrSkip(() => secretIn(join(parent, name))) ?? []);
  return [...new Set(secrets)].slice(0, NEIGHBOR_SECRETS_MAX);
}

/** What lies next to a data directory may belong to anybody. A node reports its own corrupt files when it starts. */
function readOrSkip<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    return undefined;
  }
}
