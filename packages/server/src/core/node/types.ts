import type { DurationHistogram, GroupId, Index, Level, NodeId, ReplicaId, Slot, Term } from "../base/index.ts";
import type { ClusterMap, DirectoryLevels, NodeInfo, NodeLevels } from "../cluster/index.ts";
import type { CommandSpec, Reply } from "../command/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import type { Gate, GateLimits } from "../gate/index.ts";
import type { LeaderHint } from "../leadership/index.ts";
import type { Log } from "../log/index.ts";
import type { KeyspaceCounts, ShardLimits } from "../machine/index.ts";
import type { Published } from "../messages/index.ts";
import type { RaftCore, Role } from "../raft/index.ts";
import type { Request } from "../replica/index.ts";
import type { ScriptEngine } from "../script/index.ts";
import type { Store } from "../store/index.ts";
import type { ChangeMembers } from "./member-changes.ts";
import type { ReplicasHolding } from "./replicas-holding.ts";
import type { ChangeUsers } from "./user-changes.ts";

export type { Published } from "../messages/index.ts";
export type { Request } from "../replica/index.ts";

/**
 * Is told the monotonic time, every TICK_MS or, while the node rests, every few of them. Returns when it has to be told again at the
 * latest; undefined: some tenths of a second are soon enough.
 */
export type TickListener = (nowMs: number) => number | undefined;

/** What the front of a node (client connections, gRPC, HTTP) may ask of it. */
export interface NodeApi {
  readonly id: NodeId;
  /** This node's copy of the cluster map. */
  readonly map: ClusterMap;
  /**
   * The map is the meta group's as of a moment since this node started, so that what it says of users may open doors. Once
   * true it stays so.
   */
  readonly mapIsCurrent: boolean;
  /** The shard that owns the slot. */
  shardOf(slot: Slot): GroupId | undefined;
  leaderOf(group: GroupId): LeaderHint | undefined;
  isUp(node: NodeId): boolean;
  /** The node's replica of the group does not serve, because its rows are damaged. */
  abstains(node: NodeId, group: GroupId): boolean;
  /**
   * Runs a command with keys of one slot: here, at its leader's node, or (redirect) answers MOVED.
   * Order: requests of one connection to one shard must be given here only when no earlier one of the other kind
   * (read or write) of that connection and shard is still open; the connection keeps that order.
   */
  execute(request: Request): void;
  /** Asked before what costs much is done, or given to `execute` (writes): see `costOf`. */
  readonly gate: Pick<Gate, "run" | "begin" | "end">;
  /** Bytes that a write will make all replicas look at or copy beyond those of the request; 0: few. */
  costOf(request: Request): number;
  status(): NodeStatus;
  readonly figures: NodeFigures;
  /** DEBUG SET-ACTIVE-EXPIRE: whether ended keys are removed without being asked for. */
  activeExpiry: boolean;
  /** Called at the end of every pass: whoever gathered output writes it. */
  onPassEnd(listener: () => void): void;
  /** Monotonic, as of now. */
  readonly nowMs: number;
  /** Called at every tick that the node takes, in a pass: for all that waits for a time. */
  onTick(listener: TickListener): void;
  /** Called when there is a newer cluster map here, which is `map` by then. */
  onMap(listener: () => void): void;
  /**
   * Makes other users of those that there are (see `UserChanges`). Answers OK when this node has the result; the others
   * have it as soon as they hear of it. Bounded by REQUEST_MS_MAX.
   */
  changeUsers(change: ChangeUsers, complete: (reply: Reply) => void): void;
  /** Makes another membership of the one that there is. Answers OK when the map has it; what follows from it happens by itself. */
  changeMembers(make: ChangeMembers, complete: (reply: Reply) => void): void;
  /**
   * The operator's word that no node of the cluster goes back to an older version (see `Upgrade`). `without`: names of nodes
   * that will never come back. Returns why it cannot be, if so; else the rest happens by itself.
   */
  finishUpgrade(without: readonly string[]): string | undefined;
  /** Tells a channel's message to all other nodes that can be reached now: at most once, in order, without a promise. */
  publish(published: Published): void;
  /** Called with what other nodes publish. Views that are valid during the call only. */
  onPublished(listener: (published: Published) => void): void;
  /** A warning in the node's log about what a client or a peer does: one for each `key` in COMPLAINT_REPEAT_MS. */
  complain(key: string, message: string, fields: Readonly<Record<string, unknown>>): void;
  /** There will be a pass soon: for what happens outside of passes and has output. */
  requestPass(): void;
}

