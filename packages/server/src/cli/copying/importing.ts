import type { ExitCode } from "../../terminal/exit-codes.ts";
import { countOf, formatNumber } from "../../terminal/output.ts";
import * as data from "../../transfer/data/index.ts";
import { importFile } from "../../transfer/jobs/import.ts";
import { resolveCluster } from "../admin/address.ts";
import type { ConnectionOptions } from "../options/connection.ts";
import { type ExistingOptions, existingOf } from "./existing.ts";
import { adviceOnConflicts, describeStored, describeUsers, isOk, Reporter, reportFields } from "./report.ts";
import { addressOfAll, retryOptionsOf, type TransferOptions } from "./transfer.ts";

export interface ImportOptions extends ConnectionOptions, ExistingOptions, TransferOptions {
  readonly users?: true;
  readonly skipUnsupported?: true;
}

export async function runImport(file: string, options: ImportOptions): Promise<ExitCode> {
  const reporter = new Reporter(options);
  const address = await addressOfAll(resolveCluster(options, "changes"));
  const [users, skipsUnsupported] = [options.users === true, options.skipUnsupported === true];
  const imported = await data.Store.using(address, retryOptionsOf(options), (store) =>
    importFile(file, { store, existing: existingOf(options), users, skipsUnsupported, monitor: reporter.monitor }),
  );
  if (imported.format === "aof") {
    const { keys, commands, omissions } = imported;
    const seconds = (reporter.elapsedMs / 1000).toFixed(1);
    let text = `imported a snapshot of ${data.countOfKeys(keys)} and ${countOf(commands, "command")} (${seconds} s)\n`;
    if (omissions > 0) text += `left out: ${formatNumber(omissions)} keys or commands\n`;
    return reporter.finish(omissions === 0, imported, text);
  }
  const { format, report } = imported;
  const text =
    reporter.headline("imported", report.written.stored, report.selected) +
    describeStored(report) +
    adviceOnConflicts(report) +
    describeUsers(report, users, "import") +
    data.describeLeftOut(report.missing, format === "rdb" ? "left out" : "missing from this incomplete export");
  return reporter.finish(isOk(report), { format, ...reportFields(report) }, text);
}
