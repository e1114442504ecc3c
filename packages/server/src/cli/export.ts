import { type Command, Option } from "commander";
import { SherdError } from "../core/base/index.ts";
import { RDB_TARGETS, type RdbTarget } from "../core/rdb/index.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import type { ExportFormat, ExportSource } from "../transfer/data/index.ts";
import { warnIfOtherUrl } from "../transfer/objects/index.ts";
import {
  compressOption,
  type ExportingOptions,
  mayHaveKeys,
  STANDARD_OUTPUT_PATHS,
  usersOption,
  warnIfKept,
  withSource,
  withStore,
  writeSource,
} from "./copying/exporting.ts";
import { addTransferOptions } from "./copying/transfer.ts";
import { runSubcommand } from "./exit.ts";
import { stoppable } from "./interrupt.ts";
import { addRespOptions } from "./options/options.ts";

interface ExportOptions extends ExportingOptions {
  readonly requireSnapshot?: true;
  readonly data?: readonly string[];
  readonly format?: "jsonl" | "rdb";
  readonly rdbTarget?: RdbTarget;
}

export function register(program: Command): void {
  addTransferOptions(addRespOptions(program.command("export")))
    .description("write a snapshot of all keys with their values and TTLs; exit code 1 if keys were left out")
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
    .option("--require-snapshot", "fail if no snapshot is available, instead of reading the keys one by one")
    .addOption(new Option("--only-this-address").hideHelp())
    .addOption(
      new Option(
        "--data <directory>",
        "read the data directory of a stopped node instead of a running store (repeatable)",
      )
        .argParser((directory: string, others: readonly string[] | undefined) => [...(others ?? []), directory])
        .conflicts("requireSnapshot"),
    )
    .action((path: string, options: ExportOptions) => {
      const file = STANDARD_OUTPUT_PATHS.includes(path) ? "-" : path;
      warnIfOtherUrl(file);
      return runSubcommand(() =>
        options.data === undefined ? exportStore(file, options) : exportStopped(options.data, file, options),
      );
    });
}

async function exportStopped(directories: readonly string[], file: string, options: ExportOptions): Promise<ExitCode> {
  const [{ STANDARD }, { openStoppedNodes }] = await Promise.all([
    import("../transfer/data/index.ts"),
    import("../transfer/stopped/index.ts"),
  ]);
  let isInterrupted = false;
  const stop = (): void => {
    // A write to standard output may block forever. Exiting also removes the scratch stores.
    if (file === STANDARD) process.exit(EXIT.error);
    isInterrupted = true;
  };
  const open = (): Promise<ExportSource> =>
    openStoppedNodes(directories, { users: options.users === true, isInterrupted: () => isInterrupted });
  return stoppable(stop, () => exportSource(open, file, options));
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

async function exportStore(file: string, options: ExportOptions): Promise<ExitCode> {
  const data = await import("../transfer/data/index.ts");
  const requiresSnapshot = options.requireSnapshot === true ? "always" : undefined;
  // Standard output needs no cleanup, and a write to it may block forever, so there a signal simply ends the process.
  return withStore(options, file !== data.STANDARD, (store) => {
    // The SCAN of Redis may return a key twice, and no server loads a file that has a key twice.
    if (isRdbExport(options) && store.topology.kind !== "sherd")
      throw new SherdError(
        "SHERD_CONFIG_INVALID",
        `${store.name} is not a sherd node. Get its RDB file with \`redis-cli --rdb\`.`,
      );
    return exportSource(() => data.openSource(store, { users: options.users, requiresSnapshot }), file, options);
  });
}

async function exportSource(
  open: () => Promise<ExportSource>,
  file: string,
  options: ExportOptions,
): Promise<ExitCode> {
  const data = await import("../transfer/data/index.ts");
  const startedMs = performance.now();
  const format = await formatOf(file, options);
  const mayRepeat = await data.namingFile(file, async () => data.isReplaceable(file));
  const { keys, leftOut, divertedTo, earlierKeptAs, note } = await withSource(open, mayRepeat, async (source) => ({
    ...(await writeSource(source, file, { compression: options.compress, format, mayHaveKeys })),
    note: source.note,
  }));

  warnIfKept(earlierKeptAs);
  let report = `exported ${data.countOfKeys(keys)} ${data.pace(keys, startedMs)}\n`;
  report += note + data.describeLeftOut(leftOut);
  if (divertedTo !== undefined)
    report += `The export is incomplete, so it is in ${divertedTo}, and ${file} is unchanged.\n`;
  else if (!leftOut.isEmpty) report += "The export is incomplete.\n";
  (file === data.STANDARD ? process.stderr : process.stdout).write(report);
  return leftOut.isEmpty ? EXIT.ok : EXIT.no;
}
