import { assert, latin1, latin1Bytes, type Slot } from "../../../../base/index.ts";
import { parseInt64 } from "../../machinery/arguments/integer-text.ts";
import { err, errorReply, NOT_AN_INTEGER, READ_ONLY } from "../../machinery/replies/errors.ts";
import { array, bulk, integer } from "../../machinery/replies/replies.ts";
import {
  defineCommands,
  defineInternalCommand,
  type FixedLevel,
  type KeyLayout,
  type ShardCommand,
} from "../../machinery/spec/define.ts";
import {
  type CommandContext,
  type CommandSpec,
  type Handler,
  NO_KEYS,
  OK,
  type Reply,
  type ScriptCall,
} from "../../types.ts";

const TOO_MANY_KEYS = err("Number of keys can't be greater than number of args");
const NEGATIVE_KEYS = err("Number of keys can't be negative");
const BAD_KEY_COUNT = err("Bad number of keys provided");

/** Validates the arguments `script numkeys [key ...] [argument ...]`. */
function check({ source }: Kind, args: readonly Uint8Array[]): Reply | undefined {
  const keys = parseInt64(args[1] as Uint8Array);
  if (keys === undefined) return source === "function" ? BAD_KEY_COUNT : NOT_AN_INTEGER;
  if (keys > BigInt(args.length - 2)) return TOO_MANY_KEYS;
  return keys < 0n ? NEGATIVE_KEYS : undefined;
}

/** Returns the index after the last key. The arguments must have passed `check`. */
const keysEnd = (args: readonly Uint8Array[]): number => 2 + Number(parseInt64(args[1] as Uint8Array));

type Kind = Pick<ScriptCall, "source" | "readOnly" | "writeError" | "pagedScans">;

const EVAL: Kind = { source: "text", readOnly: false };
const EVALSHA: Kind = { source: "sha", readOnly: false };
const EVAL_RO: Kind = { source: "text", readOnly: true };
const EVALSHA_RO: Kind = { source: "sha", readOnly: true };
const FCALL: Kind = { source: "function", readOnly: false };
const FCALL_RO: Kind = { source: "function", readOnly: true };

function run(
  { source, readOnly, writeError, pagedScans }: Kind,
  context: CommandContext,
  slot: Slot,
  args: readonly Uint8Array[],
  rules: string | undefined,
): Reply {
  const end = keysEnd(args);
  const script = args[0] as Uint8Array;
  return context.scripts.run(context, slot, {
    script,
    source,
    readOnly,
    writeError,
    pagedScans,
    keys: args.slice(2, end),
    args: args.slice(end),
    rules,
  });
}

const scriptCommand = (
  kind: Kind,
): KeyLayout & Pick<ShardCommand, "shownFlags" | "hasUndeclaredKeys" | "check" | "run"> => ({
  keys: NO_KEYS,
  keysIn: (args) => args.slice(2, keysEnd(args)),
  numkeysAt: 2,
  shownFlags: [
    ...(kind.readOnly ? ["readonly"] : []),
    "noscript",
    "stale",
    "skip_monitor",
    "no_mandatory_keys",
    "movablekeys",
  ],
  hasUndeclaredKeys: true,
  check: (args) => check(kind, args),
  run: (context, slot, args) => run(kind, context, slot, args, undefined),
});

