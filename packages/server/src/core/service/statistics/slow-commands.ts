import type { DurationHistogram } from "../../base/index.ts";
import { CommandLog } from "./command-log.ts";
import { LatencyMonitor } from "./latency-monitor.ts";
import { loggedArguments } from "./logged-arguments.ts";
import type { TimedCommand } from "./timed-command.ts";

/** The current thresholds. CONFIG SET can change them at any time. */
export interface SlowThresholds {
  /** Commands that take at least this long are added to the slow log. -1 disables the slow log. */
  readonly slowlogSlowerThanUs: number;
  readonly slowlogLength: number;
  /** Requests and replies of at least these sizes are added to their logs. -1 disables a log. */
  readonly largeRequestBytes: number;
  readonly largeReplyBytes: number;
  readonly largeRequestLogLength: number;
  readonly largeReplyLogLength: number;
  /** Events that take at least this long are recorded by the latency monitor. 0 disables the monitor. */
  readonly latencyThresholdMs: number;
}

const reaches = (value: number, threshold: number): boolean => value >= threshold && threshold >= 0;

/** Feeds slow and large commands into the command logs, and slow commands and slow work into the latency monitor. */
export class SlowCommands {
  readonly log: CommandLog = new CommandLog();
  readonly largeRequests: CommandLog = new CommandLog();
  readonly largeReplies: CommandLog = new CommandLog();
  readonly latency: LatencyMonitor = new LatencyMonitor();
  readonly #thresholds: SlowThresholds;
  readonly #wallMs: () => number;

  constructor(thresholds: SlowThresholds, wallMs: () => number) {
    this.#thresholds = thresholds;
    this.#wallMs = wallMs;
  }

  /**
   * The shortest duration for which `add` has to be called. It is infinite if both the log and the monitor are
   * disabled.
   */
  get thresholdUs(): number {
    const { slowlogSlowerThanUs, latencyThresholdMs } = this.#thresholds;
    const slowlogUs = slowlogSlowerThanUs < 0 ? Number.POSITIVE_INFINITY : slowlogSlowerThanUs;
    const latencyUs = latencyThresholdMs === 0 ? Number.POSITIVE_INFINITY : latencyThresholdMs * 1_000;
    return Math.min(slowlogUs, latencyUs);
  }

  isLargeRequest(bytes: number): boolean {
    return reaches(bytes, this.#thresholds.largeRequestBytes);
  }

  isLargeReply(bytes: number): boolean {
    return reaches(bytes, this.#thresholds.largeReplyBytes);
  }

  addLargeRequest(command: TimedCommand, bytes: number): void {
    this.#addTo(this.largeRequests, this.#thresholds.largeRequestLogLength, command, bytes);
  }

  addLargeReply(command: TimedCommand, bytes: number): void {
    this.#addTo(this.largeReplies, this.#thresholds.largeReplyLogLength, command, bytes);
  }

  #addTo(log: CommandLog, lengthMax: number, command: TimedCommand, value: number): void {
    const shown = loggedArguments(
      command.clientSpec ?? command.spec,
      command.clientArgs ?? command.args,
      command.spelling,
    );
    log.add(shown, value, command.origin ?? command.owner, Math.floor(this.#wallMs() / 1000), lengthMax);
  }

  /** Call this after the lengths of the logs have been changed. */
  trimLogs(): void {
    const { slowlogLength, largeRequestLogLength, largeReplyLogLength } = this.#thresholds;
    this.log.trim(slowlogLength);
    this.largeRequests.trim(largeRequestLogLength);
    this.largeReplies.trim(largeReplyLogLength);
  }

  add(command: TimedCommand, durationUs: number): void {
    const spec = command.clientSpec ?? command.spec;
    const { slowlogSlowerThanUs, slowlogLength, latencyThresholdMs } = this.#thresholds;
    if (reaches(durationUs, slowlogSlowerThanUs)) this.#addTo(this.log, slowlogLength, command, durationUs);
    if (latencyThresholdMs > 0 && durationUs >= latencyThresholdMs * 1_000) {
      this.latency.add(spec.flags.includes("fast") ? "fast-command" : "command", durationUs / 1000, this.#wallMs());
    }
  }

  /**
   * Records the longest duration of each source since the previous call. This must also be called while the monitor is
   * disabled, so that events from that time are not recorded once it is enabled.
   */
  watch(sources: readonly (readonly [event: string, durations: DurationHistogram])[]): void {
    const { latencyThresholdMs } = this.#thresholds;
    for (const [event, durations] of sources) {
      const ms = durations.takeRecentMaxUs() / 1_000;
      if (latencyThresholdMs > 0 && ms >= latencyThresholdMs) this.latency.add(event, ms, this.#wallMs());
    }
  }
}
