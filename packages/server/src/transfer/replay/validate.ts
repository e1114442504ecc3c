import { KEY_BYTES_MAX, LEVEL_NEWEST, requestLimitsAt } from "../../core/base/index.ts";
import {
  arityFits,
  checkArguments,
  commandByName,
  keysOf,
  shardCommandOf,
  sizeRefusalOf,
  wholeKeyspaceCommandOf,
} from "../../core/execution/commands/index.ts";
import type { Command } from "../data/index.ts";
import { Unsupported } from "./rewrite.ts";

const LIMITS = requestLimitsAt(LEVEL_NEWEST);

/**
 * Throws Unsupported for a command that sherd refuses in every state, for example because it does not know an option.
 * That way an import can name the command before it stores anything, and a copier can stop before it.
 */
export function mustBeValid(command: Command): void {
  const [name, ...args] = command.map((word) => (typeof word === "string" ? Buffer.from(word) : word));
  const named = commandByName(name as Uint8Array);
  const spec = named && (wholeKeyspaceCommandOf(named) ?? shardCommandOf(named, args));
  if (spec === undefined || !arityFits(spec, args.length)) return;
  // The reasons do not include the sizes, because the report has one line for each reason.
  if (sizeRefusalOf(args, LIMITS) !== undefined) throw new Unsupported("the command exceeds sherd's size limits");
  const refusal = checkArguments(spec, args, LEVEL_NEWEST);
  if (refusal?.type === "error") throw new Unsupported(`sherd refuses ${spec.name.toUpperCase()}: ${refusal.text}`);
  if (keysOf(spec, args).some(({ length }) => length > KEY_BYTES_MAX))
    throw new Unsupported(`a key is longer than ${KEY_BYTES_MAX / 1024} KiB`);
}
