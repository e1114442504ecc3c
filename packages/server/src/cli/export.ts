import type { Command } from "commander";
import { SherdError } from "../core/base/index.ts";
import type { Store } from "./data/index.ts";
import { EXIT, type ExitCode, runSubcommand } from "./exit.ts";
import { stoppable } from "./interrupt.ts";
import { addRespOptions, type RespOptions, respAddress } from "./options.ts";
import { startProgress } from "./progress.ts";
import { addTransferOptions, retryOptionsOf, type TransferOptions, withProgress } from "./transfer.ts";

type ExportOptions = RespOptions & TransferOptions;

export function register(program: Command): void {
  addTransferOptions(addRespOptions(program.command("export")))
    .description("write all keys with their values and TTLs as JSON lines; exit code 1 if keys were left out")
    .argument("[file]", "replaced only when the export is finished; - is standard output", "-")
    .action((file: string, options: ExportOptions) => runSubcommand(() => exportKeys(file, options)));
}

async function exportKeys(file: string, options: ExportOptions): Promise<ExitCode> {
  const data = await import("./data/index.ts");
  const store = await data.Store.open(respAddress(options), retryOptionsOf(options));
  let isInterrupted = false;
  const stop = (): void => {
    isInterrupted = true;
    store.destroy();
  };
  try {
    const run = (): Promise<ExitCode> => exportStore(store, file);
    // Standard output needs no cleanup, and a write to it may block forever, so there a signal simply ends the process.
    return await (file === data.STANDARD ? run() : stoppable(stop, run));
  } catch (error) {
    throw isInterrupted ? new SherdError("SHERD_INTERRUPTED", "The export was stopped.", { cause: error }) : error;
  } finally {
    store.destroy();
  }
}

async function exportStore(store: Store, file: string): Promise<ExitCode> {
  const data = await import("./data/index.ts");
  const startedMs = performance.now();
  const total = data.totalKeys(await data.databasesOf(store));
  const scripts = await data.readScripts(store);
  const progress = startProgress("export", total);
  const { keys, leftOut, divertedTo } = await data
    .writeExport(file, (sink) => data.readStore(store, withProgress(sink, progress)), scripts.texts)
    .finally(() => progress.stop());

  let report = `exported ${data.countOfKeys(keys)} ${data.pace(keys, startedMs)}\n`;
  report += data.describeScripts(scripts) + data.describeLeftOut(leftOut);
  if (divertedTo !== undefined)
    report += `The export is incomplete, so it is in ${divertedTo}, and ${file} is unchanged.\n`;
  else if (!leftOut.isEmpty) report += "The export is incomplete.\n";
  (file === data.STANDARD ? process.stderr : process.stdout).write(report);
  return leftOut.isEmpty ? EXIT.ok : EXIT.no;
}
