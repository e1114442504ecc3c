import type { EngineKind } from "../engine/index.ts";
import type { ScenarioName } from "../lost-quorum/index.ts";
import type { Sabotage } from "../node/index.ts";
import type { RunOptions } from "../run-options.ts";
import type { WorkloadNames } from "../workload/index.ts";
import { USUAL } from "./command-names.ts";
import type { Expectation } from "./expectation.ts";

/** A deliberate bug, which shows that the simulator detects this class of bug. */
export interface Bug extends Pick<RunOptions, "profileChanges" | "situation"> {
  readonly name: string;
  /** A description of the wrong behaviour. */
  readonly what: string;
  /** Creates the bug's hooks and state for one run. */
  readonly make: () => Sabotage;
  /** Creates hooks that lead a run to the rare case that exposes the bug. The run without the bug has them too. */
  readonly timing?: () => Sabotage;
  /** A key of `PROFILES`, which supplies the faults that expose the bug. */
  readonly profile: string;
  /** Defaults to the in-memory engine. */
  readonly engine?: EngineKind;
  /** The optional workloads of this bug's runs. There are none by default. */
  readonly workloads?: WorkloadNames;
  /** The commands that the fuzzing clients send in this bug's runs. Defaults to `USUAL`, or with `workloads` to none. */
  readonly commandNames?: readonly string[];
  /** The bug exists only at the newest format level, so its runs start there. */
  readonly startsNew?: true;
  /** The bug needs an old cluster. The runs of other bugs have a new one. */
  readonly isOld?: true;
  /** For the profile "lost-quorum": the scripted situation that exposes the bug. */
  readonly scenario?: ScenarioName;
  /** The invariant that the bug breaks. Of a list, a run must violate one. No other failure counts as finding the bug. */
  readonly breaks: Expectation | readonly Expectation[];
}

/** What a bug's runs have in common, with and without the bug. */
export type BugSetting = Required<
  Pick<Bug, "profile" | "engine" | "workloads" | "commandNames" | "profileChanges" | "situation">
> & {
  readonly nodes: number;
  readonly shards: number;
  readonly startsNew: boolean;
  readonly isOld: boolean;
  readonly scenario: ScenarioName | undefined;
};

export const settingOf = ({
  profile,
  engine = "memory",
  workloads,
  commandNames = workloads === undefined ? USUAL : [],
  startsNew,
  isOld,
  scenario,
  profileChanges,
  situation,
}: Bug): BugSetting => ({
  nodes: 3,
  shards: 2,
  profile,
  engine,
  workloads: workloads ?? [],
  commandNames,
  startsNew: startsNew === true,
  isOld: isOld === true,
  scenario,
  profileChanges,
  situation,
});

/** Returns the hooks of one run with the bug. */
export function hooksOf(bug: Bug): Sabotage {
  const [timing, own] = [bug.timing?.() ?? {}, bug.make()];
  const shared = Object.keys(timing).find((hook) => hook !== "patch" && hook in own);
  if (shared !== undefined) throw new TypeError(`The bug "${bug.name}" and its timing both have the hook "${shared}".`);
  return {
    ...timing,
    ...own,
    patch() {
      const undos = [timing.patch?.(), own.patch?.()];
      return () => {
        for (const undo of undos.toReversed()) undo?.();
      };
    },
  };
}

export const withoutBug = (bug: Bug): Bug => ({ ...bug, make: () => ({}) });

export const withProfile = (profile: string, bugs: readonly Omit<Bug, "profile">[]): readonly Bug[] =>
  bugs.map((bug) => ({ ...bug, profile }));
