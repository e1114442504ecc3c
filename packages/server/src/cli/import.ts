import type { Command } from "commander";
import type { StoredScripts } from "./data/index.ts";
import { addExistingOptions, type ExistingOptions, existingOf } from "./existing.ts";
import { EXIT, type ExitCode, runSubcommand } from "./exit.ts";
import { addRespOptions, type RespOptions, respAddress } from "./options.ts";
import { startProgress } from "./progress.ts";
import { addTransferOptions, retryOptionsOf, type TransferOptions } from "./transfer.ts";

type ImportOptions = RespOptions & ExistingOptions & TransferOptions;

export function register(program: Command): void {
  addTransferOptions(addExistingOptions(addRespOptions(program.command("import"))))
    .description("store all keys of an export; an interrupted import can be run again")
    .argument("[file]", "a file that `sherd export` wrote; - is standard input", "-")
    .action((file: string, options: ImportOptions, command: Command) => {
      if (file === "-" && process.stdin.isTTY) {
        command.error("error: name a file, or pipe one to standard input", { exitCode: EXIT.error });
      }
      return runSubcommand(() => importKeys(file, options));
    });
}

async function importKeys(file: string, options: ImportOptions): Promise<ExitCode> {
  const data = await import("./data/index.ts");
  const startedMs = performance.now();
  const store = await data.Store.open(respAddress(options), retryOptionsOf(options));
  let progress = startProgress("import", undefined);
  try {
    const writer = await data.Writer.open(store, existingOf(options));
    let done = 0;
    let scripts: StoredScripts = { texts: [] };
    const { leftOut } = await data.readExport(file, {
      onChecked(keys) {
        progress.stop();
        progress = startProgress("import", keys);
      },
      async take(records) {
        await writer.take(records);
        done += records.length;
        progress.update(done);
      },
      async takeScripts(texts) {
        const stored = await data.storeScripts(store, { texts });
        scripts = { ...stored, texts: [...scripts.texts, ...stored.texts] };
      },
    });
    await writer.end();
    progress.stop();
    const { written } = writer;
    let report = `imported ${data.countOfKeys(written.stored)} ${data.pace(done, startedMs)}\n`;
    report += data.describeScripts(scripts) + data.describeWritten(written);
    process.stdout.write(report + data.describeLeftOut(leftOut, "missing from this incomplete export"));
    return data.isComplete(written) && leftOut.isEmpty ? EXIT.ok : EXIT.no;
  } finally {
    progress.stop();
    store.destroy();
  }
}
