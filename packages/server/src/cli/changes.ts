import { type Command, Option } from "commander";
import type { ChangesOptions } from "./backup/changes.ts";
import { parseTime } from "./backup/restore-time.ts";
import { runSubcommand } from "./exit.ts";
import { refuseOtherUrl } from "./options/locations.ts";
import { addSelectionOptions } from "./options/selection.ts";

export function register(program: Command): void {
  const nowMs = Date.now();
  const time = (text: string): number => parseTime(text, nowMs);
  const command = program
    .command("changes")
    .description("print the changed keys and their new values as JSON lines, for a period or continuously")
    .argument("<archive>", "the directory or s3://bucket/prefix of `sherd backup --follow`")
    .option(
      "--from <time>",
      'begin after this time, such as 2027-01-12T09:41:07Z or "10 min ago" (default: the oldest, or with --follow or --initial the newest)',
      time,
    )
    .option("--to <time>", "end at this time (default: the newest)", time)
    .option("--follow", "wait for further changes, until --to or a signal")
    .option("--initial", "first print all keys that exist at the beginning")
    .addOption(
      new Option("--since <cursor>", "continue after a cursor line").conflicts(["from", "initial", "timeline"]),
    )
    .option("--timeline <name>", "use this timeline of `sherd restore --list`")
    .option("--allow-doubtful", "also print values that may be wrong");
  addSelectionOptions(command).action((archive: string, options: ChangesOptions) => {
    refuseOtherUrl(command, archive);
    return runSubcommand(async () => (await import("./backup/changes.ts")).changes(archive, options));
  });
}
