import type { Command } from "commander";
import type { StoredScripts } from "./data/index.ts";
import { addExistingOptions, type ExistingOptions, existingOf } from "./existing.ts";
import { EXIT, type ExitCode, runSubcommand } from "./exit.ts";
import { addRespOptions, type RespOptions, respAddress } from "./options.ts";
import { startProgress } from "./progress.ts";
import { addTransferOptions, retryOptionsOf, type TransferOptions } from "./transfer.ts";

interface ImportOptions extends RespOptions, ExistingOptions, TransferOptions {
  readonly users?: true;
}

export function register(program: Command): void {
  addTransferOptions(addExistingOptions(addRespOptions(program.command("import"))))
    .description("store all keys of an export; an interrupted import can be run again")
    .argument("[file]", "an export or a backup, compressed or not; - is standard input", "-")
    .option("--users", "also create or replace the ACL users that the file has")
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
    await data.backups.checkChecksum(file);
    const writer = await data.Writer.open(store, existingOf(options));
    let done = 0;
    let scripts: StoredScripts = { texts: [] };
    const [libraries, users]: [Uint8Array[], string[]] = [[], []];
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
      async takeExtras(extras) {
        libraries.push(...(extras.functions ?? []));
        users.push(...(extras.users ?? []));
        const stored = await data.storeScripts(store, { texts: extras.scripts ?? [] });
        scripts = { ...scripts, ...stored, texts: [...scripts.texts, ...stored.texts] };
      },
    });
    await writer.end();
    progress.stop();
    const functions = await data.storeFunctions(store, { texts: libraries }, options.replace === true);
    if (options.users === true) await data.storeUsers(store, users);
    const { written } = writer;
    let report = `imported ${data.countOfKeys(written.stored)} ${data.pace(done, startedMs)}\n`;
    report += data.describeScripts(scripts) + data.describeFunctions(functions) + data.describeWritten(written);
    if (options.users === true) report += data.describeUsers(users.length) || "The file has no users.\n";
    else if (users.length > 0) report += "The file also has ACL users, which --users imports.\n";
    process.stdout.write(report + data.describeLeftOut(leftOut, "missing from this incomplete export"));
    const differs = existingOf(options) === "compare" && (functions.differing?.length ?? 0) > 0;
    return data.isComplete(written) && leftOut.isEmpty && !differs ? EXIT.ok : EXIT.no;
  } finally {
    progress.stop();
    store.destroy();
  }
}
