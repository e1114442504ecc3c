import { type Command, Option } from "commander";
import { SherdError } from "../core/base/index.ts";
import { RDB_TARGETS, type RdbTarget } from "../core/rdb/index.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import type { ExportFormat, ExportSource } from "../transfer/data/index.ts";
import type { Monitor, TransferReport } from "../transfer/driver/index.ts";
import { compressOption, type ExportingOptions, outputFile, usersOption, withStore } from "./copying/exporting.ts";
import { addTransferOptions, allowReplicaOption, noSnapshotOption } from "./copying/transfer.ts";
import { runSubcommand } from "./exit.ts";
import { stoppable } from "./interrupt.ts";
import { addConnectionOptions } from "./options/connection.ts";
import { refuseOtherUrl } from "./options/locations.ts";

interface ExportOptions extends ExportingOptions {
  readonly snapshot: boolean;
  readonly allowReplica?: true;
  readonly data?: readonly string[];
  readonly format?: "jsonl" | "rdb";
  readonly rdbTarget?: RdbTarget;
}

export function register(program: Command): void {
  addTransferOptions(addConnectionOptions(program.command("export"), "resp"))
    .description(
      "write a snapshot of all keys with their values and TTLs; exit code 1 if keys were left out or may be wrong",
    )
    .argument("[file]", "a path or an s3:// URL, replaced only when the export is finished; - is standard output", "-")
    .addOption(new Option("--format <name>", "(default: jsonl, or rdb with --rdb-target)").choices(["jsonl", "rdb"]))
    .addOption(
      new Option(
        "--rdb-target <server>",
        "the server that will load the RDB file; TTLs of hash fields need redis or valkey (default: any)",
      ).choices(RDB_TARGETS),
    )
    .addOption(usersOption())
    .addOption(compressOption("(default: by the file extension, such as .gz or .zst)"))
    .addOption(noSnapshotOption())
    .addOption(allowReplicaOption())
    .addOption(new Option("--require-snapshot").hideHelp().conflicts("snapshot"))
    .addOption(new Option("--only-this-address").hideHelp())
    .addOption(
      new Option(
        "--data <directory>",
        "read the data directory of a stopped node instead of a running store (repeatable)",
      )
        .argParser((directory: string, others: readonly string[] | undefined) => [...(others ?? []), directory])
        .conflicts("requireSnapshot"),
    )
    .action((path: string, options: ExportOptions, command: Command) => {
      const file = outputFile(path);
      refuseOtherUrl(command, file);
      return runSubcommand(() => runExport(file, options));
    });
}

async function runExport(file: string, options: ExportOptions): Promise<ExitCode> {
  const { describeLeftOut } = await import("../transfer/data/index.ts");
  const { describeIndexes, isOk, Reporter, reportFields, warnIfKept } = await import("./copying/report.ts");
  const reporter = new Reporter(options, file);
  const report = await write(file, options, reporter.monitor);
  const { stored, leftOut } = report.written;
  warnIfKept(report);
  let text = reporter.headline("exported", stored) + report.note + describeIndexes(report) + describeLeftOut(leftOut);
  if (report.divertedTo !== undefined)
    text += `The export ${leftOut.isEmpty ? "may have wrong values" : "is incomplete"}, so it is in ${report.divertedTo}, and ${file} is unchanged.\n`;
  else if (!leftOut.isEmpty) text += "The export is incomplete.\n";
  return reporter.finish(isOk(report), reportFields(report), text);
}

/** A write to standard output may block forever, so there a signal ends the process. That also removes scratch stores. */
async function write(file: string, options: ExportOptions, monitor: Monitor): Promise<TransferReport> {
  const { exportSource, exportStore } = await import("../transfer/jobs/export.ts");
  const how = { compression: options.compress, format: await formatOf(file, options) };
  const [directories, users] = [options.data, options.users === true];
  if (directories === undefined) {
    return withStore(options, file !== "-", (store) =>
      exportStore(
        store,
        file,
        { ...how, users, snapshot: options.snapshot, allowReplica: options.allowReplica },
        monitor,
      ),
    );
  }
  const { openStoppedNodes } = await import("../transfer/stopped/index.ts");
  let isInterrupted = false;
  const stop = (): void => {
    if (file === "-") process.exit(EXIT.error);
    isInterrupted = true;
  };
  const open = (): Promise<ExportSource> =>
    openStoppedNodes(directories, { users, isInterrupted: () => isInterrupted });
  return stoppable(stop, () => exportSource(open, file, how, monitor));
}

type FormatOptions = Pick<ExportOptions, "format" | "rdbTarget" | "users">;

/** The file's name does not choose the format, because existing programs expect JSON lines under any name. */
const isRdbExport = ({ format, rdbTarget }: FormatOptions): boolean =>
  format === undefined ? rdbTarget !== undefined : format === "rdb";

/** Undefined stands for JSON lines. */
export async function formatOf(file: string, options: FormatOptions): Promise<ExportFormat | undefined> {
  const isRdb = isRdbExport(options);
  if (isRdb && options.users === true)
    throw new SherdError("SHERD_CONFIG_INVALID", "An RDB file cannot hold the users of --users.");
  if (!isRdb && options.rdbTarget !== undefined)
    throw new SherdError("SHERD_CONFIG_INVALID", "--rdb-target needs --format rdb.");
  if (!isRdb && options.format === undefined && /\.rdb(\.\w+)?$/.test(file))
    process.stderr.write(`${file} is written as JSON lines. For a file that Redis loads, add --format rdb.\n`);
  return isRdb ? (await import("../transfer/rdb/index.ts")).rdbFormat(options.rdbTarget ?? "any") : undefined;
}
