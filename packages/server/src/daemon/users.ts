import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { failsJsonChecksum, latin1Bytes, SherdError, utf8, utf8Bytes, withJsonChecksum } from "../core/base/index.ts";
import type { Disk } from "../core/env/index.ts";
import {
  admitsAnyone,
  changeRules,
  DEFAULT_USER,
  DEFAULT_USER_RULES,
  hashPasswordModifier,
  parseUser,
} from "../core/execution/acl/index.ts";
import { type ClusterMap, isUserList, type UserInfo, type UserList } from "../core/replication/cluster/index.ts";
import { platformSecrets } from "../platform/secrets.ts";
import { readAclFile } from "./acl-file.ts";
import { isChangedBySetup } from "./stamp-user.ts";

/** The settings that define users. */
export interface UserSettings {
  /** The path of a Redis ACL file. */
  readonly aclFile?: string | undefined;
  /** The password of the default user. */
  readonly requirePass?: string | undefined;
}

/**
 * Returns the users that the settings define, or undefined if they define none. `warn` receives messages about input
 * that looks like a mistake. Throws SHERD_CONFIG_INVALID. No message contains a password.
 */
export function usersOfSettings(
  { aclFile, requirePass }: UserSettings,
  warn: (warning: string) => void,
): readonly UserInfo[] | undefined {
  const file = aclFile === undefined ? undefined : readAclFile(aclFile, "aclFile");
  file?.warnings.forEach(warn);
  const users = file?.users;
  if (requirePass === undefined) return users;
  if (users?.some(({ name }) => name === DEFAULT_USER) === true) {
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `requirePass is set, and ${aclFile} also defines the default user: use only one of them.`,
    );
  }
  const modifiers = ["resetpass", hashPasswordModifier(utf8Bytes(`>${requirePass}`), platformSecrets)];
  const changed = changeRules(DEFAULT_USER_RULES, modifiers);
  if ("problem" in changed) throw new SherdError("SHERD_CONFIG_INVALID", `requirePass: ${changed.problem}.`);
  return [...(users ?? []), { name: DEFAULT_USER, rules: changed.rules }];
}

/**
 * Returns the names of the configured users that differ from the effective users. Additional passwords are not a
 * difference, because the configured passwords still work.
 */
export function ignoredUsers(given: readonly UserInfo[], inForce: readonly UserInfo[]): string[] {
  const differs = ({ name, rules }: UserInfo): boolean => {
    const [wanted, found] = [parseUser({ name, rules }), inForce.find((user) => user.name === name)];
    if (found === undefined) return true;
    const { passwords } = parseUser(found);
    return (
      withoutPasswords(rules) !== withoutPasswords(found.rules) ||
      !wanted.passwords.every((one) => passwords.includes(one))
    );
  };
  return given.filter(differs).map(({ name }) => name);
}

/** The maximum number of users that a message names. */
const NAMED_MAX = 10;

export const namesText = (names: readonly string[]): string =>
  utf8(latin1Bytes(names.slice(0, NAMED_MAX).join(", "))) +
  (names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "");

/** Says how the configured users differ from the cluster's, and what to do. Returns undefined if they do not differ. */
export function ignoredUsersWarning(given: readonly UserInfo[], inForce: readonly UserInfo[]): string | undefined {
  const isOpen = (list: readonly UserInfo[]): boolean =>
    list.every((user) => user.name !== DEFAULT_USER || admitsAnyone(parseUser(user)));
  if (isOpen(inForce) && !isOpen(given))
    return "only the nodes with requirePass or aclFile refuse clients without a password, because the cluster's default user has none. Give it one with `ACL SETUSER default >PASSWORD` or `sherd acl load`";
  const names = isChangedBySetup(inForce) ? [] : ignoredUsers(given, inForce);
  if (names.length === 0) return undefined;
  return `requirePass or aclFile is ignored for ${namesText(names)}, because the cluster has stored other values. Give the setting those values, or remove it. To change the cluster's, use ACL SETUSER or \`sherd acl load\``;
}

const withoutPasswords = (rules: string): string =>
  rules
    .split(" ")
    .filter((word) => !word.startsWith("#"))
    .join(" ");

const FILE = "users";
const FORMAT = 1;

/**
 * Stores the last known users in the data directory. They apply from the start, before the node has heard from its
 * peers, so that a node without a replica of the cluster map never admits clients that it should reject.
 */
export class SavedUsers {
  readonly #disk: Disk;
  #saved: UserList | undefined;

  /** Throws SHERD_DATA_FORMAT if the file is unreadable, because ignoring it would disable authentication. */
  constructor(disk: Disk) {
    this.#disk = disk;
    const bytes = disk.readFile(FILE);
    this.#saved = bytes === undefined ? undefined : decode(bytes);
  }

  /** Returns the map that a node starts from, with the saved users or, if there are none, the `given` users. */
  startFrom(plan: ClusterMap, given: readonly UserInfo[] | undefined): ClusterMap {
    if (this.#saved !== undefined) return { ...plan, users: this.#saved };
    return given === undefined ? plan : { ...plan, users: { version: 0, list: given } };
  }

  /** Saves the users if they changed. The synchronous, durable write is acceptable because changes are rare. */
  onMap({ users }: ClusterMap): void {
    if (users === undefined || users.version <= (this.#saved?.version ?? 0)) return;
    this.#disk.writeFile(FILE, withJsonChecksum(utf8Bytes(JSON.stringify({ format: FORMAT, ...users }))));
    this.#saved = users;
  }
}

/** Returns the users that the node in this directory has last known. Throws if its file is unreadable. */
export function savedUsersOf(dataDirectory: string): readonly UserInfo[] | undefined {
  const path = join(dataDirectory, FILE);
  return existsSync(path) ? decode(readFileSync(path)).list : undefined;
}

function decode(bytes: Uint8Array): UserList {
  const corrupt = (why: string): SherdError =>
    new SherdError("SHERD_DATA_FORMAT", `The file ${FILE} in the data directory cannot be read (${why}).`);
  if (failsJsonChecksum(bytes)) throw corrupt("it does not match its checksum");
  let plain: Partial<UserList> & { readonly format?: unknown };
  try {
    plain = JSON.parse(utf8(bytes)) as typeof plain;
  } catch {
    throw corrupt("it is not JSON");
  }
  const { format, version, list } = plain;
  if (format !== FORMAT) throw corrupt(`it has format ${String(format)}`);
  if (!Number.isSafeInteger(version) || !isUserList(list)) throw corrupt("it holds no users");
  return { version: version as number, list };
}
