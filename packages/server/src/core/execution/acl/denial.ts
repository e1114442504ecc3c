import { latin1, latin1Bytes, REQUEST_LIMITS, type RequestLimits, utf8 } from "../../base/index.ts";
import {
  arityFits,
  type CommandSpec,
  channelsOf,
  declaredKeysOf,
  type ErrorReply,
  err,
  isWellFormedUpTo,
  keysOf,
} from "../commands/index.ts";
import { deniedDatabase } from "./databases.ts";
import { commandsOf } from "./known-commands.ts";
import type { User } from "./user.ts";

/** The reason why a user may not run a command. */
export interface Denial {
  readonly reason: "command" | "key" | "channel" | "database";
  /** The command, key, channel or database, as latin1. A name that exceeds the maximum length is truncated. */
  readonly object: string;
  /** The error to reply with, if Redis does not use NOPERM for this denial. */
  readonly reply?: ErrorReply;
}

/** True for commands that any client may run, with or without authentication. */
export const isAlwaysAllowed = (spec: CommandSpec): boolean => spec.flags.includes("no_auth");

/**
 * Returns why the user may not run the command, or undefined if it is allowed. `spec` is that of the subcommand, if
 * there is one. `args` are the client's arguments without the command name. A malformed command passes this check,
 * because it gets its own error reply and never runs. A name longer than `limits` allow matches no pattern.
 * `database` is the one in which the command would run.
 */
export function denialOf(
  user: User,
  spec: CommandSpec,
  args: readonly Uint8Array[],
  limits: RequestLimits = REQUEST_LIMITS,
  database = 0,
): Denial | undefined {
  if (!user.commands.has(spec) && !isAlwaysAllowed(spec) && !addsEvents(user, spec, args))
    return { reason: "command", object: spec.name };
  if (!arityFits(spec, args.length)) return undefined;
  const otherDatabase = deniedDatabase(user, spec, args, database);
  if (otherDatabase !== undefined) return { reason: "database", object: otherDatabase };
  if (user.keys !== undefined) {
    const key = deniedKey(user.keys, spec, args, limits);
    if (key !== undefined) return { reason: "key", object: key };
    const derived = derivedKeysDenial(user.keys, spec, args, limits);
    if (derived !== undefined) return derived;
  }
  if (user.channels !== undefined) {
    const channel = deniedChannel(user.channels, spec, args, limits.keyBytesMax);
    if (channel !== undefined) return { reason: "channel", object: channel };
  }
  return undefined;
}

const EVENT_SETTING = "notify-keyspace-events";

const addsEvents = (user: User, spec: CommandSpec, [, name, ...values]: readonly Uint8Array[]): boolean =>
  user.onlyAddsEvents &&
  spec.name === "config|set" &&
  values.length === 1 &&
  name?.length === EVENT_SETTING.length &&
  latin1(name).toLowerCase() === EVENT_SETTING;

/** Whether the user may run the command with this first key, given as latin1. Without one, with some key. */
export function mayRunOnKey({ commands, keys }: User, spec: CommandSpec, key: string | undefined): boolean {
  if (!commands.has(spec)) return false;
  if (keys === undefined || spec.keyUses.length === 0) return true;
  const use = useOf(spec, [], 0);
  if (key !== undefined) return mayUse(keys, key, use);
  return keys.some(({ read, write }) => (read || !use.read) && (write || !use.write));
}

/** Returns why the user may not read all keys with these prefixes, or with `writes` may not change them too. */
export function prefixDenialOf({ keys }: User, prefixes: readonly string[], writes: boolean): Denial | undefined {
  if (keys === undefined) return undefined;
  const isAllowed = (prefix: string, use: "read" | "write"): boolean =>
    keys.some((pattern) => pattern[use] && pattern.glob.coversPrefix(prefix));
  const denied = prefixes.find((prefix) => !isAllowed(prefix, "read") || (writes && !isAllowed(prefix, "write")));
  return denied === undefined ? undefined : { reason: "key", object: `${denied}*` };
}

function deniedKey(
  patterns: NonNullable<User["keys"]>,
  spec: CommandSpec,
  args: readonly Uint8Array[],
  { keyBytesMax: nameBytesMax, level, rules }: RequestLimits,
): string | undefined {
  if (spec.keysIn !== undefined) {
    // The key positions are known only for arguments that `check` accepts.
    if (!isWellFormedUpTo(level, spec, args)) return undefined;
  } else if (spec.keys.first === 0) {
    return undefined;
  }
  const keys = rules.allowsDataInScriptKeys ? keysOf(spec, args) : declaredKeysOf(spec, args);
  for (let at = 0; at < keys.length; at += 1) {
    const key = keys[at] as Uint8Array;
    // Deny oversized keys at once: matching megabytes against patterns would stall the node, and logging them would
    // fill its memory.
    if (key.length > nameBytesMax) return latin1(key.subarray(0, nameBytesMax));
    const name = latin1(key);
    if (!mayUse(patterns, name, useOf(spec, args, at))) return name;
  }
  return undefined;
}

