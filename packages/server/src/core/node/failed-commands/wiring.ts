import { type DeciderDependencies, SkipDecider } from "./skip-decider.ts";
import { type ReportsDependencies, StopReports } from "./stop-reports.ts";
import { type StoppedDependencies, StoppedReplicas } from "./stopped-replicas.ts";

export function wireFailedCommands(
  given: Omit<ReportsDependencies & StoppedDependencies & DeciderDependencies, "stopReports">,
): { stopReports: StopReports; stoppedReplicas: StoppedReplicas; skipDecider: SkipDecider } {
  const stopReports = new StopReports(given);
  const deps = { ...given, stopReports };
  return { stopReports, stoppedReplicas: new StoppedReplicas(deps), skipDecider: new SkipDecider(deps) };
}
