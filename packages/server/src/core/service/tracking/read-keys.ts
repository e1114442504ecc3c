import {
  argumentsOfMonitorLine,
  arityFits,
  type CommandSpec,
  checkArguments,
  commandByName,
  isExec,
  isWrite,
  keysOf,
  type Reply,
  scriptCallsOf,
  shardCommandOf,
} from "../../execution/commands/index.ts";
import type { ReadCommand } from "./tracker.ts";

/** The keys whose values a client may cache after a reply. */
export interface ReadKeys {
  /** As in Valkey, these are only the keys of commands that do not write. */
  readonly keys: Uint8Array[];
  /** Keys that must not be cached, because the reply also depends on other, unknown keys, as with SORT ... BY. */
  readonly uncacheable: Uint8Array[];
  /** The keys of the commands that write. */
  readonly written: Uint8Array[];
}

/** Whether the reply to this command can depend on keys that a client may cache. */
export const mayReadKeys = (spec: CommandSpec): boolean =>
  spec.opcode !== 0 && (!isWrite(spec) || spec.hasUndeclaredKeys === true || isExec(spec));

const commandsOf = ({ spec, args }: ReadCommand): readonly ReadCommand[] => [
  ...(spec.commandsIn?.(args) ?? [{ spec, args }]),
];

const isScript = ({ spec }: ReadCommand): boolean => spec.hasUndeclaredKeys === true;

export const runsScripts = (command: ReadCommand): boolean => commandsOf(command).some(isScript);

/** The keys that the writes of a command or transaction name. */
export const writtenKeysOf = (command: ReadCommand): Uint8Array[] =>
  commandsOf(command).flatMap(({ spec, args }) => (isWrite(spec) ? keysOf(spec, args) : []));

/**
 * Returns the keys that a command or transaction has used. A script's keys are taken from the list of calls in its
 * reply, so the request must have been traced. Returns undefined if that list is incomplete. Without `withWrites`,
 * `written` is empty.
 */
export function readKeysOf(command: ReadCommand, reply: Reply, withWrites: boolean): ReadKeys | undefined {
  const result: ReadKeys = { keys: [], uncacheable: [], written: [] };
  const isRelevant = (spec: CommandSpec): boolean => mayReadKeys(spec) || (withWrites && isWrite(spec));
  const commands = commandsOf(command);
  for (const one of commands) if (!isScript(one) && isRelevant(one.spec)) addKeys(result, one);
  if (!commands.some(isScript)) return result;
  const calls = scriptCallsOf(reply);
  if (calls === undefined || calls.omitted > 0) return undefined;
  for (const line of calls.lines) {
    const { argv, isTruncated } = argumentsOfMonitorLine(line);
    const [name, ...args] = argv;
    const named = name === undefined ? undefined : commandByName(name);
    const spec = named && shardCommandOf(named, args);
    if (spec === undefined || !isRelevant(spec)) continue;
    if (isTruncated) return undefined;
    if (arityFits(spec, args.length) && checkArguments(spec, args) === undefined) addKeys(result, { spec, args });
  }
  return result;
}

function addKeys({ keys, uncacheable, written }: ReadKeys, { spec, args }: ReadCommand): void {
  // Skip WATCH, which arrives here as an internal read and returns no values.
  if (spec.family === "internal" && !isWrite(spec)) return;
  const read = (spec.derivedKeysIn?.(args).length ?? 0) > 0 ? uncacheable : keys;
  for (const key of keysOf(spec, args)) (isWrite(spec) ? written : read).push(key);
}
