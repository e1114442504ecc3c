import type { ExitCode } from "../../terminal/exit-codes.ts";
import { print } from "../../terminal/output.ts";
import { type Finding, verifyDestination } from "../../transfer/jobs/verify.ts";
import type { ReportOptions } from "../admin/report.ts";
import { Reporter } from "../copying/report.ts";
import { stoppable } from "../interrupt.ts";

export async function verify(destination: string, options: ReportOptions): Promise<ExitCode> {
  const reporter = new Reporter(options);
  const checks: Finding[] = [];
  const onFinding = (finding: Finding): void => {
    checks.push(finding);
    print(`${finding.ok ? "verified" : "FAILED"} ${finding.message}`);
    if (finding.check === "restore" && !finding.ok)
      print(
        "New writes are restorable only after the next base. To take one now, restart the archiver with --new-base.",
      );
  };
  const ok = await verifyDestination(destination, { ...reporter.monitor, onFinding, stoppable });
  return reporter.finish(ok, { checks });
}
