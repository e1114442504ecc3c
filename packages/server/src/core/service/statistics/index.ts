/**
 * statistics: the outcomes and durations of client commands.
 *
 * Invariants
 * - Counters only increase, because Prometheus interprets a decrease as a restart. CONFIG RESETSTAT stores a baseline.
 * - The clock is read twice per event-loop iteration, not for each command.
 * - Each command log is bounded in its length, in the size of an entry, and in the rate at which entries are added.
 *
 * It does not: render INFO, SLOWLOG or LATENCY (`admin/` does), or handle connections.
 */
export { type CommandLog, SLOWLOG_LENGTH_MAX } from "./command-log.ts";
export { type CommandResult, CommandStatistic, CommandStatistics } from "./command-statistics.ts";
export { CommandTimer, recordReply } from "./command-timer.ts";
export { type Counts, ResetBaseline } from "./counts.ts";
export type { LatencyEvent } from "./latency-monitor.ts";
export { redactedCommand } from "./redacted-command.ts";
export { SlowCommands } from "./slow-commands.ts";
export { LOWER_CASE, type Spelling, spellingOf, withSubcommand } from "./spelling.ts";
export type { CommandClient, TimedCommand, TimedRequest } from "./timed-command.ts";
