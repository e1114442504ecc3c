/** The first is more than twice the second, so that evenly slow rounds do not cause one report after the other. */
const BEHIND_MS = 15_000;
const CAUGHT_UP_MS = 7_000;
const REPORT_EVERY_MS = 60_000;

/** Says when the archive falls behind the cluster, and when it has caught up. It does not trust this host's wall clock. */
export class LagReporter {
  readonly #notify: (line: string) => void;
  /** The cluster's time minus `performance.now()`. */
  #offsetMs: number | undefined;
  #reportedAtMs: number | undefined;

  constructor(notify: (line: string) => void) {
    this.#notify = notify;
  }

  /** A node that does not know the time gives 0. */
  onClusterTime(timeMs: number): void {
    if (timeMs > 0) this.#offsetMs = timeMs - performance.now();
  }

  check(storedToMs: number): void {
    if (this.#offsetMs === undefined || storedToMs === 0) return;
    const nowMs = performance.now();
    const lagMs = nowMs + this.#offsetMs - storedToMs;
    if (lagMs <= CAUGHT_UP_MS && this.#reportedAtMs !== undefined) {
      this.#reportedAtMs = undefined;
      this.#notify("the archive has caught up with the cluster");
    } else if (lagMs >= BEHIND_MS && nowMs - (this.#reportedAtMs ?? Number.NEGATIVE_INFINITY) >= REPORT_EVERY_MS) {
      this.#reportedAtMs = nowMs;
      this.#notify(
        `the archive is ${Math.round(lagMs / 1_000)} s behind the cluster. If that grows and no failure is reported, ` +
          "the log is written faster than it is archived. Check the load of this host and the nodes, and the " +
          "speed of the destination.",
      );
    }
  }
}
