import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { integerIn } from "../options/options.ts";
import { type CaOptions, rotateCa } from "./rotate-ca.ts";
import { beginRotation, finishRotation } from "./rotate-passwords.ts";
import { addSetupOptions, type Change, type OpenSetup, runSetupStep, type SetupOptions } from "./step.ts";

/** Nodes look for new certificates every 10 s. */
const TIMEOUT_S = 30;
const TIMEOUT_S_MAX = 3_600;

export function registerRotate(setup: Command): void {
  addSetupOptions(setup.command("rotate"))
    .description("give users new passwords beside their old ones, or begin the next round of a change of the CA")
    .argument("<names...>", "users that `sherd init` or `add-operator` has created, such as app; or only `ca`")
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
      runSetupStep(options, (open) => plan(open, [...new Set(names)], options)),
    );
}

function plan(open: OpenSetup, names: readonly string[], options: CaOptions): Change | Promise<Change> {
  const { CA, usersOf } = open.folders;
  if (names.join() === CA) return rotateCa(open, options);
  const users = usersOf(open.setup);
  const other = names.find((name) => !users.includes(name));
  if (other !== undefined) {
    const detail =
      other === CA ? "The CA needs a command of its own." : `The setup has no user ${JSON.stringify(other)}.`;
    throw new SherdError("SHERD_CONFIG_INVALID", `${detail} Name \`${CA}\`, or some of these: ${users.join(", ")}.`);
  }
  return options.finish === true ? finishRotation(open, names, options.timeout) : beginRotation(open, names);
}
