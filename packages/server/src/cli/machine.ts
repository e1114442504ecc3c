import type { Command } from "commander";
import { SherdError } from "../core/base/index.ts";
import { AGENT_PORT_DEFAULT } from "../daemon/agent/index.ts";
import { settingNames } from "../daemon/settings/index.ts";
import { registerAgentCommands } from "./agent/commands.ts";
import type { RunAgentOptions } from "./agent/run-agent.ts";
import { runSubcommand } from "./exit.ts";
import { integerIn } from "./options/options.ts";
import { addSettingFlags, type SettingFlags, settingsOf } from "./options/settings.ts";

interface MachineCommandOptions extends Omit<SettingFlags, "host">, Omit<RunAgentOptions, "storage"> {
  readonly storage?: string;
}

export function register(program: Command): void {
  const machine = program
    .command("machine")
    .description("run the host agent, which keeps the nodes on this host running, or send a request to host agents")
    .option("--storage <path>", "directory for the nodes' data, with a subdirectory per cluster (required)")
    .option("--host <host>", "address to listen on; 0.0.0.0 for all addresses", "127.0.0.1")
    .option("--port <number>", "port to listen on; 0 picks a free port", integerIn(0, 65_535), AGENT_PORT_DEFAULT)
    .option("--stop-nodes", "stop the nodes when a signal stops the agent (default: they keep running)");
  addSettingFlags(machine, settingNames("machine"), "machine").action((options: MachineCommandOptions) =>
    runSubcommand(async () => {
      const { storage } = options;
      if (storage === undefined) {
        const detail =
          "`sherd machine` needs --storage DIR to run the host agent, or a subcommand to send a request to one.";
        throw new SherdError("SHERD_CONFIG_INVALID", detail);
      }
      const { runAgent } = await import("./agent/run-agent.ts");
      return runAgent({ ...options, storage }, settingsOf("machine", options));
    }),
  );
  registerAgentCommands(machine);
}