/** As in Redis, a command whose keys depend on stored data requires the permission to read all keys. */
function derivedKeysDenial(
  patterns: NonNullable<User["keys"]>,
  spec: CommandSpec,
  args: readonly Uint8Array[],
  { keyBytesMax: nameBytesMax, level }: RequestLimits,
): Denial | undefined {
  if (spec.derivedKeysIn === undefined || !isWellFormedUpTo(level, spec, args)) return undefined;
  const [first] = spec.derivedKeysIn(args);
  if (first === undefined || patterns.some(({ text, read }) => read && text === "*")) return undefined;
  return {
    reason: "key",
    object: `${latin1(first.prefix.subarray(0, nameBytesMax))}*`,
    reply: err(`${first.option} option of SORT denied due to insufficient ACL permissions.`),
  };
}

function mayUse(patterns: NonNullable<User["keys"]>, key: string, use: Use): boolean {
  for (const { glob, read, write } of patterns) {
    if ((read || !use.read) && (write || !use.write) && glob.matches(key)) return true;
  }
  return false;
}

/** How a command accesses the value of a key. */
interface Use {
  readonly read: boolean;
  readonly write: boolean;
  /** True if the access depends on the command's options. */
  readonly varies: boolean;
}

const WRITES: Use = { read: false, write: true, varies: false };
const READS_AND_WRITES: Use = { read: true, write: true, varies: false };
const READS: Use = { read: true, write: false, varies: false };

/**
 * The access to each key of each command, from the command table; the last item applies to all further keys. It is
 * precomputed because every command of a user with key patterns needs it.
 */
const usesOf: ReadonlyMap<CommandSpec, readonly Use[]> = new Map(
  (commandsOf("@all") ?? []).map((spec) => [
    spec,
    spec.keyUses.map((flags) => ({
      read: flags.includes("access"),
      write: /update|insert|delete/.test(flags),
      varies: flags.includes("variable_flags"),
    })),
  ]),
);

const word = (arg: Uint8Array): string => (arg.length <= OPTION_BYTES_MAX ? latin1(arg).toLowerCase() : "");
const OPTION_BYTES_MAX = 8;

/** Returns how the command accesses its key with index `at`. */
function useOf(spec: CommandSpec, args: readonly Uint8Array[], at: number): Use {
  const uses = usesOf.get(spec) ?? [];
  const use = uses[Math.min(at, uses.length - 1)] ?? READS_AND_WRITES;
  if (!use.varies) return use;
  if (spec.name === "set") return args.length > 2 && hasOption(args, 2, "get") ? READS_AND_WRITES : WRITES;
  if (spec.name === "bitfield")
    return hasOption(args, 1, "set") || hasOption(args, 1, "incrby") ? READS_AND_WRITES : READS;
  return READS_AND_WRITES;
}

const hasOption = (args: readonly Uint8Array[], from: number, option: string): boolean =>
  args.slice(from).some((arg) => word(arg) === option);

/** Returns the first denied channel. As in Redis, a subscription pattern must literally equal an allowed pattern. */
function deniedChannel(
  allowed: NonNullable<User["channels"]>,
  spec: CommandSpec,
  args: readonly Uint8Array[],
  nameBytesMax: number,
): string | undefined {
  const use = spec.channels?.use;
  if (use === undefined || use === "unsubscribe") return undefined;
  for (const bytes of channelsOf(spec, args)) {
    if (bytes.length > nameBytesMax) return latin1(bytes.subarray(0, nameBytesMax));
    const channel = latin1(bytes);
    if (!allowed.some(({ text, glob }) => (use === "pattern" ? text === channel : glob.matches(channel))))
      return channel;
  }
  return undefined;
}

/** With `verbose`, the text also names the key or channel. Use that only for clients that may see the ACL rules. */
export function denialText(user: User, { reason, object }: Denial, verbose: boolean): string {
  const name = utf8Text(user.name);
  if (reason === "command") return `User ${name} has no permissions to run the '${object}' command`;
  if (reason === "database")
    return verbose
      ? `User ${name} has no permissions to access database ${object}`
      : "No permissions to access database";
  if (verbose) return `User ${name} has no permissions to access the '${utf8Text(object)}' ${reason}`;
  return `No permissions to access a ${reason}`;
}

/** Names and keys are stored as latin1, but displayed as UTF-8. */
const utf8Text = (text: string): string => utf8(latin1Bytes(text));
