import { assert } from "sherd/core/base";
import type { Random } from "../world/index.ts";
import { addressFaults } from "./address-faults.ts";
import { badBlockFaults } from "./bad-blocks.ts";
import { batchFaults } from "./batch-faults.ts";
import { clockFaults } from "./clock-faults.ts";
import { diskFaults } from "./disk-faults.ts";
import type { Fault, FaultInputs, FaultSeries } from "./fault.ts";
import { moveFaults } from "./move-faults.ts";
import { networkFaults } from "./network-faults.ts";
import { operatorActions } from "./operators.ts";
import { processFaults } from "./process-faults.ts";
import type { FaultStep } from "./step.ts";
import { targetedFaults } from "./targeted-faults.ts";

/** The faults that are injected regardless of the cluster's state. */
const randomFaults: Readonly<Record<string, Fault>> = {
  ...processFaults,
  ...networkFaults,
  ...diskFaults,
  ...clockFaults,
  ...addressFaults,
  ...operatorActions,
};

/** All faults, by kind. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  ...randomFaults,
  ...targetedFaults,
  ...batchFaults,
  ...moveFaults,
};

/** All kinds except the targeted ones. */
export const FAULT_KINDS: readonly string[] = Object.keys(randomFaults);
export const PROCESS_FAULTS: readonly string[] = Object.keys(processFaults);
export const NETWORK_FAULTS: readonly string[] = Object.keys(networkFaults);
export const DISK_FAULTS: readonly string[] = Object.keys(diskFaults);
export const CORRUPTION_FAULTS: readonly string[] = [
  "bit flips in the log",
  "bit flips in rows",
  "write misdirected",
  ...Object.keys(badBlockFaults),
];
export const CLOCK_FAULTS: readonly string[] = Object.keys(clockFaults);
export const ADDRESS_FAULTS: readonly string[] = Object.keys(addressFaults);

/** Returns the random stream of one step, for its parameters or for its effect. */
export const streamOf = (random: Random, ordinal: number, what: "parameters" | "effect"): Random =>
  random.stream(`fault ${ordinal}`).stream(what);

/** The ordinal of the first targeted fault. No run has this many other faults. */
const FIRST_TARGETED = 10_000;

/** Draws a run's faults up to `untilMs`. Each comes from its own random stream, so none depends on another. */
export function drawSchedule(random: Random, inputs: FaultInputs, untilMs: number): FaultStep[] {
  const drawSeries = ({ weights, everyMs }: FaultSeries, times: Random, firstOrdinal: number): FaultStep[] => {
    for (const kind of Object.keys(weights)) assert(kind in FAULTS, `there is a fault "${kind}"`);
    const steps: FaultStep[] = [];
    if (Object.values(weights).every((weight) => weight === 0)) return steps;
    for (let atMs = times.between(...everyMs); atMs < untilMs; atMs += times.between(...everyMs)) {
      const ordinal = firstOrdinal + steps.length;
      const drawn = streamOf(random, ordinal, "parameters");
      const kind = drawKind(drawn, weights);
      const parameters = FAULTS[kind]?.draw(drawn, inputs);
      if (parameters !== undefined) steps.push({ ordinal, atMs, kind, parameters });
    }
    return steps;
  };
  const { plan } = inputs;
  const blind = drawSeries(plan, random.stream("times"), 0);
  const targeted =
    plan.targeted === undefined ? [] : drawSeries(plan.targeted, random.stream("aimed times"), FIRST_TARGETED);
  return [...blind, ...targeted].sort((one, other) => one.atMs - other.atMs);
}

function drawKind(random: Random, weights: Readonly<Record<string, number>>): string {
  const kinds = Object.entries(weights).filter(([, weight]) => weight > 0);
  let at = random.fraction() * kinds.reduce((sum, [, weight]) => sum + weight, 0);
  for (const [kind, weight] of kinds) {
    at -= weight;
    if (at < 0) return kind;
  }
  return (kinds.at(-1) as [string, number])[0];
}
