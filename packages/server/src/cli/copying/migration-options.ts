import { type Command, Option } from "commander";
import { EXIT } from "../../terminal/exit-codes.ts";
import type { SideOptions } from "./sides.ts";
import { skipUnsupportedOption, type TransferOptions } from "./transfer.ts";

/* The modes of `sherd copy` for a migration from a Redis that stays in use. */

export interface MigrationOptions extends SideOptions, TransferOptions {
  readonly follow?: true;
  readonly finish?: true;
  readonly verify?: true;
  readonly spool: string;
  readonly startOver?: true;
  readonly force?: true;
  readonly withoutSource?: true;
  readonly skipUnsupported?: true;
  readonly allowReplica?: true;
}

/** Following goes on through long outages unless --timeout is given. */
const FOLLOW_TIMEOUT_S = 86_400;

export function addMigrationOptions(command: Command): Command {
  const mode = (name: string, help: string): Option =>
    new Option(`--${name}`, help).conflicts([
      "replace",
      "skipExisting",
      ...["follow", "finish", "verify"].filter((other) => other !== name),
    ]);
  return command
    .addOption(
      mode(
        "follow",
        "copy a Redis or Valkey into an empty target, and keep applying its writes until stopped; the default --timeout is then a day",
      ),
    )
    .addOption(mode("finish", "end --follow: apply the last writes, and make the target ready for clients"))
    .addOption(mode("verify", "only compare all keys of both sides; exit code 1 if they differ"))
    .option("--spool <directory>", "where --follow keeps the data that the target does not have yet", "sherd-copy")
    .option("--start-over", "with --follow: delete all keys of the target, once the source's snapshot has arrived")
    .option("--force", "with --start-over: delete them even if the source has no keys")
    .option("--without-source", "with --finish: the source is lost, so apply only what the spool has")
    .addOption(skipUnsupportedOption("with --follow and --finish: "));
}

/** Returns true if one of the modes is chosen. Exits if an option does not belong to the mode. */
export function isMigration(options: MigrationOptions, command: Command): boolean {
  const needs = (isGiven: boolean, option: string, isMet: boolean, mode: string): void => {
    if (isGiven && !isMet) command.error(`error: ${option} needs ${mode}`, { exitCode: EXIT.error });
  };
  const [follows, finishes] = [options.follow === true, options.finish === true];
  needs(options.startOver === true, "--start-over", follows, "--follow");
  needs(options.force === true, "--force", options.startOver === true, "--start-over");
  needs(options.withoutSource === true, "--without-source", finishes, "--finish");
  needs(options.skipUnsupported === true, "--skip-unsupported", follows || finishes, "--follow or --finish");
  if (follows && command.getOptionValueSource("timeout") === "default")
    command.setOptionValue("timeout", FOLLOW_TIMEOUT_S);
  return follows || finishes || options.verify === true;
}
