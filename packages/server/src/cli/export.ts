import { type Command, Option } from "commander";
import type { ExportSource } from "./data/index.ts";
import { EXIT, type ExitCode, runSubcommand } from "./exit.ts";
import { compressOption, type ExportingOptions, usersOption, withSource, withStore, writeSource } from "./exporting.ts";
import { stoppable } from "./interrupt.ts";
import { addRespOptions } from "./options.ts";
import { addTransferOptions } from "./transfer.ts";

interface ExportOptions extends ExportingOptions {
  readonly requireSnapshot?: true;
  readonly data?: readonly string[];
}

export function register(program: Command): void {
  addTransferOptions(addRespOptions(program.command("export")))
    .description("write a snapshot of all keys with their values and TTLs; exit code 1 if keys were left out")
    .argument("[file]", "replaced only when the export is finished; - is standard output", "-")
    .addOption(usersOption())
    .addOption(compressOption("(default: by the end of the file's name, such as .gz or .zst)"))
    .option("--require-snapshot", "fail if the store gives no snapshot, instead of reading its keys one by one")
    .addOption(
      new Option(
        "--data <directory>",
        "read the data directory of a stopped node instead of a running store (repeatable)",
      )
        .argParser((directory: string, others: readonly string[] = []) => [...others, directory])
        .conflicts("requireSnapshot"),
    )
    .action((file: string, options: ExportOptions) =>
      runSubcommand(() =>
        options.data === undefined ? exportStore(file, options) : exportStopped(options.data, file, options),
      ),
    );
}

async function exportStopped(directories: readonly string[], file: string, options: ExportOptions): Promise<ExitCode> {
  const [{ STANDARD }, { openStoppedNodes }] = await Promise.all([
    import("./data/index.ts"),
    import("./stopped/index.ts"),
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

async function exportStore(file: string, options: ExportOptions): Promise<ExitCode> {
  const data = await import("./data/index.ts");
  const requiresSnapshot = options.requireSnapshot === true ? "always" : undefined;
  // Standard output needs no cleanup, and a write to it may block forever, so there a signal simply ends the process.
  return withStore(options, file !== data.STANDARD, (store) =>
    exportSource(() => data.openSource(store, { users: options.users, requiresSnapshot }), file, options),
  );
}

async function exportSource(
  open: () => Promise<ExportSource>,
  file: string,
  options: ExportOptions,
): Promise<ExitCode> {
  const data = await import("./data/index.ts");
  const startedMs = performance.now();
  const mayRepeat = await data.namingFile(file, async () => data.isReplaceable(file));
  const { keys, leftOut, divertedTo, note } = await withSource(open, mayRepeat, async (source) => ({
    ...(await writeSource(source, file, { compression: options.compress })),
    note: source.note,
  }));

  let report = `exported ${data.countOfKeys(keys)} ${data.pace(keys, startedMs)}\n`;
  report += note + data.describeLeftOut(leftOut);
  if (divertedTo !== undefined)
    report += `The export is incomplete, so it is in ${divertedTo}, and ${file} is unchanged.\n`;
  else if (!leftOut.isEmpty) report += "The export is incomplete.\n";
  (file === data.STANDARD ? process.stderr : process.stdout).write(report);
  return leftOut.isEmpty ? EXIT.ok : EXIT.no;
}
