// Draws the network and the faults of a run from its profile.

import type { FaultPlan } from "./faults/index.ts";
import type { NetworkOptions } from "./network/index.ts";
import type { ProfileKind } from "./profile-kind.ts";
import type { Random } from "./world/index.ts";

/** The time between two targeted faults. */
const TARGETED_EVERY_MS = [500, 3_000] as const;

export function drawNetwork(random: Random, kind: ProfileKind["network"]): NetworkOptions {
  const chance = (probability: number): boolean => random.chance({ good: 0, any: probability, bad: 0.8 }[kind]);
  return {
    latencyMs: chance(0.2) ? [5, 40] : [0.05, 1 + random.below(4)],
    lossProbability: chance(0.3) ? random.between(0, 0.05) : 0,
    reorderProbability: chance(0.3) ? random.between(0, 0.2) : 0,
    duplicateProbability: chance(0.2) ? random.between(0, 0.05) : 0,
    lateProbability: random.chance(0.5) ? random.between(0, 1) : 0,
  };
}

/** Lower weights for the faults that hit all nodes at once, because they cut short the effects of other faults. */
const RARE = { "crash all": 0.25, "readdress all": 0.25, "partition all": 0.25, "clock jumps far": 0.25 };

export function drawFaults(
  random: Random,
  { faults, share, everyMs, beyondBudget, targeted = {} }: ProfileKind,
  compacting: boolean,
): FaultPlan {
  const weights: Record<string, number> = {};
  const probability = random.stream("share").pick([share].flat());
  for (const kind of faults) {
    const rare = (RARE as Readonly<Record<string, number>>)[kind] ?? 1;
    // Each kind has its own random stream, so adding a kind does not affect the others.
    const own = random.stream(kind);
    weights[kind] = own.chance(probability) ? rare * own.between(0.2, 1) : 0;
  }
  if (compacting && faults.includes("crash")) weights["crash"] = 1;
  if (faults.length > 0 && Object.values(weights).every((weight) => weight === 0)) weights[random.pick(faults)] = 1;
  const fast = random.chance(0.5);
  const targetedWeights = Object.entries(targeted).map(([kind, probability]): [string, number] => [
    kind,
    random.stream(kind).chance(probability) ? 1 : 0,
  ]);
  return {
    weights,
    targeted: { weights: Object.fromEntries(targetedWeights), everyMs: TARGETED_EVERY_MS },
    everyMs: everyMs ?? (fast ? [60, 800] : [200, 4_000]),
    awayMs: random.chance(0.5) ? [10, 300] : [10, 2_500],
    longAwayProbability: compacting ? 0.7 : random.pick([0, 0.2]),
    beyondBudget: beyondBudget === true,
  };
}
