import type { GroupId, RateLimitedLog, Slot } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { type Reply } from "../../execution/commands/index.ts";
import type { ScriptDependencies } from "../../execution/scripting/index.ts";
import type { CommandLimits } from "../../execution/state-machine/index.ts";
import { type CurrentMap, type MapEdit } from "../cluster/index.ts";
import type { MoveLimits, PendingRequest, Replica, Request } from "../replica/index.ts";

/** What the coordinator needs of its node. */
export interface CoordinatorDependencies {
  readonly env: Env;
  readonly map: CurrentMap & { shardOf(slot: Slot): GroupId | undefined };
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** These services are constructed after the coordinator. */
  requests(): {
    route(group: GroupId, request: Request, args: readonly Uint8Array[]): void;
    reroute(group: GroupId, items: readonly PendingRequest[]): void;
    /** Tries the requests again that wait for the group. */
    retry(group: GroupId): void;
  };
  scripts(): ScriptDependencies;
  /** Asks the meta group to change the map. */
  proposeEdit(edit: MapEdit, complete: (reply: Reply) => void): void;
  /** Request timeouts are extended by this much, because a node was busy with a long command. */
  readonly busy?: { readonly graceMs: number };
  readonly commandLimits: CommandLimits;
  /** The memory that one batch may use for the rows that it reads. */
  readonly batchBytesMax: number;
  /** Defaults to the production limits. */
  readonly moveLimits?: MoveLimits | undefined;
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
  /** The slots that have been handed over, and the bytes that were copied, including those of failed transfers. */
  movedSlots: number;
  movedBytes: number;
  failedTransfers: number;
}
