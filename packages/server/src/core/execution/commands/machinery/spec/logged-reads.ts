/**
 * A *logged read* takes the path of a write, so that it need not wait for its connection's earlier writes
 * (docs/inside/reads.md). To routing, sessions and the log it is a write with an opcode of its own.
 */

import { NEWEST_RULES } from "../../../../base/index.ts";
import type { CommandSpec, TransactionBody } from "../../types.ts";
import { watchedCountOf } from "../arguments/transaction-format.ts";

/** The opcode of a logged read is that of the read plus this number. */
export const LOGGED_READ_OPCODES_FROM = 0x8000;

/**
 * A shard escalates a logged read whose reply is longer than this, or that needs more work. From level 9 on, the limit
 * on work also bounds the values that it loads. Both decide how entries are applied, so changing them needs a rule.
 */
export const LOGGED_READ_REPLY_BYTES_MAX: number = 64 * 1024;
export const LOGGED_READ_WORK_BYTES_MAX: number = 1024 * 1024;

/** A larger read-only transaction stays out of the log. Only its node checks these limits. */
const LOGGED_TRANSACTION_COMMANDS_MAX = 64;
const LOGGED_TRANSACTION_BYTES_MAX = 16 * 1024;

/** Of the internal reads, only read-only transactions and the wrappers of read-only scripts stand for a client's commands. */
const hasLoggedForm = ({ opcode, flags, family, duration, describesReplica, commandsIn }: CommandSpec): boolean =>
  opcode > 0 &&
  flags.includes("readonly") &&
  describesReplica !== true &&
  (family !== "internal" || duration === "script" || commandsIn !== undefined);

/**
 * Whether a read may go into the log, alone or in a transaction. That holds for read-only
 * scripts and for all reads of declared keys, unless they block or describe a replica. Its cost is not judged here,
 * because the limits of a logged read bound that. It also holds for a small transaction of such reads without scripts
 * and watched keys. The number of arguments must fit the command's arity.
 */
export function mayBeLogged(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  if (!hasLoggedForm(spec)) return false;
  const { blocks, derivedKeysIn, check, commandsIn } = spec;
  if (commandsIn !== undefined) {
    const encoded = args[0] as Uint8Array;
    if (encoded.length > LOGGED_TRANSACTION_BYTES_MAX || watchedCountOf(encoded) > 0) return false;
    return mayAllBeLogged(commandsIn(args));
  }
  if (blocks === undefined && derivedKeysIn === undefined) return true;
  if (check?.(args, NEWEST_RULES) !== undefined) return false;
  return blocks?.(args) === undefined && (derivedKeysIn?.(args).length ?? 0) === 0;
}

/** A script must not get the lower limit on replies that a logged transaction has, because it could catch the error. */
function mayAllBeLogged(commands: TransactionBody): boolean {
  let count = 0;
  for (const { spec, args } of commands) {
    count += 1;
    if (count > LOGGED_TRANSACTION_COMMANDS_MAX || spec.hasUndeclaredKeys === true || !mayBeLogged(spec, args))
      return false;
  }
  return true;
}

/** Returns the logged form of a command, or undefined if it has none. */
export function defineLoggedRead(spec: CommandSpec | undefined): CommandSpec | undefined {
  if (spec === undefined || !hasLoggedForm(spec)) return undefined;
  return { ...spec, opcode: spec.opcode + LOGGED_READ_OPCODES_FROM, flags: ["write"] };
}

/** `spec` must not be a log operation, whose opcodes are higher still. */
export const isLoggedRead = (spec: CommandSpec): boolean => spec.opcode >= LOGGED_READ_OPCODES_FROM;
