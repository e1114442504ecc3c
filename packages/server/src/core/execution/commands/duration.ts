import type { CommandSpec } from "./types.ts";

/** The writes that may read all of a large value, however short their arguments are. */
const READS_WHOLE_VALUES: ReadonlySet<string> = new Set([
  "bitop",
  "copy",
  "georadius",
  "georadiusbymember",
  "geosearchstore",
  "linsert",
  "lrem",
  "move",
  "rename",
  "renamenx",
  "sdiffstore",
  "sinterstore",
  "sort",
  "sunionstore",
  "zdiffstore",
  "zinterstore",
  "zrangestore",
  "zunionstore",
]);

export function mayBeLong(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  if (spec.commandsIn === undefined) return READS_WHOLE_VALUES.has(spec.name);
  for (const command of spec.commandsIn(args)) if (mayBeLong(command.spec, command.args)) return true;
  return false;
}
