import { latin1, latin1Bytes, REQUEST_LIMITS, USER_RULES_BYTES_MAX, utf8, utf8Bytes } from "../../base/index.ts";
import {
  type AccessLogEntry,
  categoryNames,
  changeRules,
  commandsOf,
  DEFAULT_USER,
  DEFAULT_USER_RULES,
  denialOf,
  denialText,
  describeUser,
  hashPasswordModifier,
  isHarmlessRule,
  ruleWarnings,
  unsupportedGrant,
  userLine,
  userName,
} from "../../execution/acl/index.ts";
import {
  AsyncReply,
  arityFits,
  array,
  type CommandSpec,
  commandByName,
  err,
  findSubcommand,
  integer,
  NIL,
  NOT_AN_INTEGER,
  type NodeHandlers,
  OK,
  parseInt64,
  quotedName,
  REDACTED,
  type Reply,
  word,
  wrongArity,
  wrongForm,
} from "../../execution/commands/index.ts";
import type { ChangeUsers, NodeApi } from "../../node/index.ts";
import type { AdminSources, Caller } from "./sources.ts";

/** User names and rules are stored as the latin1 decoding of their bytes. */
const bulk = (text: string): Reply => ({ type: "bulk", bytes: latin1Bytes(text) });
const set = (items: readonly Reply[]): Reply => ({ type: "set", items });
const map = (entries: readonly (readonly [string, Reply])[]): Reply => ({
  type: "map",
  entries: entries.map(([key, value]) => [bulk(key), value] as const),
});

const SHOWN_BYTES_MAX = 128;
const quoted = (bytes: Uint8Array): string => utf8(bytes.subarray(0, SHOWN_BYTES_MAX));

const BAD_NAME = err("Usernames can't contain spaces or null characters");
const DEFAULT_NOT_REMOVABLE = err("The 'default' user cannot be removed");
const NOTHING_TO_LOAD = err(
  "users are stored in the cluster, not in a file; use `sherd acl load FILE` to load an ACL file",
);
const GENPASS_BITS_DEFAULT = 256;
const GENPASS_BITS_MAX = 4096;
const BAD_GENPASS = err(
  `ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${GENPASS_BITS_MAX}`,
);
const BITS_PER_HEX_DIGIT = 4;
/** The number of entries that ACL LOG shows by default. */
const LOG_COUNT_DEFAULT = 10;

function change(node: NodeApi, make: ChangeUsers, done: () => Reply): AsyncReply {
  const asyncReply = new AsyncReply();
  node.changeUsers(make, (reply) => asyncReply.complete(reply === OK ? done() : reply));
  return asyncReply;
}

const TOO_MANY_RULES = err(`the rules in ACL SETUSER exceed the limit of ${USER_RULES_BYTES_MAX} bytes per user`);
/** The length of a stored password: `#` and a SHA-256 hash in hex. */
const HASHED_BYTES = 65;

/** Returns the size that the rules will have when stored. It is checked before any password is hashed. */
function storedBytes(modifiers: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const modifier of modifiers) bytes += 1 + (isPassword(modifier) ? HASHED_BYTES : modifier.length);
  return bytes;
}

const isPassword = (modifier: Uint8Array): boolean => /^[<>]/.test(latin1(modifier.subarray(0, 1)));

