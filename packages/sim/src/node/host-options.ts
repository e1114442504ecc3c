/** What a run tells a simulated host: the limits of its node, its devices, and the data that it starts with. */
import type { LargeRequestLimits, Paging } from "sherd/core/base";
import type { AdmissionLimits, LargeReplyLimits } from "sherd/core/execution/admission";
import type { IndexLimits } from "sherd/core/execution/indexing";
import type { LuaRuntimes } from "sherd/core/execution/scripting";
import type { CommandLimits, ShardLimits } from "sherd/core/execution/state-machine";
import type { RaftCoreOptions } from "sherd/core/raft";
import type { ClusterMap, NodeInfo, RecordedLevels } from "sherd/core/replication/cluster";
import type { ComparisonLimits } from "sherd/core/replication/comparison";
import type { TrafficLimits } from "sherd/core/replication/leadership";
import type { MoveLimits } from "sherd/core/replication/replica";
import type { ServerInfo } from "sherd/core/service/admin";
import type { StoreOptions } from "sherd/core/storage/store";
import type { LogOptions } from "sherd/core/storage/wal";
import type { EngineKind } from "../engine/index.ts";
import type { SimNetwork } from "../network/index.ts";
import type { World } from "../world/index.ts";
import type { Identity } from "./boot.ts";
import type { Sabotage } from "./sabotage.ts";
import type { NodeWatcher } from "./watcher.ts";

/**
 * The limits of the WAL, the store and the node. They are so small that a run of a few seconds reaches segment
 * recycling, snapshots and cache misses.
 */
export interface Sizes extends Pick<ShardLimits, "sessions" | "clientSessions" | "replyRoom"> {
  readonly log: LogOptions;
  readonly store: StoreOptions;
  /** This and the following fields override the production limits. */
  readonly raft?: Partial<RaftCoreOptions>;
  readonly escalatedPipelinesMax?: number | undefined;
  readonly evictionSampleKeys?: number;
  readonly loadedScriptsMax?: number;
  readonly admission?: AdmissionLimits;
  readonly largeRequests?: LargeRequestLimits;
  readonly moves?: MoveLimits;
  readonly indexes?: IndexLimits;
  readonly traffic?: TrafficLimits;
  readonly emptyShardMs?: number | undefined;
  readonly skipsFetchesEagerly?: boolean;
  readonly command?: CommandLimits;
  /** The memory shares of the nodes n1, n2 and so on, which stand for different budgets. */
  readonly memoryShares?: readonly number[];
  readonly paging?: Paging;
  readonly replies?: LargeReplyLimits;
  /** The amount of work after which a replica that applies an entry checks whether its time slice is over. */
  readonly clockCheckBytes?: number;
  /** The maximum number of rows that one read of an engine snapshot returns. */
  readonly snapshotReadRowsMax?: number;
}

export interface SimHostOptions {
  readonly serverInfo?: Partial<ServerInfo> | undefined;
  readonly world: World;
  readonly network: SimNetwork;
  readonly plan: ClusterMap;
  /** The format level markers of a new data directory. They are lower if an older release is to have created it. */
  readonly newDirectoryLevels: RecordedLevels;
  readonly info: NodeInfo;
  readonly wasm: Uint8Array;
  readonly comparison?: ComparisonLimits | undefined;
  /** The run makes replicas differ on purpose. */
  readonly mayDiffer?: boolean | undefined;
  readonly scripts: LuaRuntimes;
  readonly sizes: Sizes;
  readonly diskWriteMs: readonly [number, number];
  readonly diskReadMs?: readonly [number, number] | undefined;
  readonly engineKind: EngineKind;
  readonly engineMs: readonly [number, number];
  readonly watcher: NodeWatcher;
  readonly sabotage: Sabotage | undefined;
}

/** A data directory that a real node has left. */
export interface RecordedDirectory {
  readonly identity: Identity;
  readonly files: readonly (readonly [path: string, bytes: Uint8Array])[];
  readonly engineFiles: RecordedDirectory["files"];
}
