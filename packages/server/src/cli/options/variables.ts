import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { checkVariables } from "../../daemon/settings/check-variables.ts";

/** A command with one of these options takes its target or its credentials from variables. */
const READS_VARIABLES: ReadonlySet<string> = new Set(["--url", "--from", "--machines", "--password"]);

/**
 * Makes client commands refuse unknown variables. With a misspelled one, they would act on another cluster, or send a
 * password without TLS. Servers do this themselves, because they have their own exit codes and logs.
 */
export const refuseUnknownVariables = (program: Command): Command =>
  program.hook("preAction", async (_, command) => {
    if (command.name() === "proxy" || !command.options.some(({ long = "" }) => READS_VARIABLES.has(long))) return;
    try {
      await checkVariables(process.env);
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      command.error(error.message);
    }
  });
