import type { Argv } from "../checkers/model/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Random, World } from "../world/index.ts";

/** The setup of a connection without privileges. A `ProgramRunner` needs at least one command. */
export const ORDINARY: readonly Argv[] = [["readwrite"]];

/** The cluster of a fence run, with the steps from which its later parts are made. */
export interface Stage {
  readonly world: World;
  readonly random: Random;
  readonly hosts: readonly SimHost[];
  /** Repeats an idempotent command on any node until it succeeds. By default its connection is a standby's writer. */
  ask(command: Argv, setup?: readonly Argv[]): unknown;
  /** Crashes, pauses, isolates or slows a node for a while. */
  injectFault(): void;
  /** Runs until all faults have ended, and the requests that they have delayed have arrived. */
  settle(): void;
  restartAll(): void;
  waitFor(what: string, isReached: () => boolean): void;
}
