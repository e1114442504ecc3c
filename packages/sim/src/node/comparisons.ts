import type { Node } from "sherd/core/node";
import { comparisonOf } from "sherd/core/replication/cluster";
import type { ComparisonLimits } from "sherd/core/replication/comparison";
import { Violation, type World } from "../world/index.ts";

const KIB = 1024;
/** A difference is reported after this time at the latest. Until then, the recheck may still name its rows. */
const RECHECK_MS = 1_000;

/** Each range causes a flush and wakes its group. Some runs therefore pause for long enough to reach other states. */
export function drawComparisonLimits(world: World): ComparisonLimits {
  const random = world.random.stream("comparison");
  return {
    rangeBytes: random.pick([64, 256, 4_096]) * KIB,
    pauseMs: random.pick([200, 800, 4_000]),
    intervalMs: random.pick([500, 500, 5_000]),
    startDelayMs: 500,
    missingMs: random.pick([0, 3_000]),
    answerMs: 5_000,
  };
}

/** Fails the run if a node finds that intact replicas differ. Rows that fail their checksums are a disk's fault. */
export class FalseAlarms {
  readonly #world: World;
  #hasSeenDifference = false;

  constructor(world: World) {
    this.#world = world;
  }

  check({ components, map }: Node): void {
    if (components.comparison.counts.differences === 0) return;
    const mismatch = comparisonOf(map).mismatches.find(({ isCorruption }) => !isCorruption);
    const fail = (): never => {
      throw new Violation("the comparison finds equal replicas", JSON.stringify(mismatch ?? "a range differs"));
    };
    if (mismatch !== undefined) fail();
    if (!this.#hasSeenDifference) this.#world.after(RECHECK_MS, fail);
    this.#hasSeenDifference = true;
  }
}
