import { join } from "node:path";
import type { Command } from "commander";
import { SherdError } from "../core/base/index.ts";
import { grantBootstrapPermit } from "../daemon/bootstrap-permit.ts";
import { usingDirectory } from "../daemon/data-directory.ts";
import { ADVICE_FOR_ANOTHER_CLUSTER, changedMembership } from "../daemon/earlier-bootstrap.ts";
import { isBootstrapped } from "../daemon/identity.ts";
import type { SettingValues } from "../daemon/settings/index.ts";
import { readClusterFile } from "../planning/cluster-file.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { runSubcommand } from "./exit.ts";
import { addSettingFlags, type SettingFlags, settingsOf } from "./options/settings.ts";

export function register(program: Command): void {
  const command = program
    .command("permit")
    .description(
      "let this host's nodes form a new, empty cluster, once; its only settings are cluster and data; run it on every host, before or after the nodes start; exits with 1 if the cluster has already formed",
    );
  addSettingFlags(command, ["cluster", "data"], "node").action((options: SettingFlags) =>
    runSubcommand(() => permit(settingsOf("node", options).values)),
  );
}

async function permit({ cluster, data }: SettingValues): Promise<ExitCode> {
  if (cluster === undefined || data === undefined) {
    throw new SherdError("SHERD_CONFIG_INVALID", "`sherd permit` needs the node's --config, or --cluster and --data.");
  }
  const file = readClusterFile(cluster);
  const member = file.nodes.map(({ name }) => join(data, name)).find(isBootstrapped);
  const evidence = member === undefined ? changedMembership(file, data) : `${member} holds the data of a member`;
  if (evidence !== undefined) {
    process.stderr.write(`No permit was written, because ${evidence}. ${ADVICE_FOR_ANOTHER_CLUSTER}\n`);
    return EXIT.no;
  }
  await usingDirectory(data, () => grantBootstrapPermit(data, file));
  process.stdout.write(`The nodes in ${data} may form the cluster. It forms when the other hosts have a permit too.\n`);
  return EXIT.ok;
}
