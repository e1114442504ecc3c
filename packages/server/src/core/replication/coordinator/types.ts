import type { GroupId, RateLimitedLog, Slot } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import type { ScriptDependencies } from "../../execution/scripting/index.ts";
import type { CommandLimits } from "../../execution/state-machine/index.ts";
import type { CurrentMap } from "../cluster/index.ts";
import type { Replica, Request, Rerouted } from "../replica/index.ts";

/** What the coordinator needs of its node. */
export interface CoordinatorDependencies {
  readonly env: Env;
  readonly map: CurrentMap & { shardOf(slot: Slot): GroupId | undefined };
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** These two are constructed after the coordinator. */
  requests(): {
    route(group: GroupId, request: Request, args: readonly Uint8Array[]): void;
    reroute(group: GroupId, items: readonly Rerouted[]): void;
    /** Tries the requests again that wait for the group. */
    retry(group: GroupId): void;
  };
  scripts(): ScriptDependencies;
  /** Request timeouts are extended by this much, because a node was busy with a long command. */
  readonly busy?: { readonly graceMs: number };
  readonly commandLimits: CommandLimits;
  /** The memory that one batch may use for the rows that it reads. */
  readonly batchBytesMax: number;
  readonly warnings: Pick<RateLimitedLog, "log">;
}

/** Counters since the start of the process, of the work that this node has done as the coordinator. */
export interface CoordinatorCounts {
  /** The requests in committed batches, and those batches. */
  requests: number;
  batches: number;
  /** The size of the largest committed batch. */
  batchRequestsMax: number;
  /** Rounds of fetches. */
  rounds: number;
  /** Attempts that were given up. Their requests ran again in the next one. */
  retries: number;
}

/**
 * A part of the coordinator's work, written as sequential code. It yields a condition whenever it has to wait, and
 * continues at the start of the first event-loop iteration in which the condition holds. Code that makes a condition
 * true must request an iteration.
 */
export type Task<Result> = Generator<() => boolean, Result, void>;
