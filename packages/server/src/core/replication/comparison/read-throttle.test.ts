import { expect, test } from "vitest";
import type { Env } from "../../env/index.ts";
import type { ClusterMap, ClusterSettings } from "../cluster/index.ts";
import { ReadThrottle } from "./read-throttle.ts";

const MIB = 1024 * 1024;

/** Returns the MiB per second that a reader gets which continues at every tick. */
function rateOf(settings: Partial<ClusterSettings>, isUrgent: boolean): number {
  let [nowMs, reads] = [0, 0];
  const throttle = new ReadThrottle({
    env: { monotonicMs: () => nowMs } as Env,
    map: { current: { settings } as ClusterMap },
  });
  for (; nowMs < 100_000; nowMs += 50) for (; throttle.allows(isUrgent); reads += 1) throttle.charge(isUrgent, MIB);
  return Math.round(reads / 100);
}

test("background reads follow the settings, and urgent ones have their own rate", () => {
  expect(rateOf({}, false)).toBe(4);
  expect(rateOf({ replicaCheckRate: 10 * MIB }, false)).toBe(10);
  expect(rateOf({ replicaCheckInterval: 0 }, false)).toBe(0);
  expect(rateOf({ replicaCheckInterval: 0 }, true)).toBe(128);
});
