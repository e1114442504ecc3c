/**
 * A *logged read* takes the path of a write, so that it need not wait for its connection's earlier writes
 * (docs/inside/reads.md). To routing, sessions and the log it is a write with an opcode of its own.
 */

import { firstLevelOf, NEWEST_RULES } from "../../../../base/index.ts";
import type { CommandSpec } from "../../types.ts";

/** The opcode of a logged read is that of the read plus this number. */
export const LOGGED_READ_OPCODES_FROM = 0x8000;

/**
 * A shard escalates a logged read whose reply is longer than this, or that needs more work. From level 9 on, the limit
 * on work also bounds the values that it loads. Both decide how entries are applied, so changing them needs a rule.
 */
export const LOGGED_READ_REPLY_BYTES_MAX: number = 64 * 1024;
export const LOGGED_READ_WORK_BYTES_MAX: number = 1024 * 1024;

/** Of the internal reads, only the wrappers of read-only scripts stand for a client's command. */
const hasLoggedForm = ({ opcode, flags, family, duration, describesReplica }: CommandSpec): boolean =>
  opcode > 0 &&
  flags.includes("readonly") &&
  describesReplica !== true &&
  (family !== "internal" || duration === "script");

/**
 * Whether a read may go into the log under the rule `logsAnyRead`, alone or in a transaction. That holds for read-only
 * scripts and for all reads of declared keys, unless they block or describe a replica. Its cost is not judged here,
 * because the limits of a logged read bound that. The number of arguments must fit the command's arity.
 */
export function mayBeLogged(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  if (!hasLoggedForm(spec)) return false;
  const { blocks, derivedKeysIn, check } = spec;
  if (blocks === undefined && derivedKeysIn === undefined) return true;
  if (check?.(args, NEWEST_RULES) !== undefined) return false;
  return blocks?.(args) === undefined && (derivedKeysIn?.(args).length ?? 0) === 0;
}

/** Returns the logged form of a command, or undefined if it has none. */
export function defineLoggedRead(spec: CommandSpec | undefined): CommandSpec | undefined {
  if (spec === undefined || !hasLoggedForm(spec)) return undefined;
  const level = Math.max(spec.level, firstLevelOf(spec.duration === "lookup" ? "logsReads" : "logsAnyRead"));
  return { ...spec, opcode: spec.opcode + LOGGED_READ_OPCODES_FROM, level, flags: ["write"] };
}

/** `spec` must not be a log operation, whose opcodes are higher still. */
export const isLoggedRead = (spec: CommandSpec): boolean => spec.opcode >= LOGGED_READ_OPCODES_FROM;
