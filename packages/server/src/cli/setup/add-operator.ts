import type { Command } from "commander";
import { Refusal } from "../admin/outcome.ts";
import {
  addSetupOptions,
  type Change,
  callCluster,
  clusterPasswords,
  type OpenSetup,
  runSetupStep,
  type SetupOptions,
} from "./step.ts";

export function registerAddOperator(setup: Command): void {
  addSetupOptions(setup.command("add-operator"))
    .description("create a user with all permissions for one person, and a folder with that person's credentials")
    .argument("<name>", "the name of the user, which the event log shows")
    .action((name: string, options: SetupOptions) => runSetupStep(options, (open) => addOperator(open, name)));
}

async function addOperator(open: OpenSetup, name: string): Promise<Change> {
  const { folders, setup, path, command } = open;
  folders.checkOperator(setup, name);
  const exists = (await clusterPasswords(open)).has(name);
  if (exists && !folders.operatorsOf(setup).includes(name))
    throw new Refusal(`Nothing was changed: the cluster already has a user ${name}. Choose another name.`);
  return {
    record() {
      if (!exists) folders.recordOperator(setup, name);
    },
    async apply() {
      const rules = folders.operatorRules(folders.passwordOf(setup, name));
      if (!exists) await callCluster(open, ["ACL", "SETUSER", name, "reset", ...rules]);
    },
    report: () => ({
      ok: true,
      user: name,
      lines: [
        `The user ${name} has all permissions. Give ${path(name)} to that person, who runs this in each new terminal:`,
        `  . ${name}/env`,
        `For a new password, run: ${command("rotate", name)}`,
        `When the person leaves, run: redis-cli acl deluser ${name}`,
      ],
    }),
  };
}
