import { HistoryGuard } from "sherd/core/node";
import { LogHistory } from "sherd/core/replication/replica";

/**
 * Makes all nodes neither store nor exchange the histories of their logs, until the returned function is called. That
 * leaves a cluster in the state in which a release before 0.5.0 hands it over: its histories are partial, and two of
 * them may have been mixed. The function may be called again, and must be called before the run ends.
 */
export function suspendHistories(): () => void {
  const [{ attach }, { save }] = [HistoryGuard.prototype, LogHistory.prototype];
  HistoryGuard.prototype.attach = (_group, message) => message;
  LogHistory.prototype.save = () => {};
  return () => {
    HistoryGuard.prototype.attach = attach;
    LogHistory.prototype.save = save;
  };
}
