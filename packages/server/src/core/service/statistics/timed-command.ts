import type { CommandSpec, Reply } from "../../execution/commands/index.ts";
import type { CommandStatistics } from "./command-statistics.ts";
import type { Spelling } from "./spelling.ts";

/** The client that sent a command, as SLOWLOG shows it. */
export interface CommandClient {
  readonly address: string;
  /** The name set with CLIENT SETNAME. */
  readonly name: string;
}

/** What the slow log needs to know about a command. */
export interface TimedCommand {
  readonly spec: CommandSpec;
  /** Excludes the names of the command and of its subcommand. */
  readonly args: readonly Uint8Array[];
  /** The command that the client sent. These two default to `spec` and `args`, which may be an internal command. */
  readonly clientSpec?: CommandSpec;
  readonly clientArgs?: readonly Uint8Array[];
  readonly spelling: Spelling;
  readonly owner: CommandClient;
  /** It is shown instead of `owner` if that is a connection which the clients of a proxy share. */
  readonly origin?: CommandClient | undefined;
}

/** A command that is executed by a shard. */
export interface TimedRequest extends Required<Omit<TimedCommand, "origin">> {
  /** The value that `CommandTimer.arrivalUs` returned. */
  readonly arrivedUs: number;
  /** Undefined while a read is being repeated, because its first reply was dropped. */
  readonly reply: Reply | undefined;
  /** True if the command has been counted, or will be at the end of this iteration. */
  counted: boolean;
  /** Records the command and its reply in the statistics. */
  recordStatistics(statistics: CommandStatistics, durationUs: number): void;
}