/** The commands that run scripts and functions. */
export const evalCommands: readonly CommandSpec[] = defineCommands("scripting", [
  {
    name: "eval",
    syntax: "EVAL script numkeys [key ...] [argument ...]",
    summary: "Runs a Lua script atomically. The script may use any keys, declared or not.",
    since: "2.6.0",
    complexity: "Depends on the script",
    duration: "script",
    opcode: 204,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom", "noscript"],
    keyUses: ["RW access update"],
    replies: ["simple", "bulk", "nil", "integer", "array", "map", "set", "double", "boolean", "verbatim", "bigNumber"],
    ...scriptCommand(EVAL),
  },
  {
    name: "evalsha",
    syntax: "EVALSHA sha1 numkeys [key ...] [argument ...]",
    summary: "Works like EVAL, but runs a script that SCRIPT LOAD or EVAL has cached.",
    since: "2.6.0",
    complexity: "Depends on the script",
    duration: "script",
    opcode: 205,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom", "noscript"],
    keyUses: ["RW access update"],
    replies: ["simple", "bulk", "nil", "integer", "array", "map", "set", "double", "boolean", "verbatim", "bigNumber"],
    ...scriptCommand(EVALSHA),
  },
  {
    name: "eval_ro",
    syntax: "EVAL_RO script numkeys [key ...] [argument ...]",
    summary: "Runs a read-only Lua script. This is faster than EVAL, because nothing is written to the Raft log.",
    since: "7.0.0",
    complexity: "Depends on the script",
    duration: "script",
    opcode: 206,
    level: 2,
    arity: -3,
    flags: ["readonly", "noscript"],
    keyUses: ["RO access"],
    replies: ["simple", "bulk", "nil", "integer", "array", "map", "set", "double", "boolean", "verbatim", "bigNumber"],
    ...scriptCommand(EVAL_RO),
  },
  {
    name: "evalsha_ro",
    syntax: "EVALSHA_RO sha1 numkeys [key ...] [argument ...]",
    summary: "Works like EVAL_RO, but runs a script that SCRIPT LOAD or EVAL has cached.",
    since: "7.0.0",
    complexity: "Depends on the script",
    duration: "script",
    opcode: 207,
    level: 2,
    arity: -3,
    flags: ["readonly", "noscript"],
    keyUses: ["RO access"],
    replies: ["simple", "bulk", "nil", "integer", "array", "map", "set", "double", "boolean", "verbatim", "bigNumber"],
    ...scriptCommand(EVALSHA_RO),
  },
  {
    name: "fcall",
    syntax: "FCALL function numkeys [key ...] [argument ...]",
    summary: "Runs a function of a loaded library atomically. The function may use any keys, declared or not.",
    since: "7.0.0",
    complexity: "Depends on the function",
    duration: "script",
    opcode: 560,
    level: 3,
    arity: -3,
    flags: ["write", "denyoom", "noscript"],
    keyUses: ["RW access update"],
    replies: ["simple", "bulk", "nil", "integer", "array", "map", "set", "double", "boolean", "verbatim", "bigNumber"],
    ...scriptCommand(FCALL),
  },
  {
    name: "fcall_ro",
    syntax: "FCALL_RO function numkeys [key ...] [argument ...]",
    summary:
      "Runs a function that has the flag no-writes. This is faster than FCALL, because nothing is written to the " +
      "Raft log.",
    since: "7.0.0",
    complexity: "Depends on the function",
    duration: "script",
    opcode: 561,
    level: 3,
    arity: -3,
    flags: ["readonly", "noscript"],
    keyUses: ["RO access"],
    replies: ["simple", "bulk", "nil", "integer", "array", "map", "set", "double", "boolean", "verbatim", "bigNumber"],
    ...scriptCommand(FCALL_RO),
  },
]);

/** The opcodes of `evalCommands` in decimal, as a restricted script stores them in the log. */
const KIND_BY_OPCODE: ReadonlyMap<string, Kind> = new Map([
  ["204", EVAL],
  ["205", EVALSHA],
  ["206", EVAL_RO],
  ["207", EVALSHA_RO],
  ["560", FCALL],
  ["561", FCALL_RO],
]);

/** This suffix of the opcode carries the setting `paged-scans`. */
const PAGED = "p";
const PAGED_KINDS: ReadonlyMap<string, Kind> = new Map(
  [...KIND_BY_OPCODE].map(([opcode, kind]) => [opcode + PAGED, { ...kind, pagedScans: true }]),
);

const shard = (
  name: string,
  opcode: number,
  arity: number,
  write: boolean,
  run: Handler,
  level: FixedLevel = 2,
): CommandSpec =>
  defineInternalCommand({
    name,
    opcode,
    level,
    arity,
    flags: [write ? "write" : "readonly", "noscript"],
    keys: NO_KEYS,
    keysIn: () => [],
    run,
  });

const NO_SUCH_SCRIPT = errorReply("NOSCRIPT", "No matching script.");

const show: Handler = (context, _, [sha]) => {
  const text = context.scripts.textOf(sha as Uint8Array);
  return text === undefined ? NO_SUCH_SCRIPT : bulk(text);
};

