import { ClientError } from "@sherd/client";
import { CommanderError } from "commander";
import { SherdError } from "../core/base/index.ts";

/** The exit codes of the subcommands. */
export const EXIT = {
  ok: 0,
  /** A negative result: the key does not exist, the check found a difference, or benchmark operations failed. */
  no: 1,
  /** No result: the usage was wrong, the cluster was unreachable, or the operation failed. */
  error: 2,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** Runs a subcommand. An expected error is printed as its message, and any other error with its stack trace. */
export async function runSubcommand(body: () => Promise<ExitCode>): Promise<void> {
  try {
    process.exitCode = await body();
  } catch (error) {
    // Commander has already printed this usage error, and `main` sets the exit code.
    if (error instanceof CommanderError) throw error;
    process.exitCode = EXIT.error;
    const expected = error instanceof SherdError || error instanceof ClientError;
    process.stderr.write(`${expected ? error.message : error instanceof Error ? error.stack : String(error)}\n`);
  }
}
