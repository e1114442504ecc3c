import { PerformanceObserver } from "node:perf_hooks";
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { isMainThread } from "node:worker_threads";

/** The young generation starts small, and a small one is slow. This factor lets it reach its usual size in one step. */
const GROWTH_FACTOR_MAX = 8;

let observer: PerformanceObserver | undefined;
let factor: number | undefined;

/**
 * Keeps V8's young generation, which has two semi-spaces, from growing beyond `bytesMax`, but does not shrink it. A
 * later call replaces the limit. In a worker thread it does nothing, because flags would also affect the program that
 * embeds the node.
 *
 * V8 reads `--max-semi-space-size` only before any JavaScript runs, but it reads the growth factor at each growth. The
 * factor is set between turns of the event loop, so one very long turn can still exceed the limit.
 */
export function limitYoungGeneration(bytesMax: number): void {
  if (!isMainThread) return;
  const adjust = (): void => {
    const wanted = Math.max(1, Math.min(GROWTH_FACTOR_MAX, Math.floor(bytesMax / (2 * semiSpaceBytes()))));
    if (wanted !== factor) setFlagsFromString(`--semi-space-growth-factor=${wanted}`);
    factor = wanted;
  };
  observer?.disconnect();
  observer = new PerformanceObserver(adjust);
  observer.observe({ entryTypes: ["gc"] });
  adjust();
}

function semiSpaceBytes(): number {
  const space = getHeapSpaceStatistics().find(({ space_name: name }) => name === "new_space");
  return space === undefined ? 0 : space.space_used_size + space.space_available_size;
}
