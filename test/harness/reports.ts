import type { Command } from "commander";
import { register as registerCluster } from "../../packages/server/src/cli/cluster.ts";
import { register as registerMachine } from "../../packages/server/src/cli/machine.ts";
import { runCli } from "../../packages/server/src/cli/testing/run-cli.ts";

function register(program: Command): void {
  registerCluster(program);
  registerMachine(program);
}

/** Runs a command line with `--json`. Returns the report's fields, with the exit code and the standard error. */
export async function reportOf(line: string): Promise<Record<string, unknown>> {
  const { code, out, err } = await runCli(register, [...line.split(" "), "--json"]);
  return { ...(out === "" ? {} : (JSON.parse(out) as object)), code, err };
}