function setUser(args: readonly Uint8Array[], { node, access }: AdminSources): Reply | AsyncReply {
  const [nameBytes, ...modifiers] = args as [Uint8Array, ...Uint8Array[]];
  const name = userName(nameBytes);
  if (name === undefined) return BAD_NAME;
  if (storedBytes(modifiers) > USER_RULES_BYTES_MAX) return TOO_MANY_RULES;
  // Hash the passwords now, because the rules are retained after this call and plaintext passwords must not be.
  const hidden = modifiers.map((modifier) => hashPasswordModifier(modifier, access.secrets));
  const signs = modifiers.map((modifier) => /^[<>#!]/.exec(latin1(modifier.subarray(0, 1)))?.[0]);
  return change(
    node,
    (users) => {
      const before = users.find((user) => user.name === name)?.rules;
      const changed =
        unsupportedGrant(hidden) ??
        changeRules(before ?? (name === DEFAULT_USER ? DEFAULT_USER_RULES : undefined), hidden);
      if ("rules" in changed) return [...users.filter((user) => user.name !== name), { name, rules: changed.rules }];
      const { at, problem } = changed;
      const rule = hidden[at] ?? "";
      const shown = signs[at] ?? (rule === "" || isHarmlessRule(rule) ? quoted(latin1Bytes(rule)) : undefined);
      const position = shown === undefined ? ` (modifier ${at + 1})` : "";
      return err(`Error in ACL SETUSER modifier '${shown ?? REDACTED}': ${problem}${position}`);
    },
    () => {
      const warnings = ruleWarnings(hidden).join(". Also, ");
      if (warnings !== "")
        node.warnRateLimited("acl-rules", `ACL SETUSER: ${warnings}`, { user: utf8(latin1Bytes(name)) });
      return OK;
    },
  );
}

function deleteUsers(args: readonly Uint8Array[], { node }: AdminSources): Reply | AsyncReply {
  const names = new Set(args.map((arg) => latin1(arg)));
  if (names.has(DEFAULT_USER)) return DEFAULT_NOT_REMOVABLE;
  const deleted = new Set<string>();
  return change(
    node,
    (users) => {
      // A retry may see the result of an earlier attempt, so the users deleted by all attempts are counted.
      for (const { name } of users) if (names.has(name)) deleted.add(name);
      return users.filter(({ name }) => !names.has(name));
    },
    () => integer(deleted.size),
  );
}

function getUser(args: readonly Uint8Array[], { access }: AdminSources): Reply {
  const user = access.users.get(latin1(args[0] as Uint8Array));
  if (user === undefined) return NIL;
  const { flags, passwords, commands, keys, channels, databases } = describeUser(user);
  return map([
    ["flags", set(flags.map(bulk))],
    ["passwords", array(passwords.map(bulk))],
    ["commands", bulk(commands)],
    ["keys", bulk(keys)],
    ["channels", bulk(channels)],
    ["databases", bulk(databases)],
    ["selectors", array([])],
  ]);
}

function categories([category, ...more]: readonly Uint8Array[]): Reply {
  if (category === undefined) return array(categoryNames.map(bulk));
  if (more.length > 0) return wrongForm("ACL", "cat");
  const commands = commandsOf(`@${latin1(category).toLowerCase()}`);
  if (commands === undefined) return err(`Unknown category '${quoted(category)}'`);
  return array(commands.map(({ name }) => bulk(name)));
}

function generatePassword([requested, ...more]: readonly Uint8Array[], { access }: AdminSources): Reply {
  if (more.length > 0) return wrongForm("ACL", "genpass");
  const given = requested === undefined ? BigInt(GENPASS_BITS_DEFAULT) : parseInt64(requested);
  if (given === undefined) return NOT_AN_INTEGER;
  if (given < 1n || given > GENPASS_BITS_MAX) return BAD_GENPASS;
  const bits = Number(given);
  const digits = Math.ceil(bits / BITS_PER_HEX_DIGIT);
  const bytes = access.secrets.randomBytes(Math.ceil(digits / 2));
  const hex = Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
  return bulk(hex.slice(0, digits));
}

/** As in Valkey, the command is checked in the caller's database. */
function dryRun(args: readonly Uint8Array[], { database }: Caller, { access }: AdminSources): Reply {
  const [userBytes, nameBytes, ...commandArgs] = args as [Uint8Array, Uint8Array, ...Uint8Array[]];
  const user = access.users.get(latin1(userBytes));
  if (user === undefined) return err(`User '${quotedName(userBytes)}' not found`);
  const command = commandByName(nameBytes);
  const [first] = commandArgs;
  const named: CommandSpec | undefined =
    command?.subcommands === undefined || first === undefined ? command : findSubcommand(command, first);
  if (named === undefined) return err(`Command '${quotedName(nameBytes)}' not found`);
  if (!arityFits(named, commandArgs.length)) return wrongArity(named.name);
  const denial = denialOf(user, named, commandArgs, REQUEST_LIMITS, database);
  return denial === undefined ? OK : { type: "bulk", bytes: utf8Bytes(denialText(user, denial, true)) };
}

function logOf([requested, ...more]: readonly Uint8Array[], { access: { log }, serverInfo }: AdminSources): Reply {
  if (more.length > 0) return wrongForm("ACL", "log");
  if (requested !== undefined && word(requested) === "reset") {
    log.reset();
    return OK;
  }
  const count = requested === undefined ? BigInt(LOG_COUNT_DEFAULT) : parseInt64(requested);
  if (count === undefined) return NOT_AN_INTEGER;
  const nowMs = serverInfo.wallMs();
  return array(log.entries.slice(0, Math.max(0, Number(count))).map((entry) => logEntry(entry, nowMs)));
}

const logEntry = (entry: AccessLogEntry, nowMs: number): Reply =>
  map([
    ["count", integer(entry.count)],
    ["reason", bulk(entry.reason)],
    ["context", bulk(entry.context)],
    ["object", bulk(entry.object)],
    ["username", bulk(entry.userName)],
    ["age-seconds", { type: "double", value: Math.max(0, nowMs - entry.updatedMs) / 1000 }],
    ["client-info", bulk(entry.client)],
    ["entry-id", integer(entry.id)],
    ["timestamp-created", integer(entry.createdMs)],
    ["timestamp-last-updated", integer(entry.updatedMs)],
  ]);

export const aclHandlers = (sources: AdminSources): NodeHandlers<Caller> => ({
  "acl|cat": categories,
  "acl|deluser": (args) => deleteUsers(args, sources),
  "acl|dryrun": (args, caller) => dryRun(args, caller, sources),
  "acl|genpass": (args) => generatePassword(args, sources),
  "acl|getuser": (args) => getUser(args, sources),
  "acl|list": () => array([...sources.access.users.values()].map((user) => bulk(userLine(user)))),
  "acl|load": () => NOTHING_TO_LOAD,
  "acl|log": (args) => logOf(args, sources),
  "acl|save": () => OK,
  "acl|setuser": (args) => setUser(args, sources),
  "acl|users": () => array([...sources.access.users.keys()].map(bulk)),
  "acl|whoami": (_, { user }) => bulk(user?.name ?? DEFAULT_USER),
});