/** What INFO, ROLE, WAIT and LATENCY tell of the node's shards. */
export interface NodeFigures {
  /** Keys of the shards that this node leads, and how many of them end. */
  readonly keyCounts: { readonly keys: number; readonly expiring: number };
  /**
   * The same by database, of those shards or, with `everywhere`, of all: their keys as of some tenths of a second ago.
   */
  keysByDatabase(everywhere: boolean): readonly { readonly keys: number; readonly expiring: number }[];
  /** An estimate of when they end on average; undefined if none does. */
  readonly averageEndMs: number | undefined;
  /** What reads found, and keys that ended, since the start of the process. */
  readonly keyspace: Readonly<KeyspaceCounts>;
  /** Of the shards that this node leads: entries applied here, and what each other node is known to hold of them. */
  readonly replication: { readonly applied: number; readonly others: ReadonlyMap<NodeId, number> };
  /** What may hold requests up, by LATENCY's name: how long each pass, write of the log, batch of the engine took. */
  readonly slowMoments: readonly (readonly [event: string, durations: DurationHistogram])[];
  /** Asks the shard's leader how far its replicas are. Undefined: nobody could say. */
  replicasHolding(group: GroupId, complete: (held: ReplicasHolding | undefined) => void): void;
}

export interface NodeStatus {
  readonly id: NodeId;
  readonly name: string;
  readonly ready: boolean;
  readonly mapVersion: number;
  readonly levels: NodeLevels;
  readonly groups: readonly GroupStatus[];
  readonly peers: readonly { readonly node: NodeId; readonly up: boolean }[];
  readonly numbers: Readonly<Record<string, number>>;
  /** Why it is not ready, and what else is not as it should be. */
  readonly problems: readonly Problem[];
}

/** Something that is not as it should be with a node, as the node sees it. */
export interface Problem {
  readonly kind:
    | "stopping"
    | "not-met"
    | "map-unknown"
    | "no-leader"
    | "replica-stopped"
    | "replica-damaged"
    | "catching-up"
    | "behind"
    | "node-unreachable"
    | "clock-off"
    | "disk-full"
    | "disk-low"
    | "setting-ignored";
  /** The node is not ready while it lasts. */
  readonly unready: boolean;
  /** For people: the words may change between versions. */
  readonly text: string;
}

export interface GroupStatus {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly role: Role;
  readonly term: Term;
  /** By which the replica understands its next entry. */
  readonly level: Level;
  readonly leader: NodeId | undefined;
  readonly applied: Index;
  readonly commit: Index;
  readonly lastIndex: Index;
  readonly keys: number;
  /** Entries that its leader had some time ago and this replica has not applied. */
  readonly behind: number;
  /** Why this replica does not run (damage), if it does not. */
  readonly stopped: string | undefined;
  /** Why this replica votes and does not serve, if that is so: its rows are damaged. */
  readonly damaged: string | undefined;
}

export interface NodeOptions {
  readonly self: NodeInfo;
  readonly env: Env;
  readonly raft: RaftCore;
  readonly log: Log;
  readonly store: Store;
  readonly links: PeerLinks;
  readonly levels: DirectoryLevels;
  /** The map the node starts from: the plan, until its meta replica or a peer knows better. */
  readonly map: ClusterMap;
  readonly commandOf: (opcode: number) => CommandSpec | undefined;
  /** Lua, for the scripts of all shards here. */
  readonly scripts: ScriptEngine;
  /** A newer cluster map: members may have come, gone, or moved. */
  readonly onMap?: (map: ClusterMap) => void;
  /** Those of production when not given. */
  readonly shardLimits?: ShardLimits | undefined;
  /** GATE_LIMITS when not given. */
  readonly gateLimits?: GateLimits | undefined;
}
