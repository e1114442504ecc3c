import { type Command, Option } from "commander";
import { EXIT } from "../terminal/exit-codes.ts";
import type { DatedOptions } from "./backup/dated.ts";
import type { FollowOptions } from "./backup/follow.ts";
import { compressOption, usersOption } from "./copying/exporting.ts";
import { addTransferOptions, allowReplicaOption, noSnapshotOption } from "./copying/transfer.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions } from "./options/connection.ts";
import { refuseOtherUrl } from "./options/locations.ts";
import { decimalIn, integerIn } from "./options/options.ts";

interface BackupOptions extends DatedOptions, FollowOptions {
  readonly follow?: true;
  readonly verify?: true;
}

const KEEP_MAX = 1_000_000;
const KEEP_DAYS = 7;
/** The archiver copies two bases in each window, which at this limit is one every 43 seconds. */
const KEEP_DAYS_MIN = 0.001;
const KEEP_DAYS_MAX = 36_500;

export function register(program: Command): void {
  addTransferOptions(addConnectionOptions(program.command("backup"), "resp"))
    .description("write a dated snapshot with a checksum, verify it and remove old ones, or archive continuously")
    .argument(
      "<destination>",
      "a directory, which is created if needed, or s3://bucket/prefix; use one for each cluster",
    )
    .option(
      "--keep <count>",
      "the number of intact backups to keep, including the new one (default: all)",
      integerIn(1, KEEP_MAX),
    )
    .option("--allow-shrink", "remove old backups even if the new one has fewer than half as many keys")
    .addOption(usersOption())
    .addOption(noSnapshotOption())
    .addOption(allowReplicaOption())
    .addOption(compressOption("the compression").default("gzip"))
    .addOption(
      new Option("--follow", "archive all writes until stopped, so that any second can be restored").conflicts([
        "keep",
        "allowShrink",
        "compress",
        "snapshot",
        "allowReplica",
        "timeout",
        "verify",
      ]),
    )
    .option(
      "--keep-days <days>",
      "with --follow: how long a time stays restorable",
      decimalIn(KEEP_DAYS_MIN, KEEP_DAYS_MAX),
      KEEP_DAYS,
    )
    .option("--new-base", "with --follow: copy all data again now, for example after --verify has failed")
    .addOption(
      new Option(
        "--verify",
        "only check the backups, and rehearse a restore of the archive; exit code 1 if one is corrupt",
      ).conflicts("keep"),
    )
    .action((destination: string, options: BackupOptions, command: Command) => {
      if (options.follow !== true && (options.newBase === true || command.getOptionValueSource("keepDays") === "cli"))
        command.error("error: --keep-days and --new-base need --follow", { exitCode: EXIT.error });
      refuseOtherUrl(command, destination);
      return runSubcommand(async () => {
        if (options.verify === true) return (await import("./backup/verify.ts")).verify(destination, options);
        if (options.follow === true)
          return (await import("./backup/follow.ts")).backUpContinuously(destination, options);
        return (await import("./backup/dated.ts")).backUpDated(destination, options);
      });
    });
}
