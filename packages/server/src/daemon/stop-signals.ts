import { SAME_SIGNAL_MS } from "./limits.ts";

/** The subset of `process` that delivers signals. */
export interface SignalSource {
  on(signal: NodeJS.Signals, listener: (signal: NodeJS.Signals) => void): unknown;
}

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
