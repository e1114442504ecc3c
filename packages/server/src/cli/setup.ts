import type { Command } from "commander";

export function register(program: Command): void {
  program
    .command("setup")
    .description("change a running cluster together with the folders that `sherd init` has written");
}
