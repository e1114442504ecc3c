import { type Command, Option } from "commander";
import { SherdError } from "../core/base/index.ts";
import { nodeOptions } from "../daemon/node-options.ts";
import { requireSettings, settingNames } from "../daemon/settings/index.ts";
import { EXIT_REFUSED } from "../daemon/supervision.ts";
import { addSettingFlags, type SettingFlags, settingsOf } from "./options/settings.ts";

interface NodeCommandOptions extends SettingFlags {
  readonly supervised?: boolean;
  readonly patient?: boolean;
}

export function register(program: Command): void {
  const node = program
    .command("node")
    .description("run one node in the foreground; exits with 3 if a restart would not help");
  addSettingFlags(node, settingNames("node"), "node")
    .addOption(new Option("--supervised").hideHelp())
    .addOption(new Option("--patient").hideHelp())
    .action(async (options: NodeCommandOptions) => {
      const { runNode } = await import("../daemon/node-process.ts");
      try {
        const resolved = settingsOf("node", options);
        requireSettings(resolved);
        const { loadAndStartNode } = await import("../daemon/load-node.ts");
        await runNode(
          {
            ...nodeOptions(resolved.values, options.supervised === true),
            patient: options.patient === true,
            warnings: resolved.warnings,
          },
          loadAndStartNode,
        );
      } catch (error) {
        if (!(error instanceof SherdError)) throw error;
        process.stderr.write(`${error.message}\n`);
        process.exitCode = EXIT_REFUSED;
      }
    });
}
