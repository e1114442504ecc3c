/**
 * Lets the simulator start counters at values that a real node reaches only after months. Production installs no source,
 * so every counter starts at 0 there.
 */

/** `steps` is about how far the counter advances in a few seconds of a simulation. It wraps or ends at `limit`. */
export type CounterSource = (name: string, steps: number, limit?: number) => number;

let source: CounterSource | undefined;

/** Returns the initial value of a counter that grows with time. All nodes of a run get the same value for a name. */
export const counterStart: CounterSource = (name, steps, limit) => source?.(name, steps, limit) ?? 0;

/** The source applies to the whole process, so the caller must remove it afterwards. */
export function setCounterSource(given: CounterSource | undefined): void {
  source = given;
}
