/*
 * What MONITOR and the command logs show of a command's arguments.
 *
 * A mistyped command can have its password in any place. A command that may carry one therefore shows only the
 * arguments that are known to be harmless.
 */

import { latin1, utf8Bytes } from "../../base/index.ts";
import {
  type CommandSpec,
  commandByName,
  parseInt64,
  parseMigrate,
  REDACTED,
  word,
} from "../../execution/commands/index.ts";
import { type Spelling, spelledNames } from "./spelling.ts";

type Args = readonly Uint8Array[];
/** Returns a test of whether an argument is harmless. */
type Rule = (args: Args) => (arg: Uint8Array, at: number) => boolean;

const REDACTED_BYTES = utf8Bytes(REDACTED);
/** The host, port, key, database and timeout. */
const MIGRATE_FIXED_ARGUMENTS = 5;
/** Only this much of a script is searched for its calls, which is more than any log shows. */
const SCRIPT_SEARCHED_BYTES_MAX = 16 * 1024;

const NOTHING: Rule = () => () => false;
const FIRST: Rule = () => (_, at) => at === 0;
const COMMAND_NAMES: Rule = () => (arg) => commandByName(arg) !== undefined;

const hello: Rule = (args) => {
  if (args[0] === undefined || !/^\d$/.test(word(args[0]))) return NOTHING(args);
  const harmless = new Set([0]);
  let at = 1;
  for (let option = args[at]; option !== undefined; option = args[at]) {
    const name = word(option);
    if (name !== "auth" && name !== "setname" && name !== "withports") break;
    harmless.add(at);
    if (name === "setname") harmless.add(at + 1);
    at += name === "auth" ? 3 : name === "setname" ? 2 : 1;
  }
  return (_, position) => harmless.has(position);
};

/** The words after KEYS are hidden too, because a misplaced AUTH and its password count as keys. */
const migrate: Rule = (args) => {
  const isValid = args.length >= MIGRATE_FIXED_ARGUMENTS && !("type" in parseMigrate(args));
  return (arg, at) => isValid && (at < MIGRATE_FIXED_ARGUMENTS || /^(copy|replace|auth2?|keys)$/.test(word(arg)));
};

/** The commands that may carry a password, a hash or a token. A container stands for its other subcommands. */
const RULES: ReadonlyMap<string, Rule> = new Map([
  ["acl", NOTHING],
  ["auth", NOTHING],
  ["cluster|recover", FIRST],
  ["command", COMMAND_NAMES],
  ["config", FIRST],
  // MONITOR omits these two, and `redactedIfFailed` leaves only the forms that sherd has accepted.
  ["debug", () => (_, at) => at < 2],
  ["config|set", (args) => (_, at) => at % 2 === 0 || !/pass|auth/.test(word(args[at - 1] as Uint8Array))],
  ["hello", hello],
  ["migrate", migrate],
  ["module", NOTHING],
  ["sherd.await", COMMAND_NAMES],
  ["sherd.once", COMMAND_NAMES],
  ["sherd.via", NOTHING],
]);

const ruleOf = ({ name }: CommandSpec): Rule | undefined =>
  RULES.get(name) ?? RULES.get(name.slice(0, Math.max(0, name.indexOf("|"))));

const CALL = /\b(?:redis|server)\.p?call\s*\(\s*["']([^"']*)["']/g;
/** Matches a call under any name, such as a local alias of `redis.call`. */
const CALL_OF_LOGIN = /\(\s*(?:["']|\[\[)(?:auth|acl|hello|migrate)["'\]]+\s*,/i;
/** Matches the first two words of ARGV, for a script that runs whatever command it is given. */
const GIVEN_COMMAND = /^(auth |acl |migrate |hello [23]$|config set$)/;

/** Whether a script's text calls a command that may carry a password, or one that may be mistyped. */
function callsWithSecrets(script: Uint8Array): boolean {
  const text = latin1(script.subarray(0, SCRIPT_SEARCHED_BYTES_MAX));
  const hasSecrets = ([, name = ""]: RegExpMatchArray): boolean => {
    const spec = commandByName(utf8Bytes(name));
    return spec === undefined || ruleOf(spec) !== undefined;
  };
  return CALL_OF_LOGIN.test(text) || Array.from(text.matchAll(CALL)).some(hasSecrets);
}

/** Scripts cannot run the commands with passwords, but one that tries has the password in its text or arguments. */
function scriptRuleOf({ name, hasUndeclaredKeys }: CommandSpec, args: Args): Rule | undefined {
  const texts =
    name === "eval" || name === "eval_ro"
      ? args.slice(0, 1)
      : /^(script|function)\|load$/.test(name)
        ? args.slice(-1)
        : [];
  if (texts.some(callsWithSecrets)) return NOTHING;
  if (hasUndeclaredKeys !== true || args[1] === undefined) return undefined;
  const argvAt = 2 + Math.max(0, Number(parseInt64(args[1]) ?? 0));
  const given = args.slice(argvAt, argvAt + 2).map(word);
  return GIVEN_COMMAND.test(given.join(" ")) ? () => (_, at) => at <= argvAt : undefined;
}

/**
 * Returns a command's name and arguments for display, with passwords redacted. `args` excludes the name of the command
 * and, for a subcommand, the name of the subcommand.
 */
export function redactedCommand(spec: CommandSpec, args: Args, spelling: Spelling): Args {
  const isHarmless = (ruleOf(spec) ?? scriptRuleOf(spec, args))?.(args);
  const shown = isHarmless === undefined ? args : args.map((arg, at) => (isHarmless(arg, at) ? arg : REDACTED_BYTES));
  // Spreading a million arguments takes ten times as long.
  return spelledNames(spec, spelling).concat(shown);
}

/** Returns what remains of the arguments after the command has failed, because they may then be in any order. */
export const redactedIfFailed = (spec: CommandSpec, args: Args): Args =>
  ruleOf(spec) === undefined ? args : args.map(() => REDACTED_BYTES);
