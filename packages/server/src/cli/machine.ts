import type { Command } from "commander";
import { SherdError } from "../core/base/index.ts";
import { MACHINE_PORT } from "../daemon/machine/index.ts";
import { settingNames } from "../daemon/settings/index.ts";
import { runSubcommand } from "./exit.ts";
import type { DaemonOptions } from "./machine/daemon.ts";
import { registerVerbs } from "./machine/verbs.ts";
import { integerIn } from "./options.ts";
import { addSettingFlags, type SettingFlags, settingsOf } from "./settings.ts";

interface MachineCommandOptions extends Omit<SettingFlags, "host">, Omit<DaemonOptions, "storage"> {
  readonly storage?: string;
}

export function register(program: Command): void {
  const machine = program
    .command("machine")
    .description("run the daemon that keeps this machine's nodes running, or ask such daemons")
    // Else what stands behind a subcommand would be taken for options of the daemon.
    .enablePositionalOptions()
    .option("--storage <path>", "where the nodes' data is, or will be: a folder for each cluster (required)")
    .option("--host <host>", "where to listen; on all addresses: 0.0.0.0", "127.0.0.1")
    .option("--port <number>", "where to listen; 0 picks a free port", integerIn(0, 65_535), MACHINE_PORT)
    .option("--stop-nodes", "stop the nodes when a signal ends the daemon (default: they go on without it)");
  addSettingFlags(machine, settingNames("machine"), "machine").action((options: MachineCommandOptions) =>
    runSubcommand(async () => {
      const { storage } = options;
      if (storage === undefined) {
        const detail = "`sherd machine` needs --storage DIR to run the daemon, or a subcommand to ask one.";
        throw new SherdError("SHERD_CONFIG_INVALID", detail);
      }
      const { runDaemon } = await import("./machine/daemon.ts");
      return runDaemon({ ...options, storage }, settingsOf("machine", options));
    }),
  );
  registerVerbs(machine);
}
