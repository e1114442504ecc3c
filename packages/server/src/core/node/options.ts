import type { LargeRequestLimits } from "../base/index.ts";
import { type ApplyMarker, type Disk, type DiskOperation, type Env, type PeerLinks } from "../env/index.ts";
import type { AdmissionLimits } from "../execution/admission/index.ts";
import type { CommandSpec } from "../execution/commands/index.ts";
import type { IndexLimits } from "../execution/indexing/index.ts";
import type { LuaRuntimes } from "../execution/scripting/index.ts";
import type { ShardLimits } from "../execution/state-machine/index.ts";
import type { RaftCore } from "../raft/index.ts";
import type { ClusterMap, DirectoryLevels, NodeInfo } from "../replication/cluster/index.ts";
import type { ComparisonLimits } from "../replication/comparison/index.ts";
import type { BusyLimits, TrafficLimits } from "../replication/leadership/index.ts";
import type { MoveLimits } from "../replication/replica/index.ts";
import type { Store } from "../storage/store/index.ts";
import type { Log } from "../storage/wal/index.ts";

/** The resources and settings that the daemon or the simulator passes to a new node. */
export interface NodeOptions {
  readonly self: NodeInfo;
  readonly env: Env;
  readonly raft: RaftCore;
  readonly log: Log;
  readonly store: Store;
  readonly links: PeerLinks;
  /** The format levels that are recorded in the data directory. */
  readonly levels: DirectoryLevels;
  readonly disk: Pick<Disk, "readFile" | "writeFile" | "removeFile" | "list" | "makeDirectory" | "tryWriteFile">;
  /** Returns the oldest disk operation of each thread. Without it, the node watches only the WAL write in flight. */
  readonly diskOperations?: (() => readonly DiskOperation[]) | undefined;
  /** Without it, the node counts only exceptions as failures of a command, and not deaths of the process. */
  readonly applyMarker?: ApplyMarker | undefined;
  /** Closes the node in a later event, and opens a new one on the same data directory. */
  readonly restart: () => void;
  /** The map that the node uses until its meta replica or a peer provides a newer one. */
  readonly map: ClusterMap;
  readonly commandOf: (opcode: number) => CommandSpec | undefined;
  /** The Lua interpreters, which all shards on this node share. */
  readonly scripts: LuaRuntimes;
  /** Returns the bytes of a file in `packages/server/wasm`. */
  readonly readModule: (file: string) => Uint8Array;
  /** Restricts the exceptions that become error replies. The simulator allows only those that it has planted. */
  readonly mayContain?: (error: unknown) => boolean;
  /** Called with each newer cluster map, before the node acts on it. Nodes may have joined, left or moved. */
  readonly onMap?: (map: ClusterMap) => void;
  /** Defaults to the production limits. */
  readonly shardLimits?: ShardLimits | undefined;
  /** Defaults to the production limits. */
  readonly admissionLimits?: AdmissionLimits | undefined;
  /** Defaults to the production limits. */
  readonly largeRequests?: LargeRequestLimits | undefined;
  /** A shard without slots and rows is removed after this time. Defaults to the lifetime of an idle session. */
  readonly emptyShardMs?: number | undefined;
  readonly indexLimits?: IndexLimits | undefined;
  readonly moveLimits?: MoveLimits | undefined;
  /** For tests: cross-shard batches skip their fetch even where rows are often stale. */
  readonly skipsFetchesEagerly?: boolean | undefined;
  readonly comparisonLimits?: ComparisonLimits | undefined;
  readonly busyLimits?: BusyLimits | undefined;
  readonly trafficLimits?: TrafficLimits | undefined;
  /** The memory that a cross-shard batch may use for the rows that it reads, while this node is the coordinator. */
  readonly batchBytesMax?: number | undefined;
}
