import {
  MISSED_POLLS_MAX,
  MISSED_POLLS_STARTING_MAX,
  READY_BACKOFF_MS_MAX,
  RESTART_BACKOFF_MS,
  SLOW_START_FACTOR,
  STABLE_MS,
  WATCH_MS,
} from "./limits.ts";

/** An action that the supervisor must take for a node. */
export type Action =
  | { readonly kind: "start"; readonly afterMs: number }
  | { readonly kind: "kill" }
  | { readonly kind: "print"; readonly text: string };

export type NodeState =
  /** The process is running or about to start, and the node is not ready yet. */
  | "starting"
  /** The process is running, but the node needs an operator's action to become ready. */
  | "waiting"
  | "serving"
  /** The node refused to start or was removed from its cluster. A restart would not help. */
  | "refused"
  /** The node was told to stop, or is no longer running. */
  | "stopped";

/** The exit codes of `sherd node`. Service units rely on them (systemd: `RestartPreventExitStatus`). */
export const EXIT_CLEAN = 0;
export const EXIT_FAILED = 1;
/** The node refused to start, and will refuse again until an operator fixes the cause. */
export const EXIT_REFUSED = 3;

export interface SupervisionLimits {
  readonly missedPollsMax: number;
  readonly missedPollsStartingMax: number;
}

const DEFAULTS: SupervisionLimits = {
  missedPollsMax: MISSED_POLLS_MAX,
  missedPollsStartingMax: MISSED_POLLS_STARTING_MAX,
};

/**
 * The restart policy for one node: it decides when to restart the node and when to kill it as hung. The launcher or the
 * host agent owns the processes and timers, and carries out the decisions.
 *
 * Missing heartbeats are counted in polls instead of time. If the supervisor itself is suspended, as on a sleeping
 * laptop, no polls happen and no node is wrongly considered hung.
 */
export class Supervision {
  readonly #name: string;
  readonly #limits: SupervisionLimits;
  #state: NodeState = "starting";
  #missedPolls = 0;
  /** How many of the missed polls found the node computing, and its CPU time at the last one. */
  #computingPolls = 0;
  #cpuTicks: number | undefined;
  /** The number of consecutive exits before the node had been ready for STABLE_MS. */
  #failures = 0;
  #servingSinceMs = 0;
  #killed = false;
  #startFactor = 1;

  constructor(name: string, limits: SupervisionLimits = DEFAULTS) {
    this.#name = name;
    this.#limits = limits;
  }

  get state(): NodeState {
    return this.#state;
  }

  /** Returns the number of consecutive early exits, or 0 once the node has been ready for STABLE_MS. */
  failures(nowMs: number): number {
    return this.#isStable(nowMs) ? 0 : this.#failures;
  }

  heartbeat(): void {
    this.#missedPolls = 0;
  }

  ready(nowMs: number): void {
    if (this.#state !== "starting" && this.#state !== "waiting") return;
    this.#state = "serving";
    this.#servingSinceMs = nowMs;
    this.#startFactor = 1;
  }

  waiting(): void {
    if (this.#state === "starting") this.#state = "waiting";
  }

  stopping(): void {
    this.#state = "stopped";
  }

  /**
   * The supervisor must call this every `WATCH_MS`. `cpuTicks` reads the CPU time of the node's main thread. A node
   * that uses CPU time gets the longer timeout of a starting node. It may be running a long command, which it would run
   * again after every restart.
   */
  poll(cpuTicks: () => number | undefined = () => undefined): Action[] {
    if (this.#killed || this.#state === "refused" || this.#state === "stopped") return [];
    this.#missedPolls += 1;
    this.#countComputing(this.#missedPolls > 1 ? cpuTicks() : undefined);
    const { missedPollsMax, missedPollsStartingMax } = this.#limits;
    const extra = Math.min(this.#computingPolls, Math.max(0, missedPollsStartingMax - missedPollsMax));
    const max = this.#state === "serving" ? missedPollsMax + extra : missedPollsStartingMax * this.#startFactor;
    if (this.#missedPolls <= max) return [];
    this.#killed = true;
    if (this.#state === "starting") this.#startFactor = SLOW_START_FACTOR;
    const seconds = Math.round((max * WATCH_MS) / 1000);
    return [{ kind: "print", text: `${this.#name} has not responded for ${seconds} s; killing it` }, { kind: "kill" }];
  }

  #countComputing(cpuTicks: number | undefined): void {
    if (this.#missedPolls === 1) this.#computingPolls = 0;
    if (cpuTicks !== undefined && cpuTicks > (this.#cpuTicks ?? cpuTicks)) this.#computingPolls += 1;
    this.#cpuTicks = cpuTicks;
  }

  /** Records that the process exited because the node was removed from its cluster. */
  removed(): Action[] {
    if (this.#state === "stopped") return [];
    this.#state = "refused";
    return [{ kind: "print", text: `${this.#name} was removed from the cluster and stays stopped` }];
  }

  /** Records an exit. Code and signal are both null if the process was not a child of the supervisor. */
  exited(nowMs: number, code: number | null, signal: NodeJS.Signals | null): Action[] {
    if (this.#state === "stopped") return [];
    if (code === EXIT_REFUSED) {
      this.#state = "refused";
      return [{ kind: "print", text: `${this.#name} will not be restarted until the problem is fixed` }];
    }
    const isStable = this.#isStable(nowMs);
    const delaysMs = RESTART_BACKOFF_MS;
    const longest = this.#state === "serving" ? READY_BACKOFF_MS_MAX : Number.POSITIVE_INFINITY;
    const wait = delaysMs[Math.min(isStable ? 0 : this.#failures, delaysMs.length - 1)] as number;
    const afterMs = Math.min(wait, longest);
    this.#failures = isStable ? 1 : this.#failures + 1;
    this.#state = "starting";
    this.#missedPolls = 0;
    this.#killed = false;
    const when = afterMs === 0 ? "now" : `in ${afterMs / 1000} s`;
    return [
      { kind: "print", text: `${this.#name} ${describeExit(code, signal)}; restarting it ${when}` },
      { kind: "start", afterMs },
    ];
  }

  #isStable(nowMs: number): boolean {
    return this.#state === "serving" && nowMs - this.#servingSinceMs >= STABLE_MS;
  }
}

export function describeExit(code: number | null, signal: NodeJS.Signals | null): string {
  if (signal !== null) return `was killed by ${signal}`;
  return code === null ? "exited" : `exited with code ${code}`;
}
