import type { DurationHistogram } from "../../base/index.ts";
import { LatencyMonitor } from "./latency-monitor.ts";
import { redactedCommand } from "./redacted-command.ts";
import { SlowLog } from "./slow-log.ts";
import type { TimedCommand } from "./timed-command.ts";

/** The current thresholds. CONFIG SET can change them at any time. */
export interface SlowThresholds {
  /** Commands that take at least this long are added to the slow log. -1 disables the slow log. */
  readonly slowlogSlowerThanUs: number;
  readonly slowlogLength: number;
  /** Events that take at least this long are recorded by the latency monitor. 0 disables the monitor. */
  readonly latencyThresholdMs: number;
}

/** Feeds slow commands, and slow work of the node itself, into the slow log and the latency monitor. */
export class SlowCommands {
  readonly log: SlowLog = new SlowLog();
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

  add({ spec, args, owner }: TimedCommand, durationUs: number): void {
    // Such a command is slow only because its client asked it to wait.
    if (spec.flags.includes("skip_slowlog")) return;
    const { slowlogSlowerThanUs, slowlogLength, latencyThresholdMs } = this.#thresholds;
    const wallMs = this.#wallMs();
    if (slowlogSlowerThanUs >= 0 && durationUs >= slowlogSlowerThanUs) {
      const shown = { atSeconds: Math.floor(wallMs / 1000), durationUs, args: redactedCommand(spec, args) };
      this.log.add({ ...shown, address: owner.socket.remoteAddress, name: owner.name }, slowlogLength);
    }
    if (latencyThresholdMs > 0 && durationUs >= latencyThresholdMs * 1_000) {
      this.latency.add(spec.flags.includes("fast") ? "fast-command" : "command", durationUs / 1000, wallMs);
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
