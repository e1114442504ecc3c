import { DATABASES, type DatabaseSet, databaseSetOf, Glob } from "../../base/index.ts";
import type { CommandSpec } from "../commands/index.ts";
import { commandsOf } from "./known-commands.ts";
import { impliedDenials, isFirstArgumentRule } from "./missing-commands.ts";
import { Rules } from "./rules.ts";

/**
 * The stored form of a user. Both strings hold raw bytes decoded as latin1, because names and patterns are binary-safe.
 */
export interface StoredUser {
  readonly name: string;
  /** The rules as ACL LIST shows them after the name, such as `on #<sha256> ~app:* &* -@all +get`. */
  readonly rules: string;
}

/** A pattern of keys that a user may access. */
interface KeyPattern {
  readonly text: string;
  readonly glob: Glob;
  readonly read: boolean;
  readonly write: boolean;
}

interface ChannelPattern {
  readonly text: string;
  readonly glob: Glob;
}

/** The permissions of a user. Immutable. */
export interface User {
  readonly name: string;
  readonly rules: string;
  /** True if everything is allowed, so that commands need no check. */
  readonly unrestricted: boolean;
  readonly enabled: boolean;
  /** True if any password, or none, is accepted. */
  readonly nopass: boolean;
  /** SHA-256 hashes, in hex. */
  readonly passwords: readonly string[];
  readonly commands: ReadonlySet<CommandSpec>;
  /** The commands that the rules select, but that are not in `commands` because of their `variantOf`. */
  readonly deniedVariants: readonly CommandSpec[];
  /** Undefined if all keys are allowed. */
  readonly keys: readonly KeyPattern[] | undefined;
  /** Undefined if all channels are allowed. */
  readonly channels: readonly ChannelPattern[] | undefined;
  /** Undefined if no rule restricts the databases. */
  readonly databases: DatabaseSet | undefined;
  /** True if the user lacks CONFIG SET, but may add classes to `notify-keyspace-events`. */
  readonly onlyAddsEvents: boolean;
}

/** The user of connections that have not authenticated. It always exists. */
export const DEFAULT_USER = "default";
/** The rules of the default user until they are changed, as in Redis. */
export const DEFAULT_USER_RULES = "on nopass ~* &* +@all";

/** The rules that replace unparsable ones. They allow nothing. */
const UNREADABLE_RULES = "off resetchannels -@all";

/** Parses a stored user. Rules that another version wrote and this version cannot parse disable the user. */
export const parseUser = (stored: StoredUser): User => userOf(stored, true);

/**
 * Parses the result of `rulesForScripts`. That text is in the log, and must keep the meaning that it has in every
 * release. It therefore denies a variant of a Redis command only by a rule that selects the variant itself.
 */
export const parseScriptUser = (rules: string): User => userOf({ name: "", rules }, false);

function userOf({ name, rules }: StoredUser, deniesVariants: boolean): User {
  const read = Rules.read(rules) ?? (Rules.read(UNREADABLE_RULES) as Rules);
  const commands = read.commands();
  const deniedVariants = deniesVariants ? read.deniedVariants(commands) : [];
  for (const variant of deniedVariants) commands.delete(variant);
  return {
    name,
    rules,
    unrestricted: read.enabled && read.grantsEverything,
    enabled: read.enabled,
    nopass: read.nopass,
    passwords: read.passwords,
    commands,
    deniedVariants,
    keys: read.allKeys ? undefined : read.keys.map((pattern) => ({ ...pattern, glob: new Glob(pattern.text) })),
    channels: read.allChannels ? undefined : read.channels.map((text) => ({ text, glob: new Glob(text) })),
    databases: read.databases && databaseSetOf(read.databases.filter((id) => id < DATABASES)),
    onlyAddsEvents: read.addsEvents && ![...commands].some((spec) => spec.name === "config|set"),
  };
}

/**
 * Applies the modifiers of ACL SETUSER to `rules`, which is undefined for a new user. Returns the new rules in
 * canonical form, or Redis' error message and the index of the invalid modifier. Passwords must already be hashed
 * (`hashPasswordModifier`).
 */
export function changeRules(
  rules: string | undefined,
  modifiers: readonly string[],
): { readonly rules: string } | { readonly problem: string; readonly at: number } {
  // Never modify unparsable rules: their restrictions would be lost.
  const changed = rules === undefined ? new Rules() : Rules.read(rules);
  if (changed === undefined)
    return { problem: "The user's rules were written by another version: remove the user first", at: 0 };
  for (const [at, modifier] of joinSelectors(modifiers)) {
    const problem = changed.apply(modifier);
    if (problem !== undefined) return { problem, at };
  }
  return { rules: changed.toString() };
}

/** Joins the words of each selector into one modifier, as Redis does. Each modifier comes with its first index. */
function joinSelectors(modifiers: readonly string[]): [at: number, modifier: string][] {
  const joined: [number, string][] = [];
  for (let at = 0; at < modifiers.length; at += 1) {
    const first = at;
    if (modifiers[at]?.startsWith("(") === true) {
      while (modifiers[at]?.endsWith(")") === false) at += 1;
    }
    joined.push([first, modifiers.slice(first, at + 1).join(" ")]);
  }
  return joined;
}

