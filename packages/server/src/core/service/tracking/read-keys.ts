import {
  argumentsOfMonitorLine,
  arityFits,
  type CommandSpec,
  commandByName,
  isWrite,
  keysOf,
  type Reply,
  scriptCallsOf,
  shardCommandOf,
} from "../../execution/commands/index.ts";
import type { ReadCommand } from "./tracker.ts";

/** The keys on which a reply depends. As in Valkey, only commands that do not write count. */
export interface ReadKeys {
  readonly keys: Uint8Array[];
  /** Keys whose replies also depend on other keys, which are not known. */
  readonly uncacheable: Uint8Array[];
}

/** Whether the reply to this command can depend on keys that a client may cache. */
export const mayReadKeys = (spec: CommandSpec): boolean =>
  spec.opcode !== 0 && (!isWrite(spec) || spec.hasUndeclaredKeys === true || spec.commandsIn !== undefined);

/** Returns undefined if a script has run and not all of its calls are known. The request must have been traced. */
export function readKeysOf({ spec, args }: ReadCommand, reply: Reply): ReadKeys | undefined {
  const found: ReadKeys = { keys: [], uncacheable: [] };
  let hasScripts = false;
  for (const command of spec.commandsIn?.(args) ?? [{ spec, args }]) {
    if (command.spec.hasUndeclaredKeys === true) hasScripts = true;
    else addKeys(found, command.spec, command.args);
  }
  if (!hasScripts) return found;
  const calls = scriptCallsOf(reply);
  if (calls === undefined || calls.omitted > 0) return undefined;
  for (const line of calls.lines) {
    const { argv, isTruncated } = argumentsOfMonitorLine(line);
    const [name, ...called] = argv;
    const named = name === undefined ? undefined : commandByName(name);
    const calledSpec = named && shardCommandOf(named, called);
    if (calledSpec === undefined || !mayReadKeys(calledSpec)) continue;
    if (isTruncated) return undefined;
    if (arityFits(calledSpec, called.length) && calledSpec.check?.(called) === undefined)
      addKeys(found, calledSpec, called);
  }
  return found;
}

/** The keys that the writes of a command or transaction name. */
export const writtenKeysOf = ({ spec, args }: ReadCommand): Uint8Array[] =>
  [...(spec.commandsIn?.(args) ?? [{ spec, args }])].flatMap((command) =>
    isWrite(command.spec) ? keysOf(command.spec, command.args) : [],
  );

function addKeys({ keys, uncacheable }: ReadKeys, spec: CommandSpec, args: readonly Uint8Array[]): void {
  // WATCH is an internal command.
  if (isWrite(spec) || spec.family === "internal") return;
  const list = (spec.derivedKeysIn?.(args).length ?? 0) > 0 ? uncacheable : keys;
  for (const key of keysOf(spec, args)) list.push(key);
}
