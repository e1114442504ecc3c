import { type Command, Option } from "commander";
import { runAdminCommand } from "./admin/outcome.ts";
import { integerIn } from "./options/options.ts";
import type { AdoptOptions } from "./setup/adopt.ts";
import { addSetupOptions, type SetupOptions } from "./setup/options.ts";
import type { CaOptions } from "./setup/rotate-ca.ts";
import type { Change, OpenSetup } from "./setup/step.ts";

/** Nodes look for new certificates every 10 s. */
const TIMEOUT_S = 30;
const TIMEOUT_S_MAX = 3_600;

/** The help and the shell's completion load every command, so the steps and their X.509 library are loaded on demand. */
async function step(options: SetupOptions, plan: (open: OpenSetup) => Promise<Change>): Promise<void> {
  return (await import("./setup/step.ts")).runSetupStep(options, plan);
}

export function register(program: Command): void {
  const setup = program
    .command("setup")
    .description("change a running cluster together with the folders that `sherd init` has written");
  addSetupOptions(setup.command("rotate"))
    .description("give users new passwords beside their old ones, or begin the next round of a change of the CA")
    .argument("<names...>", "users that `sherd init` or `add-operator` has created, such as app; or only `ca`")
    .addOption(
      new Option("--begin", "with `ca`: begin at round 1 with a new CA, even if a rotation is unfinished").conflicts(
        "finish",
      ),
    )
    .option(
      "--finish",
      "remove the old passwords, and close the connections that have used them; or end the last round",
    )
    .option(
      "--timeout <seconds>",
      "maximum time to wait until all nodes show a change",
      integerIn(0, TIMEOUT_S_MAX),
      TIMEOUT_S,
    )
    .option("--ignore-proxies", "with `ca`: go on although a proxy has not installed the round")
    .action((names: string[], options: SetupOptions & CaOptions) =>
      step(options, async (open) => (await import("./setup/rotate.ts")).rotation(open, [...new Set(names)], options)),
    );
  addSetupOptions(setup.command("add-operator"))
    .description("create a user with all permissions for one person, and a folder with that person's credentials")
    .argument("<name>", "the name of the user, which the event log shows")
    .action((name: string, options: SetupOptions) =>
      step(options, async (open) => (await import("./setup/add-operator.ts")).addOperator(open, name)),
    );
  addSetupOptions(setup.command("replace-host"))
    .description("let a new host take the place of one that is gone for good")
    .argument("<name=host>", "the name of the lost host, and the address of the new one, which may be the same")
    .action((text: string, options: SetupOptions) =>
      step(options, async (open) => (await import("./setup/hosts.ts")).replacement(open, text)),
    );
  addSetupOptions(setup.command("remove-host"))
    .description("move a host's replicas and archiver to the other hosts, and retire it")
    .argument("<name>", "the name of the host, which may be running or gone")
    .action((name: string, options: SetupOptions) =>
      step(options, async (open) => (await import("./setup/hosts.ts")).removal(open, name)),
    );
  addSetupOptions(setup.command("adopt"))
    .description("rebuild a lost setup from the files of one host, and begin to replace its CA and its passwords")
    .argument("<copy>", "a copy of the host's /etc/sherd, with the output of `sherd acl rescue --json` as rescue.json")
    .option("--clients <names>", "the clients, such as app,billing (default: the users with +@all and -@admin)")
    .option("--backup <location>", "only if no host with an archiver is left: as for `sherd init`")
    .action((copy: string, options: AdoptOptions) =>
      runAdminCommand(options, async () => (await import("./setup/adopt.ts")).adopt(copy, options)),
    );
}
