import type { EngineKind } from "./engine/index.ts";
import type { ScenarioName } from "./lost-quorum/index.ts";
import type { Sabotage } from "./node/index.ts";
import type { ProfileKind } from "./profile-kind.ts";
import type { WorkloadNames } from "./workload/index.ts";
import type { World } from "./world/index.ts";

/** A scripted scenario. It throws a `Violation` if an invariant is broken. */
export type Script = (world: World, options: RunOptions) => void;

export interface RunOptions {
  readonly seed: bigint;
  /** The number of commands that clients send before fault injection stops. */
  readonly steps: number;
  /** The profile decides these two by default. */
  readonly nodes?: number | undefined;
  readonly shards?: number | undefined;
  /** Drawn from the seed by default. */
  readonly engine?: EngineKind | undefined;
  readonly sabotage?: Sabotage;
  /** A key of `PROFILES`. Defaults to "default". */
  readonly profile?: string | undefined;
  /** The optional workloads of the run. Drawn from the seed by default. */
  readonly workloads?: WorkloadNames | undefined;
  /** The commands that the fuzzing clients send. By default they are drawn, or with `workloads` there are none. */
  readonly commandNames?: readonly string[] | undefined;
  /** If true, the cluster starts at the newest format level. Otherwise that is drawn from the seed. */
  readonly startsNew?: boolean;
  /** Whether counters and clocks start just below their boundaries. Drawn from the seed by default. */
  readonly isOld?: boolean;
  /** For the profile "lost-quorum": a scripted situation in which the nodes are lost. */
  readonly scenario?: ScenarioName | undefined;
  /** Replaces settings of the profile. It has no effect on a driver. */
  readonly profileChanges?: Partial<ProfileKind> | undefined;
  /** Names the situation of a driver that calls `namedSituation`. The seed selects it by default. */
  readonly situation?: string | undefined;
  /** Runs instead of a profile. */
  readonly script?: Script;
  /** If set, only the faults with these ordinals are injected. */
  readonly onlyFaults?: ReadonlySet<number> | undefined;
  readonly print?: (line: string) => void;
}

/** The options of a run as its driver gets them, with the size of the cluster decided. */
export type DriverOptions = RunOptions & { readonly nodes: number; readonly shards: number };
