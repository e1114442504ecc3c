import * as folders from "../../setup/index.ts";
import { Refusal } from "../admin/outcome.ts";
import { type Change, callCluster, clusterPasswords, type OpenSetup } from "./step.ts";

export async function addOperator(open: OpenSetup, name: string): Promise<Change> {
  const { setup, path, command } = open;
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
