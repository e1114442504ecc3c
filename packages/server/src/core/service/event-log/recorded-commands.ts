import { utf8 } from "../../base/index.ts";
import type { EventKind } from "../../env/index.ts";
import { isHarmlessRule } from "../../execution/acl/index.ts";
import { REDACTED } from "../../execution/commands/index.ts";

/** An event shows this many arguments, and this much of each. */
const ARGUMENTS_MAX = 64;
const ARGUMENT_BYTES_MAX = 128;

type Words = readonly string[];

interface Recording {
  readonly kind: EventKind;
  /** Returns false for the forms of the command that change nothing. The arguments are in lower case. */
  readonly when?: (args: Words) => boolean;
  /** Returns the arguments that may be shown. The default is all of them. */
  readonly shown?: (args: Words) => Words;
  /**
   * A mistyped command can have its secret in any place, and the error may quote it. So if the command is refused, only
   * the error's prefix is shown, and the first argument if that is a plain name.
   */
  readonly hasSecrets?: true;
}

const isNoDryRun = (args: Words): boolean => !args.includes("dryrun");
const withoutPasswords = (args: Words): Words => args.map((arg) => (/^[<>#!]/.test(arg) ? arg[0] + REDACTED : arg));
/** The outcome can be unknown before the rules have been validated. */
const onlyRules = (args: Words): Words =>
  withoutPasswords(args).map((arg, at) => (at === 0 || /^[<>#!]/.test(arg) || isHarmlessRule(arg) ? arg : REDACTED));
const withoutSecretValues = (args: Words): Words =>
  args.map((arg, at) => (at % 2 === 1 && /pass|auth/i.test(args[at - 1] as string) ? REDACTED : arg));
/** The first line of a library has its name. */
const withoutCode = (args: Words): Words => args.map((arg) => arg.split("\n", 1)[0] as string);

/** The commands that the event log records. A test requires a decision for every administrative command. */
export const RECORDED_COMMANDS: ReadonlyMap<string, Recording> = new Map<string, Recording>([
  ["flushall", { kind: "flushall" }],
  ["flushdb", { kind: "flushdb" }],
  ["swapdb", { kind: "swapdb" }],
  ["function|delete", { kind: "functions" }],
  ["function|flush", { kind: "functions" }],
  ["function|restore", { kind: "functions", shown: (args) => args.slice(1) }],
  ["function|load", { kind: "function-load", shown: withoutCode }],
  ["script|flush", { kind: "scripts" }],
  ["ft.create", { kind: "index-create" }],
  ["ft.alter", { kind: "index-change" }],
  ["ft.aliasadd", { kind: "index-change" }],
  ["ft.aliasupdate", { kind: "index-change" }],
  ["ft.aliasdel", { kind: "index-change" }],
  ["ft.drop", { kind: "index-drop" }],
  ["ft.dropindex", { kind: "index-drop" }],
  ["acl|deluser", { kind: "users", shown: withoutPasswords }],
  ["acl|setuser", { kind: "users", shown: onlyRules, hasSecrets: true }],
  ["config|set", { kind: "settings", shown: withoutSecretValues, hasSecrets: true }],
  ["cluster|replace-after", { kind: "settings" }],
  ["sherd.archive|forget", { kind: "settings" }],
  ["sherd.standby|begin", { kind: "settings" }],
  ["sherd.standby|demote", { kind: "settings", when: isNoDryRun }],
  ["sherd.standby|fence", { kind: "settings" }],
  ["cluster|drain-node", { kind: "members" }],
  ["cluster|fill-node", { kind: "members" }],
  ["cluster|join-token", { kind: "members", shown: () => [] }],
  ["cluster|remove-node", { kind: "members" }],
  ["cluster|replace-node", { kind: "members" }],
  ["cluster|set-replicas", { kind: "members" }],
  ["cluster|cancel-reshard", { kind: "shards" }],
  ["cluster|move-slots", { kind: "shards", when: isNoDryRun }],
  ["cluster|rebalance", { kind: "shards", when: isNoDryRun }],
  ["cluster|reshard", { kind: "shards", when: isNoDryRun }],
  ["cluster|finish-upgrade", { kind: "upgrade" }],
  // The argument of APPLY is a cluster map, which has the hashes of passwords.
  ["cluster|recover", { kind: "recovery", when: ([step]) => step !== "survey", shown: (args) => args.slice(0, 1) }],
  ["sherd.verify|acknowledge", { kind: "mismatch-acknowledged" }],
  ["cluster|resume", { kind: "recovery", when: ([step]) => step !== "outcome" }],
  ["sherd.compact|start", { kind: "compaction" }],
  ["sherd.compact|stop", { kind: "compaction" }],
  ["sherd.expiry|resume", { kind: "expiry" }],
  ["sherd.expiry|suspend", { kind: "expiry" }],
  ["debug", { kind: "expiry", when: ([name]) => name === "set-active-expire" }],
]);

/** A command whose outcome is not known yet. It does not refer to the memory of the arguments. */
export interface DescribedCommand {
  readonly kind: EventKind;
  readonly text: string;
  /** Set for a command with secrets. */
  readonly textIfRefused: string | undefined;
}

const decoded = (arg: Uint8Array): string =>
  utf8(arg.subarray(0, ARGUMENT_BYTES_MAX)) + (arg.length > ARGUMENT_BYTES_MAX ? "…" : "");
const quotedIfNeeded = (arg: string): string => (/^[^\s"\\]+$/.test(arg) ? arg : JSON.stringify(arg));

/** Returns undefined unless the command is recorded. `args` excludes the names of the command and subcommand. */
export function describeCommand(
  name: string,
  args: readonly Uint8Array[],
  database: number,
  within?: "transaction" | "script",
): DescribedCommand | undefined {
  const recording = RECORDED_COMMANDS.get(name);
  if (recording === undefined) return undefined;
  const { kind, when, shown, hasSecrets } = recording;
  const words = args.slice(0, ARGUMENTS_MAX).map(decoded);
  if (when?.(words.map((one) => one.toLowerCase())) === false) return undefined;
  const notes = [
    ...(kind === "flushdb" ? [`database ${database}`] : []),
    ...(args.length > words.length ? [`${args.length - words.length} more arguments`] : []),
    ...(within === undefined ? [] : [`in a ${within}`]),
  ];
  const textOf = (visible: Words): string =>
    [name.replace("|", " ").toUpperCase(), ...visible.map(quotedIfNeeded)].join(" ") +
    (notes.length === 0 ? "" : ` (${notes.join(", ")})`);
  const plainName = words.slice(0, 1).filter((first) => /^[\w.@-]+$/.test(first));
  return { kind, text: textOf(shown?.(words) ?? words), textIfRefused: hasSecrets && textOf([...plainName, REDACTED]) };
}
