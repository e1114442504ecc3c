import type { Command } from "commander";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { countOf, formatNumber } from "../terminal/output.ts";
import { startProgress } from "../terminal/progress.ts";
import { warnIfOtherUrl } from "../transfer/objects/index.ts";
import type { RedisInput } from "../transfer/rdb/index.ts";
import { addExistingOptions, type ExistingOptions } from "./copying/existing.ts";
import { type ImportJob, importKeys } from "./copying/importing.ts";
import { addTransferOptions, retryOptionsOf, skipUnsupportedOption, type TransferOptions } from "./copying/transfer.ts";
import { runSubcommand } from "./exit.ts";
import { addRespOptions, type RespOptions, respAddress } from "./options/options.ts";

interface ImportOptions extends RespOptions, ExistingOptions, TransferOptions {
  readonly users?: true;
  readonly skipUnsupported?: true;
}

export function register(program: Command): void {
  addTransferOptions(addExistingOptions(addRespOptions(program.command("import"))))
    .description(
      "store all keys of an export, an RDB file or an append-only file; an interrupted import can be run again",
    )
    .argument(
      "[file]",
      "a file or an s3:// URL, compressed or not, or Redis' append-only directory; - is standard input",
      "-",
    )
    .option("--users", "also create or replace the ACL users that the file has")
    .addOption(skipUnsupportedOption("in an RDB or append-only file: "))
    .action((file: string, options: ImportOptions, command: Command) => {
      if (file === "-" && process.stdin.isTTY) {
        command.error("error: name a file, or pipe one to standard input", { exitCode: EXIT.error });
      }
      warnIfOtherUrl(file);
      return runSubcommand(() => importFile(file, options));
    });
}

async function importFile(file: string, options: ImportOptions): Promise<ExitCode> {
  const [data, rdb] = [await import("../transfer/data/index.ts"), await import("../transfer/rdb/index.ts")];
  const startedMs = performance.now();
  const store = await data.Store.open(respAddress(options), retryOptionsOf(options));
  const job = { name: "import", store, options, startedMs } as const;
  try {
    if (await data.namingFile(file, async () => rdb.isAppendOnlyDirectory(file)))
      return await importRedis(job, await rdb.openAppendOnlyDirectory(file));
    process.stderr.write(rdb.warningAboutPart(file));
    await data.backups.checkChecksum(file);
    const input = await data.openInput(file);
    if (rdb.isRedisFile(input)) return await importRedis(job, await rdb.openRedisFile(input));
    return await importKeys(job, (handlers) => data.readInput(input, handlers), "missing from this incomplete export");
  } finally {
    store.destroy();
  }
}

interface Job extends ImportJob {
  readonly options: ImportOptions;
}

/** A snapshot alone is imported like an export. Commands after it must be replayed. */
async function importRedis(job: Job, input: RedisInput): Promise<ExitCode> {
  const [data, replay] = [await import("../transfer/data/index.ts"), await import("../transfer/replay/index.ts")];
  const notify = (text: string): void => void process.stdout.write(text);
  const options = {
    name: input.name,
    scope: { only: undefined },
    skipsUnsupported: job.options.skipUnsupported === true,
    notify,
  };
  try {
    const found = await replay.survey(input, options);
    if (found.isTruncated) notify(`${input.name} ends with an unfinished command or transaction, which is ignored.\n`);
    if (found.commands === 0)
      return await importKeys(job, (handlers) => replay.readSnapshot(input, found, handlers, notify), "left out");
    const keys = found.snapshot?.keys ?? 0;
    const progress = startProgress("import", keys + found.commands);
    const omissions = await replay
      .replayFile(job.store, input, found, { ...options, onProgress: (done) => progress.update(done) })
      .finally(() => progress.stop());
    const seconds = ((performance.now() - job.startedMs) / 1000).toFixed(1);
    notify(
      `imported a snapshot of ${data.countOfKeys(keys)} and ${countOf(found.commands, "command")} (${seconds} s)\n`,
    );
    if (omissions > 0) notify(`left out: ${formatNumber(omissions)} keys or commands\n`);
    return omissions === 0 ? EXIT.ok : EXIT.no;
  } finally {
    await input.close();
  }
}
