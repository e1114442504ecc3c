import type { Command } from "commander";
import { EXIT } from "../terminal/exit-codes.ts";
import { addExistingOptions } from "./copying/existing.ts";
import type { ImportOptions } from "./copying/importing.ts";
import { addTransferOptions, skipUnsupportedOption } from "./copying/transfer.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions } from "./options/connection.ts";
import { refuseOtherUrl } from "./options/locations.ts";

export function register(program: Command): void {
  addTransferOptions(addExistingOptions(addConnectionOptions(program.command("import"), "resp")))
    .description(
      "store all keys of an export, an RDB file or an append-only file; an interrupted import can be run again",
    )
    .argument(
      "[file]",
      "a file or an s3:// URL, compressed or not, or Redis' append-only directory; - is standard input",
      "-",
    )
    .option("--users", "also import the file's ACL users; those of a sherd cluster keep their passwords")
    .addOption(skipUnsupportedOption("in an RDB or append-only file: "))
    .action((file: string, options: ImportOptions, command: Command) => {
      if (file === "-" && process.stdin.isTTY) {
        command.error("error: name a file, or pipe one to standard input", { exitCode: EXIT.error });
      }
      refuseOtherUrl(command, file);
      return runSubcommand(async () => (await import("./copying/importing.ts")).runImport(file, options));
    });
}
