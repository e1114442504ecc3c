import { observeCoverage, setCounterSource } from "sherd/core/base";
import { packer } from "sherd/core/execution/commands";
import type { Pause } from "./availability/index.ts";
import { checkNarrowFields, type Operation } from "./checkers/index.ts";
import { DRIVERS } from "./drivers.ts";
import type { FaultStep } from "./faults/index.ts";
import { GeneralRun, USUAL_SIZE } from "./general/index.ts";
import type { RunOptions } from "./run-options.ts";
import { type Coverage, Random, Violation, World } from "./world/index.ts";

export type { RunOptions };

export interface RunResult {
  readonly seed: bigint;
  readonly hash: string;
  readonly violation: Violation | undefined;
  readonly virtualMs: number;
  readonly operations: number;
  /** The number of keys whose history was too complex for the checker to decide. */
  readonly undecided: number;
  readonly coverage: Coverage;
  /** The faults that were injected. */
  readonly faults: readonly FaultStep[];
  readonly pauses: readonly Pause[];
  /** The events that preceded the violation. */
  readonly lastEvents: readonly string[];
  /** The operations around the violation, if it concerns one key. */
  readonly history: readonly Operation[];
}

/** The prefix of the coverage counters that count coverage probes. */
export const PROBE_PREFIX = "probe: ";

/** Runs one seed, from the bootstrap of an empty cluster to the last check. */
export function runSeed(options: RunOptions): RunResult {
  packer.startBuffer();
  const restore = options.sabotage?.patch?.();
  const endFieldCheck = checkNarrowFields();
  try {
    return play(createWorld(options), options);
  } finally {
    endFieldCheck();
    restore?.();
    observeCoverage(undefined);
    setCounterSource(undefined);
  }
}

/** Creates the world of a run, and gives its age to core. */
function createWorld({ seed, print, isOld = new Random(seed).stream("is old").chance(0.5) }: RunOptions): World {
  const world = new World(seed, print, isOld);
  if (isOld) world.coverage.count("run of an old cluster");
  setCounterSource((...counter) => world.age.startOf(...counter));
  return world;
}

function play(world: World, options: RunOptions): RunResult {
  const { seed, profile = "default", nodes = USUAL_SIZE.nodes, shards = USUAL_SIZE.shards } = options;
  const { trace, coverage } = world;
  observeCoverage((name) => coverage.count(`${PROBE_PREFIX}${name}`));
  const driver = DRIVERS[profile];
  const general = driver === undefined && options.script === undefined ? new GeneralRun(world, options) : undefined;
  let operations = 0;
  let violation: Violation | undefined;
  try {
    if (driver !== undefined) operations = driver(world, { ...options, nodes, shards });
    options.script?.(world, options);
    general?.play();
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    violation = error;
    trace.event(`violated: ${error.message.slice(0, 200)}`);
  }
  const findings = general?.findingsOf(violation) ?? { operations, undecided: 0, faults: [], pauses: [], history: [] };
  const lastEvents = violation === undefined ? [] : trace.last;
  return { seed, hash: trace.hash, violation, virtualMs: world.nowMs, coverage, lastEvents, ...findings };
}
