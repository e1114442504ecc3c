import { ClientError } from "@sherd/client";
import { CommanderError } from "commander";
import { SherdError } from "../core/base/index.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";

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
