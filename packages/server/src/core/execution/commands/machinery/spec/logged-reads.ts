/**
 * A *logged read* takes the path of a write, so that it need not wait for its connection's earlier writes
 * (docs/inside/reads.md). To routing, sessions and the log it is a write with an opcode of its own.
 */

import { firstLevelOf } from "../../../../base/index.ts";
import type { CommandSpec } from "../../types.ts";

/** The opcode of a logged read is that of the read plus this number. */
export const LOGGED_READ_OPCODES_FROM = 0x8000;

/**
 * A shard escalates a logged read whose reply is longer than this, or that needs more work. Both limits decide how
 * entries are applied, so changing them needs a rule.
 */
export const LOGGED_READ_REPLY_BYTES_MAX: number = 64 * 1024;
export const LOGGED_READ_WORK_BYTES_MAX: number = 1024 * 1024;

/** Returns the logged form of a command, or undefined if it has none. */
export function defineLoggedRead(spec: CommandSpec | undefined): CommandSpec | undefined {
  if (spec?.duration !== "lookup") return undefined;
  const opcode = spec.opcode + LOGGED_READ_OPCODES_FROM;
  return { ...spec, opcode, level: firstLevelOf("logsReads"), flags: ["write"] };
}

/** `spec` must not be a log operation, whose opcodes are higher still. */
export const isLoggedRead = (spec: CommandSpec): boolean => spec.opcode >= LOGGED_READ_OPCODES_FROM;
