import { type Command, Option } from "commander";
import { DATABASES } from "../core/base/index.ts";
import { addPromoteOptions, checkPromoteOptions, type PromoteOptions } from "./backup/promote-options.ts";
import type { RestoreOptions } from "./backup/restore-target.ts";
import { parseTime } from "./backup/restore-time.ts";
import type { StandbyOptions } from "./backup/standby.ts";
import { addUndoOptions, checkUndoOptions, type UndoOptions } from "./backup/undo-options.ts";
import { addExistingOptions } from "./copying/existing.ts";
import { addTransferOptions } from "./copying/transfer.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions } from "./options/connection.ts";
import { refuseOtherUrl } from "./options/locations.ts";
import { integerIn } from "./options/options.ts";
import { addSelectionOptions } from "./options/selection.ts";

export function register(program: Command): void {
  const command = program
    .command("restore")
    .description("restore the keys as of a past time, into a cluster or a file")
    .argument("<source>", "the directory or s3://bucket/prefix of `sherd backup`, or one backup file")
    .addOption(
      new Option("--list", "only show the restorable times, and the flushes and swaps in them").conflicts([
        "at",
        "before",
        "timeline",
        "output",
      ]),
    )
    .option(
      "--at <time>",
      'such as 2027-01-12T09:41:07Z, "2027-01-12 09:41:07 UTC", a Unix time or "10 min ago" (default: the newest)',
      (text) => parseTime(text, Date.now()),
    )
    .addOption(new Option("--before <id>", "stop just before a flush or swap that --list shows").conflicts("at"))
    .addOption(
      new Option(
        "--follow",
        "load an empty sherd cluster, Redis or Valkey, and keep it current as a standby",
      ).conflicts([
        "list",
        "at",
        "before",
        "timeline",
        "match",
        "keysFrom",
        "database",
        "users",
        "settings",
        "output",
        "replace",
        "skipExisting",
      ]),
    )
    .option("--start-over", "with --follow: first delete all keys, functions and indexes of the target")
    .option("--timeline <name>", "use this timeline of --list, if several have the time")
    .addOption(
      new Option("--allow-doubtful", "also restore a time whose values may be wrong").conflicts(["follow", "promote"]),
    );
  addSelectionOptions(command)
    .addOption(
      new Option("--into-database <number>", "with --database: store its keys in this other, empty database")
        .argParser(integerIn(0, DATABASES - 1))
        .conflicts(["follow", "promote", "output", "undo"]),
    )
    .option("--users", "also restore the backup's ACL users; those of a sherd cluster keep their passwords")
    .option("--settings", "also restore the cluster's settings, which only a continuous backup has")
    .addOption(
      new Option("--output <file>", "write an export instead of storing the keys; - is standard output").conflicts([
        "url",
        "host",
        "port",
        "skipExisting",
        "settings",
      ]),
    );
  addPromoteOptions(command);
  addUndoOptions(command);
  addExistingOptions(addConnectionOptions(command, "resp"), "keep existing keys, and exit with 1 if one differs");
  command.option("--yes", "with --replace on a terminal: do not ask before it overwrites other values");
  addTransferOptions(command).action(run);
}

function run(
  source: string,
  options: RestoreOptions & StandbyOptions & PromoteOptions & UndoOptions & { readonly list?: true },
  command: Command,
): Promise<void> {
  checkPromoteOptions(command);
  checkUndoOptions(command);
  for (const location of [source, options.output ?? ""]) refuseOtherUrl(command, location);
  if (options.intoDatabase !== undefined && options.database === undefined)
    command.error("error: option '--into-database' needs option '--database'");
  if (options.undo !== undefined)
    return runSubcommand(async () => (await import("./backup/undo.ts")).undo(source, options));
  if (options.promote === true)
    return runSubcommand(async () => (await import("./backup/promote.ts")).promote(source, options));
  if (options.follow === true)
    return runSubcommand(async () => (await import("./backup/standby.ts")).keepRestoring(source, options));
  if (options.startOver === true) command.error("error: option '--start-over' needs option '--follow'");
  return runSubcommand(async () =>
    options.list === true
      ? (await import("./backup/list.ts")).list(source, options)
      : (await import("./backup/restore-target.ts")).restore(source, options),
  );
}
