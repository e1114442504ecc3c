import type { GroupId } from "../../base/index.ts";
import type { BatchId } from "../../execution/state-machine/index.ts";
import type { Participants } from "./participants.ts";
import type { Task, TaskMutex } from "./tasks.ts";
import type { CoordinatorCounts, CoordinatorDependencies } from "./types.ts";

/** What the `BatchLoop` shares with the tasks that run beside it, which move slots and take cluster snapshots. */
export interface BatchLoopServices {
  readonly deps: CoordinatorDependencies;
  readonly counts: CoordinatorCounts;
  readonly shards: Participants;
  /** A task must hold this mutex while it runs a batch. */
  readonly mutex: TaskMutex;
  /** Returns the number of requests that wait for a batch. */
  queuedRequests(): number;
  nextId(): BatchId;
  /** Logs the commit record of a prepared batch that has no client requests. */
  commit(id: BatchId, participants: readonly GroupId[]): Task<void>;
}
