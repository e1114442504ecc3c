/**
 * Carries an edit of `requirePass` or `aclFile` over to the cluster's users, by a three-way merge. Every node finds the
 * same edit at its own restart, possibly much later. So a part of a user changes only if the cluster still has the value
 * that the edit replaces, and no node can bring back what has been changed since.
 */
import { changeRules, DEFAULT_USER, DEFAULT_USER_RULES } from "../core/execution/acl/index.ts";
import type { UserInfo } from "../core/replication/cluster/index.ts";
import { isChangedBySetup } from "./stamp-user.ts";

/** The users of a node's settings. */
export interface ConfiguredUsers {
  readonly list: readonly UserInfo[];
  /** True if they come from an ACL file that has users. */
  readonly hasAclFile: boolean;
}

/** The rules of one user before and after an edit. They are undefined where the settings lack the user. */
export interface UserEdit {
  readonly name: string;
  readonly from: string | undefined;
  readonly to: string | undefined;
}

export interface Merged {
  readonly list: readonly UserInfo[];
  /** The users that `list` changes. */
  readonly changed: readonly string[];
  /** The users that the cluster has changed in another way. */
  readonly conflicts: readonly string[];
  /** The users that keep a password, or exist, although the edit has removed that. */
  readonly kept: readonly string[];
}

const rulesIn = (list: readonly UserInfo[], name: string): string | undefined =>
  list.find((user) => user.name === name)?.rules;

/** Removing a whole setting, or the default user, is no edit, because it would open the cluster or lock clients out. */
export function editsBetween(before: ConfiguredUsers, after: ConfiguredUsers): UserEdit[] {
  const removable =
    before.hasAclFile && after.hasAclFile ? before.list.filter(({ name }) => name !== DEFAULT_USER) : [];
  return [...new Set([...after.list, ...removable].map(({ name }) => name))]
    .map((name) => ({ name, from: rulesIn(before.list, name), to: rulesIn(after.list, name) }))
    .filter(({ from, to }) => from !== to);
}

/** Returns what the next start is compared with. A setting that is removed and later comes back unchanged is no edit. */
export function nextRecord(before: ConfiguredUsers, after: ConfiguredUsers): ConfiguredUsers {
  const absent = before.list.filter(
    ({ name }) => rulesIn(after.list, name) === undefined && (name === DEFAULT_USER || !after.hasAclFile),
  );
  return { list: [...after.list, ...absent], hasAclFile: after.hasAclFile };
}

export function mergeEdits(edits: readonly UserEdit[], inForce: readonly UserInfo[]): Merged {
  if (isChangedBySetup(inForce)) return { list: inForce, changed: [], conflicts: [], kept: [] };
  const users = new Map(inForce.map(({ name, rules }) => [name, rules]));
  const changed: string[] = [];
  const conflicts: string[] = [];
  const kept: string[] = [];
  for (const { name, from, to } of edits) {
    const initial = name === DEFAULT_USER ? DEFAULT_USER_RULES : undefined;
    const found = users.get(name) ?? initial;
    const rules = mergeRules(from ?? initial, to, found);
    if (rules === CONFLICT) {
      conflicts.push(name);
      continue;
    }
    if (rules !== found) changed.push(name);
    if (rules === undefined) users.delete(name);
    else if (rules !== found) users.set(name, rules);
    const revoked = without(passwordsOf(from), passwordsOf(to));
    if (rules !== undefined && (to === undefined || passwordsOf(rules).some((one) => revoked.includes(one))))
      kept.push(name);
  }
  return { list: Array.from(users, ([name, rules]) => ({ name, rules })), changed, conflicts, kept };
}

const CONFLICT = Symbol("conflict");
const NO_PASSWORD = "nopass";

const isPassword = (word: string): boolean => word.startsWith("#") || word === NO_PASSWORD;
const isSwitch = (word: string): boolean => word === "on" || word === "off";
const wordsOf = (rules: string | undefined): string[] => rules?.split(" ") ?? [];
const passwordsOf = (rules: string | undefined): string[] => wordsOf(rules).filter(isPassword);
const permissionsOf = (rules: string | undefined): string[] =>
  wordsOf(rules).filter((word) => !isPassword(word) && !isSwitch(word));
const without = (words: readonly string[], others: readonly string[]): string[] =>
  words.filter((word) => !others.includes(word));

/** Releases may spell the same permissions differently, so both are compared in the spelling of this one. */
function haveSamePermissions(left: string | undefined, right: string | undefined): boolean {
  const spelled = (rules: string | undefined): string => {
    const read = changeRules(undefined, permissionsOf(rules));
    return "rules" in read ? read.rules : permissionsOf(rules).join(" ");
  };
  return spelled(left) === spelled(right);
}

/** Returns the user's new rules, which are undefined if it is not to exist. */
function mergeRules(
  from: string | undefined,
  to: string | undefined,
  found: string | undefined,
): string | undefined | typeof CONFLICT {
  // A user with other passwords may have been created again since another node deleted it.
  if (to === undefined) return without(passwordsOf(from), passwordsOf(found)).length === 0 ? undefined : found;
  if (found === undefined) return from === undefined ? to : CONFLICT;
  const passwords = mergePasswords(passwordsOf(from), passwordsOf(to), passwordsOf(found));
  const keepsPermissions = haveSamePermissions(from, to) || haveSamePermissions(found, to);
  if (passwords === CONFLICT || !(keepsPermissions || haveSamePermissions(found, from))) return CONFLICT;
  const switchOf = (rules: string | undefined): string[] => wordsOf(rules).filter(isSwitch);
  const isSwitched = from !== undefined && switchOf(from).join() !== switchOf(to).join();
  return [...switchOf(isSwitched ? to : found), ...passwords, ...permissionsOf(keepsPermissions ? found : to)].join(
    " ",
  );
}

function mergePasswords(from: string[], to: string[], found: string[]): string[] | typeof CONFLICT {
  const added = without(to, from);
  const remaining = without(found, without(from, to));
  if (added.length === 0) return remaining;
  // Another node has made the edit, or an operator has added the password, and removes the old one when clients are ready.
  if (without(added, found).length === 0) return found;
  if (found.includes(NO_PASSWORD)) return to;
  const isUnchanged = from.length === 0 ? found.length === 0 : without(from, found).length === 0;
  if (!isUnchanged) return CONFLICT;
  return added.includes(NO_PASSWORD) ? added : [...remaining, ...without(added, remaining)];
}
