import type { ExitCode } from "../../terminal/exit-codes.ts";
import { listBackups } from "../../transfer/jobs/find-backup.ts";
import { describeRestorable } from "../../transfer/restore/choice.ts";
import type { ReportOptions } from "../admin/report.ts";
import { Reporter } from "../copying/report.ts";

export async function list(location: string, options: ReportOptions): Promise<ExitCode> {
  const reporter = new Reporter(options);
  const found = await listBackups(location);
  const timelines = found.spans.map(({ timeline, fromMs, toMs, markers, omitsMarkers = false, doubts = [] }) => ({
    timeline,
    fromMs,
    toMs,
    commands: markers.map(({ id, timeMs, command, databases }) => ({ id, timeMs, command, databases })),
    omitsCommands: omitsMarkers,
    doubts,
  }));
  const text = describeRestorable(found);
  const nothing = `${location} has no ${found.isArchive ? "restorable time yet" : "backups"}.\n`;
  const code = reporter.finish(text !== "", { timelines, backups: found.backups }, text || nothing);
  process.stderr.write(found.note);
  if (text !== "") process.stderr.write("This list is not checked for damage. `sherd backup --verify` does that.\n");
  return code;
}
