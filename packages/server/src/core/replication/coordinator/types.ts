import type { GroupId, RateLimitedLog, Slot } from "../../base/index.ts";
import type { Clock, Env } from "../../env/index.ts";
import { type ErrorReply, type Reply, type SubscriberQuery } from "../../execution/commands/index.ts";
import type { ScriptDependencies } from "../../execution/scripting/index.ts";
import type { CommandLimits } from "../../execution/state-machine/index.ts";
import { type CurrentMap, type MapEdit } from "../cluster/index.ts";
import type { MoveLimits, PendingRequest, Replica, ReplyGate, Request, SlotLoad } from "../replica/index.ts";
import type { CoordinatorSaturation } from "./saturation.ts";

/** What the coordinator needs of its node. */
export interface CoordinatorDependencies {
  /** The replies for the shards that have stopped at a failed command. */
  readonly stoppedShards?: ReadonlyMap<GroupId, ErrorReply>;
  readonly env: Env;
  readonly clock: Clock;
  readonly map: CurrentMap & { shardOf(slot: Slot): GroupId | undefined };
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** Returns the node's routing. This and `scripts` are functions because the coordinator is constructed first. */
  requests(): {
    route(group: GroupId, request: Request, args: readonly Uint8Array[]): void;
    reroute(group: GroupId, items: readonly PendingRequest[]): void;
    /** Routes the requests that are waiting for this group again. */
    retry(group: GroupId): void;
  };
  scripts(): ScriptDependencies;
  replyGate?(): ReplyGate | undefined;
  subscriberCounter(): {
    /** Counts subscribers on all nodes that reply in time. `done` gets one count for each query, and may be called at once. */
    count(queries: readonly SubscriberQuery[], done: (counts: readonly number[]) => void): void;
    /** Subscriptions do not change from a count until this call, or for a limited time. */
    endCounts(): void;
  };
  /** Asks the meta group to change the map. */
  proposeEdit(edit: MapEdit, complete: (reply: Reply) => void): void;
  /** See `Timeouts`. The coordinator may wait for any group. */
  readonly timeouts: { pausedMs(clock: "any"): number };
  readonly upgrade: { isBehindCoordinator(group: GroupId): boolean };
  /** `isFull` means that the cluster's data exceeds `max-data-size`, and that nothing can be evicted. */
  readonly dataSize?: { readonly isFull: boolean };
  /** Says whether a shard is known to have search indexes. */
  readonly hints?: { hasIndexes(group: GroupId): boolean };
  statistics?(): {
    readonly slotLoad: Pick<SlotLoad, "countKey">;
    readonly keyspaceCounts: { hits: number; misses: number };
  };
  readonly saturation?: CoordinatorSaturation;
  readonly commandLimits: CommandLimits;
  /** The memory that one batch may use for the rows that it reads. */
  readonly batchBytesMax: number;
  /** Defaults to the production limit of `AbsentKeyBudget`. */
  readonly absentKeysMax?: number | undefined;
  /** Defaults to the production limits. */
  readonly moveLimits?: MoveLimits | undefined;
  /** See `FetchPolicy.isEager`. */
  readonly skipsFetchesEagerly?: boolean | undefined;
  readonly warnings: Pick<RateLimitedLog, "log">;
}

/** Counters of the work that this node has done as the coordinator, since the process started. */
export interface CoordinatorCounts {
  /** The number of requests in committed batches. */
  requests: number;
  /** The number of committed batches of requests. */
  batches: number;
  /** The number of requests in the largest committed batch. */
  batchRequestsMax: number;
  /** The number of rounds in which batches have fetched rows. */
  rounds: number;
  /** The number of aborted attempts, whose requests went back to the queue. */
  retries: number;
  /** The number of slots that have been handed over. */
  movedSlots: number;
  /** The bytes that were copied between shards, including those of failed transfers. */
  movedBytes: number;
  failedTransfers: number;
}
