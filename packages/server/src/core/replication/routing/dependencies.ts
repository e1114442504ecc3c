import type { GroupId, LargeRequestLimits, Level, NodeId, Slot } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import type { ReplyMemory } from "../../execution/admission/index.ts";
import { type ErrorReply, type ExceptionHandler } from "../../execution/commands/index.ts";
import type { CurrentMap } from "../cluster/index.ts";
import type {
  ClusterClock,
  Elections,
  FullDiskHandover,
  LeaderEligibility,
  LeaderHints,
  Traffic,
} from "../leadership/index.ts";
import type { Forward, ForwardReply } from "../messages/index.ts";
import { type Replica, type Request } from "../replica/index.ts";
import type { Timeouts } from "./timeouts.ts";

/** What routing needs of its node. */
export interface RoutingDependencies {
  readonly self: NodeId;
  /** The node's name, for error messages. */
  readonly name: string;
  readonly env: Pick<Env, "monotonicMs" | "requestIteration" | "setTimer">;
  readonly clock: Pick<
    ClusterClock,
    "timeMs" | "isKnown" | "isSettling" | "noteLowerings" | "mayStepAhead" | "isFarAhead"
  >;
  readonly links: PeerLinks;
  readonly exceptions: ExceptionHandler;
  readonly map: CurrentMap & { shardOf(slot: Slot): GroupId | undefined };
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "reachableLeader">;
  readonly elections: Pick<Elections, "onForward">;
  /** The replies for the shards that have stopped at a failed command. */
  readonly stoppedShards?: ReadonlyMap<GroupId, ErrorReply>;
  readonly eligibility: Pick<LeaderEligibility, "diskFull" | "diskStalled" | "shuttingDown">;
  readonly fullDiskHandover: Pick<FullDiskHandover, "holdsWrites">;
  /** `isFull` means that the cluster's data exceeds `max-data-size`, and that nothing can be evicted. */
  readonly dataSize?: { readonly isFull: boolean };
  /** See `LoadGuard`. */
  readonly loadGuard?: { attachTo(reply: ForwardReply): ForwardReply; learn(fenceVersion: number): void };
  readonly log: { hasRoomFor(bytes: number): boolean };
  readonly traffic: Pick<Traffic, "countLocal" | "countForwarded">;
  readonly upgrade: {
    /**
     * Returns the reason why the cluster cannot reach this format level without an operator, or undefined if it can.
     */
    obstacleTo(level: Level): string | undefined;
  };
  /** Copying a large request blocks the event loop. The meter counts that work, so that the node can warn its peers. */
  readonly busyNodes: { readonly meter: { add(bytes: number): void } };
  readonly largeRequests: LargeRequestLimits;
  /** A shard drops a node's session that has not been used for this long. */
  readonly sessionIdleMs: number;
  readonly admission: { readonly replies: ReplyMemory; readonly limits: { readonly freeReadBytes: number } };
  /** Runs the requests for the coordinator's group while this node leads it. */
  readonly coordinator: {
    handles(group: GroupId, request: Request): boolean;
    readonly canSubmit: boolean;
    submit(request: Request, args: readonly Uint8Array[], arrivedMs: number): void;
  };
  /** See `FullLinks`. */
  readonly fullLinks: {
    queuedUntilMs(node: NodeId, group?: GroupId): number;
  };
  readonly timeouts: Pick<Timeouts, "pausedMs">;
  /** The source of request ids. It never returns the same number twice. */
  readonly numbers: { next(): number };
}

export type ForwardDependencies = Pick<
  RoutingDependencies,
  | "env"
  | "map"
  | "numbers"
  | "hints"
  | "largeRequests"
  | "sessionIdleMs"
  | "busyNodes"
  | "replicas"
  | "fullLinks"
  | "timeouts"
>;

/** Sends a command to a node, which may be this one. */
export type Deliver = (to: NodeId, forward: Forward) => void;
