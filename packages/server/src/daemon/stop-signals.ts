import { getEnvironmentData } from "node:worker_threads";
import { SAME_SIGNAL_MS } from "./limits.ts";

/** The subset of `process` that delivers signals. */
export interface SignalSource {
  on(signal: NodeJS.Signals, listener: (signal: NodeJS.Signals) => void): unknown;
}

/**
 * Returns the signals by which a terminal stops this process. SIGHUP is not among them under `nohup` or a service
 * manager, as `bin/hangup.cjs` has found out.
 */
export const terminalSignals = (): NodeJS.Signals[] =>
  getEnvironmentData("sherd is detached from the terminal") === true ? ["SIGINT"] : ["SIGINT", "SIGHUP"];

/**
 * Calls `stop` on the first of the given signals, and `stopNow` on a later one. Signals within SAME_SIGNAL_MS of the
 * first are ignored, because npm and scripts forward a Ctrl-C that the terminal has already delivered.
 */
export function onStopSignals(
  source: SignalSource,
  signals: readonly NodeJS.Signals[],
  stop: (signal: NodeJS.Signals) => void,
  stopNow: (signal: NodeJS.Signals) => void,
  nowMs: () => number = () => performance.now(),
): void {
  let firstMs: number | undefined;
  const listener = (signal: NodeJS.Signals): void => {
    if (firstMs === undefined) {
      firstMs = nowMs();
      stop(signal);
    } else if (nowMs() - firstMs >= SAME_SIGNAL_MS) {
      stopNow(signal);
    }
  };
  for (const signal of signals) source.on(signal, listener);
}
