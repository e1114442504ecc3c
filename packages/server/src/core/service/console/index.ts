/**
 * console: the decisions and the measurements behind the browser console: who may use it, what one node reports, and
 * the node's history of the last hour.
 *
 * Invariants
 * - A user sees a report only if the ACL rules allow the command that reveals the same information.
 * - A client without a password or a certificate that is not on this host gets no more than `/status` and `/metrics`
 *   reveal, unless the operator has allowed it.
 * - Everything is bounded, and only `History.sample` runs while no page is open.
 *
 * It does not: speak HTTP (`front/console` does), combine the reports of several nodes (`daemon/console` does), or run
 * commands. The console sends those over an ordinary connection.
 */
export { HISTORY_SAMPLE_MS, History, type LoadSample, type Sample } from "./history.ts";
export { checkMemberAction, type MemberAction, memberActionOf } from "./member-actions.ts";
export { type ConsoleMode, ConsolePolicy, type ConsoleSettings, isOnThisHost, type Visitor } from "./policy.ts";
export {
  type ClientReport,
  type ClientRow,
  commandOfTopic,
  isTopic,
  Reporter,
  type Reports,
  type SlowRow,
  type StatusReport,
  TOPICS,
  type Topic,
} from "./reports.ts";
