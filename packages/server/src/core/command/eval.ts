import { assert, type Level, latin1, latin1Bytes, type Slot } from "../base/index.ts";
import { alike } from "./alike.ts";
import { err, NOT_AN_INTEGER } from "./errors.ts";
import { parseInt64 } from "./integer-text.ts";
import { array, integer } from "./replies.ts";
import { type CommandContext, type CommandSpec, NO_KEYS, type NOT_RESIDENT, OK, type Reply } from "./types.ts";

const family = "scripting";
/** From here on entries may hold scripts. */
const LEVEL_OF_SCRIPTS: Level = 2;

const TOO_MANY_KEYS = err("Number of keys can't be greater than number of args");
const NEGATIVE_KEYS = err("Number of keys can't be negative");

/** `script numkeys key... arg...`. */
function check([, count, ...rest]: readonly Uint8Array[]): Reply | undefined {
  const keys = parseInt64(count as Uint8Array);
  if (keys === undefined) return NOT_AN_INTEGER;
  if (keys > BigInt(rest.length)) return TOO_MANY_KEYS;
  return keys < 0n ? NEGATIVE_KEYS : undefined;
}

/** Of arguments that `check` accepts: where the keys end. */
const keysEnd = (args: readonly Uint8Array[]): number => 2 + Number(parseInt64(args[1] as Uint8Array));

interface Kind {
  readonly name: string;
  readonly opcode: number;
  readonly bySha: boolean;
  readonly readOnly: boolean;
  readonly since: string;
  readonly summary: string;
}

function run(
  { bySha, readOnly }: Kind,
  context: CommandContext,
  slot: Slot,
  args: readonly Uint8Array[],
  rules: string | undefined,
): Reply | typeof NOT_RESIDENT {
  const end = keysEnd(args);
  const script = args[0] as Uint8Array;
  return context.scripts.run(context, slot, {
    script,
    bySha,
    readOnly,
    keys: args.slice(2, end),
    args: args.slice(end),
    rules,
  });
}

const KINDS: readonly Kind[] = [
  {
    name: "eval",
    opcode: 204,
    bySha: false,
    readOnly: false,
    since: "2.6.0",
    summary: "Runs a Lua script as one step. It may use all keys of the shard that its keys are in.",
  },
  {
    name: "evalsha",
    opcode: 205,
    bySha: true,
    readOnly: false,
    since: "2.6.0",
    summary: "The same by the SHA-1 of a script that SCRIPT LOAD or EVAL has brought.",
  },
  {
    name: "eval_ro",
    opcode: 206,
    bySha: false,
    readOnly: true,
    since: "7.0.0",
    summary: "Runs a script that changes nothing: quicker than EVAL, because nothing is written to the log.",
  },
  {
    name: "evalsha_ro",
    opcode: 207,
    bySha: true,
    readOnly: true,
    since: "7.0.0",
    summary: "The same by the script's SHA-1.",
  },
];

/** EVAL and its kin. */
export const evalCommands: readonly CommandSpec[] = KINDS.map((kind) => ({
  name: kind.name,
  opcode: kind.opcode,
  level: LEVEL_OF_SCRIPTS,
  arity: -3,
  flags: kind.readOnly ? ["readonly", "noscript"] : ["write", "denyoom", "noscript"],
  keys: NO_KEYS,
  keysIn: (args) => args.slice(2, keysEnd(args)),
  keyCount: 2,
  shownFlags: [
    ...(kind.readOnly ? ["readonly"] : []),
    "noscript",
    "stale",
    "skip_monitor",
    "no_mandatory_keys",
    "movablekeys",
  ],
  hidesKeys: true,
  since: kind.since,
  family,
  summary: kind.summary,
  check,
  run: (context, slot, args) => run(kind, context, slot, args, undefined),
}));

const shard = (name: string, opcode: number, arity: number, write: boolean, run: CommandSpec["run"]): CommandSpec =>
  alike({
    name,
    opcode,
    level: LEVEL_OF_SCRIPTS,
    arity,
    flags: [write ? "write" : "readonly", "noscript"],
    keys: NO_KEYS,
    keysIn: () => [],
    since: "",
    family: "internal",
    summary: "",
    run: run as NonNullable<CommandSpec["run"]>,
  });

/** What SCRIPT is on each shard. No client names them. */
export const scripts: {
  readonly load: CommandSpec;
  readonly flush: CommandSpec;
  readonly exists: CommandSpec;
  readonly kept: CommandSpec;
} = {
  load: shard("script|load", 210, 2, true, (context, _, [text]) => context.scripts.load(text as Uint8Array)),
  flush: shard("script|flush", 211, 1, true, (context) => {
    context.scripts.clear();
    return OK;
  }),
  exists: shard("script|exists", 212, -2, false, (context, _, args) =>
    array(args.map((sha) => integer(context.scripts.has(sha) ? 1 : 0))),
  ),
  kept: shard("script|kept", 213, -1, false, (context, _, [behind]) => context.scripts.kept(behind)),
};

/** The first argument: the rules of the user; the second: the opcode that the user's command has, in decimal. */
function restricted(opcode: number, write: boolean): CommandSpec {
  const kindOf = ([, number]: readonly Uint8Array[]): Kind | undefined =>
    KINDS.find((kind) => String(kind.opcode) === latin1(number as Uint8Array) && kind.readOnly !== write);
  return {
    name: "eval",
    opcode,
    level: LEVEL_OF_SCRIPTS,
    arity: -5,
    flags: write ? ["write", "denyoom", "noscript"] : ["readonly", "noscript"],
    keys: NO_KEYS,
    keysIn: (args) => args.slice(4, 2 + keysEnd(args.slice(2))),
    hidesKeys: true,
    since: "",
    family: "internal",
    summary: "",
    check: (args) => (kindOf(args) === undefined ? err("no such kind of script") : check(args.slice(2))),
    run: (context, slot, args) => {
      const kind = kindOf(args);
      assert(kind !== undefined, "what kind of script it is was checked before it was replicated");
      return run(kind, context, slot, args.slice(2), latin1(args[0] as Uint8Array));
    },
  };
}

/** A script as it goes to its shard for a user who may not do everything. `args`: those of `spec`, one of `evalCommands`. */
export function restrictedScript(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  rules: string,
): { readonly spec: CommandSpec; readonly args: readonly Uint8Array[] } {
  const { write, read } = restrictedScripts;
  const kind = [latin1Bytes(rules), latin1Bytes(String(spec.opcode))];
  return { spec: spec.flags.includes("write") ? write : read, args: [...kind, ...args] };
}

/** Scripts of users who may not do everything. What they may goes along, because every replica decides about each call. */
export const restrictedScripts: { readonly write: CommandSpec; readonly read: CommandSpec } = {
  write: restricted(208, true),
  read: restricted(209, false),
};
