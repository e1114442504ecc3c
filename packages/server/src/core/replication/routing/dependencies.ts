import type { GroupId, LargeRequestLimits, Level, NodeId, Slot } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import type { ReplyMemory } from "../../execution/admission/index.ts";
import type { CurrentMap } from "../cluster/index.ts";
import type { LeaderHints, Traffic } from "../leadership/index.ts";
import type { Forward } from "../messages/index.ts";
import { type Replica, type Request } from "../replica/index.ts";

/** What routing needs of its node. */
export interface RoutingDependencies {
  readonly self: NodeId;
  /** The node's name, for error messages. */
  readonly name: string;
  readonly env: Pick<Env, "monotonicMs" | "requestIteration">;
  readonly links: PeerLinks;
  readonly map: CurrentMap & { shardOf(slot: Slot): GroupId | undefined };
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "reachableLeader" | "eligibility">;
  readonly traffic: Pick<Traffic, "countLocal" | "countForwarded">;
  readonly upgrade: {
    /** Why the level will not come into force without the operator. Returns undefined if it will. */
    obstacleTo(level: Level): string | undefined;
    /**
     * A level that the node is known to understand. Returns undefined until the node has said which version it runs.
     */
    levelOf(node: NodeId): Level | undefined;
  };
  /** Handling a large request blocks the event loop, which the node must tell its peers. */
  readonly busy: { readonly meter: { add(bytes: number): void } };
  readonly largeRequests: LargeRequestLimits;
  /** A shard drops a node's session that has not been used for this long. */
  readonly sessionIdleMs: number;
  readonly admission: { readonly replies: ReplyMemory };
  /** Runs the requests for the coordinator's group while this node leads it. */
  readonly coordinator: {
    handles(group: GroupId, request: Request): boolean;
    readonly accepts: boolean;
    submit(request: Request, args: readonly Uint8Array[], arrivedMs: number): void;
  };
  /** Request ids. None is given out twice. */
  readonly numbers: { next(): number };
}

export type ForwardDependencies = Pick<
  RoutingDependencies,
  "env" | "map" | "numbers" | "hints" | "upgrade" | "largeRequests" | "sessionIdleMs" | "busy" | "replicas"
>;

/** Sends a command to a node, which may be this one. */
export type Deliver = (to: NodeId, forward: Forward) => void;
