import { onStopSignals } from "../daemon/stop-signals.ts";
import { EXIT } from "../terminal/exit-codes.ts";

/**
 * Runs a `body` that must clean up before the process exits. The first SIGINT or SIGTERM calls `stop`, which should
 * make `body` return early. A second signal exits the process immediately.
 */
export async function stoppable<T>(stop: () => void, body: () => Promise<T>): Promise<T> {
  const listeners: [NodeJS.Signals, (signal: NodeJS.Signals) => void][] = [];
  const source = {
    on(signal: NodeJS.Signals, listener: (signal: NodeJS.Signals) => void): void {
      process.on(signal, listener);
      listeners.push([signal, listener]);
    },
  };
  onStopSignals(source, ["SIGINT", "SIGTERM"], stop, () => process.exit(EXIT.error));
  try {
    return await body();
  } finally {
    for (const [signal, listener] of listeners) process.off(signal, listener);
  }
}
