import { type Command, Option } from "commander";
import type { ExitCode } from "../terminal/exit-codes.ts";
import { addExistingOptions, type ExistingOptions, existingOf } from "./copying/existing.ts";
import { addMigrationOptions, isMigration, type MigrationOptions } from "./copying/migration-options.ts";
import { addressOfSide, addSideOptions, mustNameSides } from "./copying/sides.ts";
import { addTransferOptions, allowReplicaOption, noSnapshotOption, retryOptionsOf } from "./copying/transfer.ts";
import { runSubcommand } from "./exit.ts";

interface CopyOptions extends ExistingOptions, MigrationOptions {
  readonly requireSnapshot?: true;
  readonly snapshot: boolean;
}

export function register(program: Command): void {
  const command = program
    .command("copy")
    .description("copy all keys with their values and TTLs from one store to another");
  addTransferOptions(addMigrationOptions(addExistingOptions(addSideOptions(command))))
    .addOption(noSnapshotOption())
    .addOption(allowReplicaOption())
    .addOption(
      new Option("--require-snapshot", "refuse a source that has no snapshots, such as Redis").conflicts([
        "follow",
        "finish",
        "verify",
        "snapshot",
      ]),
    )
    .action((options: CopyOptions) => {
      mustNameSides(options, command);
      if (!isMigration(options, command)) return runSubcommand(() => copyKeys(options));
      return runSubcommand(async () => (await import("./copying/migration.ts")).migrate(options));
    });
}

async function copyKeys(options: CopyOptions): Promise<ExitCode> {
  const { copy } = await import("../transfer/jobs/copy.ts");
  const { adviceOnConflicts, describeStored, isOk, Reporter, reportFields } = await import("./copying/report.ts");
  const [to, from] = [await addressOfSide(options, "to", "changes"), await addressOfSide(options, "from", "reads")];
  const reporter = new Reporter(options);
  const wanted = options.requireSnapshot === true ? "always" : "from-sherd";
  const report = await copy({
    from,
    to,
    retry: retryOptionsOf(options),
    existing: existingOf(options),
    snapshot: options.snapshot ? wanted : "never",
    allowReplica: options.allowReplica,
    monitor: reporter.monitor,
  });
  const { written, otherDatabases } = report;
  let text = reporter.headline("copied", written.stored, written.stored + written.existing) + describeStored(report);
  text += adviceOnConflicts(report);
  if (otherDatabases.length > 0)
    text += `--from names database ${from.database}; other databases with keys were not copied: ${otherDatabases.join(", ")}\n`;
  return reporter.finish(isOk(report), { ...reportFields(report), otherDatabases }, text + report.note);
}
