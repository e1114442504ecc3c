import {
  type CommandSpec,
  type ErrorReply,
  err,
  openSession,
  parseInt64,
  wrongArity,
} from "../../execution/commands/index.ts";
import {
  CLIENT_SESSION_CLOSE,
  CLIENT_SESSION_OPEN,
  encodeSessionNumber,
  type SessionHeader,
} from "../../execution/state-machine/index.ts";

const INVALID_NUMBER = err("session ids and sequence numbers must be integers between 1 and 2^53 - 1");
/** The error for SHERD.ONCE with a command that it cannot wrap. */
export const NOT_ALLOWED_IN_ONCE: ErrorReply = err("SHERD.ONCE must be followed by a command on keys, or by EXEC");

/** Parses the first three arguments of SHERD.ONCE. */
export function parseOnceArguments(
  session: Uint8Array,
  sequence: Uint8Array,
  ackedBelow: Uint8Array,
): SessionHeader | ErrorReply {
  const [id, number, below] = [numberOf(session), numberOf(sequence), numberOf(ackedBelow)];
  if (id === undefined || number === undefined || below === undefined) return INVALID_NUMBER;
  return { session: id, sequence: number, ackedBelow: below, isFromClient: true };
}

/** Translates SHERD.OPEN or SHERD.CLOSE into the internal command that the shard executes. */
export function shardSessionCommand(
  spec: CommandSpec,
  args: readonly Uint8Array[],
): { readonly spec: CommandSpec; readonly args: readonly Uint8Array[] } | ErrorReply {
  const opens = spec === openSession;
  if (args.length !== (opens ? 2 : 3)) return wrongArity(spec.name);
  const numbers = args.slice(1).map(numberOf);
  if (!numbers.every((number) => number !== undefined)) return INVALID_NUMBER;
  return { spec: opens ? CLIENT_SESSION_OPEN : CLIENT_SESSION_CLOSE, args: numbers.map(encodeSessionNumber) };
}

/** Accepts only positive integers that a JavaScript number represents exactly. */
function numberOf(text: Uint8Array): number | undefined {
  const value = parseInt64(text);
  return value !== undefined && value > 0 && value <= Number.MAX_SAFE_INTEGER ? Number(value) : undefined;
}
