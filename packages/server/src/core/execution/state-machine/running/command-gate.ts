import type { Lsn, Slot } from "../../../base/index.ts";
import { type ErrorReply, err } from "../../commands/index.ts";

/**
 * Decides what happens to the command with this LSN. It is asked before every run of the command.
 * - `run`: the command runs as usual.
 * - `skip`: the command has no effect, and its reply is COMMAND_SKIPPED, which its session stores.
 * - `stop`: `apply` returns YIELDED before the command.
 */
export type CommandGate = (lsn: Lsn) => "run" | "skip" | "stop";

/** Sessions store this reply, so its text is part of format level 4. */
export const COMMAND_SKIPPED: ErrorReply = err(
  "SHERD_COMMAND_SKIPPED: The command made its shard fail, and an operator has skipped it. It had no effect.",
);

/** A command as an entry has it. A large write is assembled from its parts. */
export interface LoggedCommand {
  readonly opcode: number;
  readonly name: string;
  readonly slot: Slot;
  readonly args: readonly Uint8Array[];
}
