import type { Command } from "commander";
import { registerAddOperator } from "./setup/add-operator.ts";
import { registerAdopt } from "./setup/adopt.ts";
import { registerHosts } from "./setup/hosts.ts";
import { registerRotate } from "./setup/rotate.ts";

export function register(program: Command): void {
  const setup = program
    .command("setup")
    .description("change a running cluster together with the folders that `sherd init` has written");
  registerRotate(setup);
  registerAddOperator(setup);
  registerHosts(setup);
  registerAdopt(setup);
}
