import type { Command } from "commander";
import { registerHosts } from "./setup/hosts.ts";

export function register(program: Command): void {
  const setup = program
    .command("setup")
    .description("change a running cluster together with the folders that `sherd init` has written");
  registerHosts(setup);
}