function whyUnsupported(modifier: string): string | undefined {
  if (modifier.startsWith("(")) return "Selectors are not supported. Give these permissions to a second user";
  if (!isFirstArgumentRule(modifier.toLowerCase())) return undefined;
  return "Rules on a first argument are not supported. A command is allowed with all arguments or not at all";
}

/** Finds a grant that `changeRules` would leave out. A caller that cannot show a warning must refuse it. */
export function unsupportedGrant(
  modifiers: readonly string[],
): { readonly problem: string; readonly at: number } | undefined {
  for (const [at, modifier] of modifiers.entries()) {
    const problem = whyUnsupported(modifier);
    if (problem !== undefined) return { problem, at };
  }
  return undefined;
}

export const withoutUnsupportedGrants = (modifiers: readonly string[]): string[] =>
  joinSelectors(modifiers).flatMap(([, modifier]) => (whyUnsupported(modifier) === undefined ? modifier : []));

/** Says where modifiers that `changeRules` has accepted do not do what they seem to. No warning has a password. */
export function ruleWarnings(modifiers: readonly string[]): string[] {
  const rules = new Set(joinSelectors(modifiers).map(([, modifier]) => modifier.toLowerCase()));
  const warnings = new Set<string>();
  const denied = new Set<string>();
  for (const rule of rules) {
    if (rule.startsWith("(")) {
      warnings.add(
        "selectors are not supported, so the permissions in parentheses are left out; give them to a second user",
      );
    } else if (isFirstArgumentRule(rule)) {
      const command = rule.slice(0, rule.indexOf("|"));
      warnings.add(
        `${command}|... allows nothing, because rules on a first argument are not supported; ${command} allows all arguments`,
      );
    }
    for (const denial of impliedDenials(rule)) {
      if (!rules.has(denial) && !rules.has(`+${denial.slice(1)}`)) denied.add(denial);
    }
  }
  if (denied.size > 0) {
    warnings.add(
      `the rules deny commands that sherd lacks, so its equivalents are denied too: ${[...denied].join(" ")}`,
    );
  }
  return [...warnings];
}

/** The rules by which replicas check the calls of the user's scripts. They have no passwords. */
export const rulesForScripts = ({ rules, deniedVariants }: User): string =>
  [
    ...rules.split(" ").filter((rule) => !rule.startsWith("#") && rule !== "nopass"),
    ...deniedVariants.filter(({ opcode }) => opcode !== 0).map(({ name }) => `-${name}`),
  ].join(" ");

/** The data for ACL GETUSER. */
export function describeUser({ rules }: StoredUser): ReturnType<Rules["describe"]> {
  return (Rules.read(rules) ?? (Rules.read(UNREADABLE_RULES) as Rules)).describe();
}

/** Formats a user as a line of ACL LIST or of an ACL file. */
export const userLine = ({ name, rules }: StoredUser): string => `user ${name} ${rules}`;

/** True if anonymous clients act as this user. */
export const admitsAnyone = ({ name, enabled, nopass }: User): boolean => name === DEFAULT_USER && enabled && nopass;

/**
 * Returns a user of the cluster as a node enforces it. `configured` has the users of that node's settings. If they keep
 * anonymous clients out and the cluster does not, their passwords apply, with the permissions of the cluster's user.
 */
export function enforcedUser(stored: StoredUser, configured: readonly StoredUser[]): User {
  const user = parseUser(stored);
  const given = admitsAnyone(user) ? configured.find(({ name }) => name === DEFAULT_USER) : undefined;
  if (given === undefined) return user;
  const { enabled, nopass, passwords } = parseUser(given);
  return { ...user, enabled, nopass, passwords };
}

/**
 * True if no command can be run without a password, on a node whose settings have the `configured` users. If `list`
 * lacks the default user, that user is unrestricted.
 */
export function hasPasswords(list: readonly StoredUser[], configured: readonly StoredUser[] = []): boolean {
  const hasDefault = list.some(({ name }) => name === DEFAULT_USER);
  return [...list, ...(hasDefault ? [] : [{ name: DEFAULT_USER, rules: DEFAULT_USER_RULES }])]
    .map((stored) => enforcedUser(stored, configured))
    .every((user) => !needsNoPassword(user));
}

/** True if a client without a login may run the command, on a node whose settings have the `configured` users. */
export function mayAnyoneRun(command: string, list: readonly StoredUser[], configured: readonly StoredUser[]): boolean {
  const stored = list.find(({ name }) => name === DEFAULT_USER) ?? { name: DEFAULT_USER, rules: DEFAULT_USER_RULES };
  const user = enforcedUser(stored, configured);
  return admitsAnyone(user) && commandsOf(command)?.every((spec) => user.commands.has(spec)) === true;
}

/** True if a client that names this user can run commands without a password. */
export const needsNoPassword = ({ enabled, nopass, commands }: User): boolean => enabled && nopass && commands.size > 0;