/** The internal commands that SCRIPT sends to each shard. */
export const scripts: {
  readonly load: CommandSpec;
  readonly flush: CommandSpec;
  readonly exists: CommandSpec;
  readonly list: CommandSpec;
  /** Replies with the text, or with an error if the shard lacks the script. */
  readonly show: CommandSpec;
} = {
  load: shard("script|load", 210, 2, true, (context, _, [text]) =>
    context.scripts.load(text as Uint8Array, context.level),
  ),
  flush: shard("script|flush", 211, 1, true, (context) => {
    context.scripts.clear();
    return OK;
  }),
  exists: shard("script|exists", 212, -2, false, (context, _, args) =>
    array(args.map((sha) => integer(context.scripts.textOf(sha) === undefined ? 0 : 1))),
  ),
  list: shard("script|kept", 213, -1, false, (context, _, [after]) => context.scripts.list(after)),
  show: shard("script|show", 571, 2, false, show, 3),
};

/**
 * Declares a restricted script. Its arguments are the user's ACL rules, the opcode of the user's command in decimal,
 * and then the arguments of that command. A read-only cluster sends EVAL, EVALSHA and FCALL in the wrapper for reads.
 * With `paged-scans`, every script is wrapped, and the rules of an unrestricted user are empty.
 */
function restricted(opcode: number, write: boolean, isFunction: boolean): CommandSpec {
  const kindOf = ([, number]: readonly Uint8Array[]): Kind | undefined => {
    const text = latin1(number as Uint8Array);
    const kind = PAGED_KINDS.get(text) ?? KIND_BY_OPCODE.get(text);
    if (kind === undefined || (kind.source === "function") !== isFunction) return undefined;
    if (kind.readOnly === !write) return kind;
    return write ? undefined : { ...kind, readOnly: true, writeError: READ_ONLY };
  };
  return defineInternalCommand({
    name: isFunction ? "fcall" : "eval",
    opcode,
    level: isFunction ? 3 : 2,
    duration: "script",
    arity: -5,
    flags: write ? ["write", "denyoom", "noscript"] : ["readonly", "noscript"],
    keys: NO_KEYS,
    keysIn: (args) => args.slice(4, 2 + keysEnd(args.slice(2))),
    hasUndeclaredKeys: true,
    check(args) {
      const kind = kindOf(args);
      return kind === undefined ? err("no such kind of script") : check(kind, args.slice(2));
    },
    run: (context, slot, args) => {
      const kind = kindOf(args);
      assert(kind !== undefined, "the kind of script was checked before replication");
      const rules = latin1(args[0] as Uint8Array);
      return run(kind, context, slot, args.slice(2), kind.pagedScans === true && rules === "" ? undefined : rules);
    },
  });
}

/**
 * Wraps one of `evalCommands` and its arguments into the internal command that carries a restricted user's ACL rules.
 */
export function restrictedScript(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  rules: string,
  isReadOnly = false,
  pagedScans = false,
): { readonly spec: CommandSpec; readonly args: readonly Uint8Array[] } {
  const isFunction = KIND_BY_OPCODE.get(String(spec.opcode))?.source === "function";
  const { write, read } = isFunction ? restrictedFunctions : restrictedScripts;
  const kind = [latin1Bytes(rules), latin1Bytes(`${spec.opcode}${pagedScans ? PAGED : ""}`)];
  return { spec: spec.flags.includes("write") && !isReadOnly ? write : read, args: [...kind, ...args] };
}

/** Reverses `restrictedScript`. Returns undefined if the command is not a restricted script. */
export function unwrapRestrictedScript(
  spec: CommandSpec,
  args: readonly Uint8Array[],
): { readonly spec: CommandSpec; readonly args: readonly Uint8Array[] } | undefined {
  const isWrapper = ({ write, read }: typeof restrictedScripts): boolean => spec === write || spec === read;
  if (!isWrapper(restrictedScripts) && !isWrapper(restrictedFunctions)) return undefined;
  const sentOpcode = Number.parseInt(latin1(args[1] as Uint8Array), 10);
  return { spec: evalCommands.find(({ opcode }) => opcode === sentOpcode) as CommandSpec, args: args.slice(2) };
}

/**
 * The internal commands for scripts of restricted users. The ACL rules are part of the command, because every replica
 * must check each call of the script against the same rules.
 */
export const restrictedScripts: { readonly write: CommandSpec; readonly read: CommandSpec } = {
  write: restricted(208, true, false),
  read: restricted(209, false, false),
};

export const restrictedFunctions: typeof restrictedScripts = {
  write: restricted(562, true, true),
  read: restricted(563, false, true),
};
