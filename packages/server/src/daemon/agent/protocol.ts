import { z } from "zod";
import { NODES_MAX } from "../../core/base/index.ts";
import type { NodeAddresses } from "../../core/replication/cluster/index.ts";
import {
  type ClusterFile,
  type ClusterFileNode,
  clusterFileSchema,
  type Labels,
  nameSchema,
  nodeSchema,
} from "../../planning/cluster-file.ts";
import { socketSchema } from "../settings/index.ts";
import type { StartProgress } from "../start-progress.ts";
import type { Joining } from "./location.ts";

/** The default port of the host agent. */
export const AGENT_PORT_DEFAULT = 7_940;

/** The maximum request size. It fits the file of a cluster with the most nodes and shards. */
export const REQUEST_BYTES_MAX: number = 256 * 1_024;
/** The maximum reply size. It fits the report of a host with the maximum number of nodes. */
export const REPLY_BYTES_MAX: number = 16 * 1_024 * 1_024;
/** Only operators and scripts connect to the agent. Connections beyond this number are closed. */
export const CONNECTIONS_MAX = 64;
/** The limit across all clusters. Each node is a process with its own cache and threads. */
export const NODES_PER_HOST_MAX = 256;
const TOKEN_CHARACTERS_MAX = 256;
/** The amount of a node's log that `logs` returns. */
export const LOG_BYTES_SHOWN_MAX: number = 256 * 1_024;

export type NodeState =
  /** The process is running, and the node is not ready yet. */
  | "starting"
  /** The process is running, and `problem` says what an operator must do before the node can become ready. */
  | "waiting"
  | "ready"
  /** The process is running, but its event loop does not respond. */
  | "hangs"
  | "stopping"
  | "stopped"
  /** The node refused to start. A restart does not help until the cause is fixed. */
  | "refused"
  /** The process exited unexpectedly and is about to be restarted. */
  | "ended";

/** Each state as the predicate of a sentence about a node. */
export const STATE_PHRASES: Readonly<Record<NodeState, string>> = {
  starting: "is starting",
  waiting: "is waiting",
  ready: "is ready",
  hangs: "is not responding",
  stopping: "is stopping",
  stopped: "is stopped",
  refused: "has refused to start",
  ended: "is about to be restarted",
};

/** Returns why a node cannot be removed from its host, or undefined if it can. `data` allows deleting its data. */
export function removalBlocker(
  { state, begun }: Pick<NodeReport, "state" | "begun">,
  data: boolean,
): string | undefined {
  if (state !== "stopped" && state !== "refused") return STATE_PHRASES[state];
  return begun && !data ? "holds data" : undefined;
}

export interface NodeReport {
  /** The id of a running node that has completed the bootstrap. */
  readonly id?: string | undefined;
  readonly name: string;
  readonly addresses: NodeAddresses;
  readonly state: NodeState;
  /** The id of the node's process, if it has one. */
  readonly pid?: number | undefined;
  /** True if the node has completed the bootstrap, and so may hold data. */
  readonly begun: boolean;
  /** True if the node was removed from its cluster and is not running. */
  readonly removed?: true;
  /** The number of consecutive exits before the node had been ready for a while. */
  readonly failures: number;
  /** What the node is waiting for, or its last unexpected exit with its last output. */
  readonly problem?: string | undefined;
  /** Set while a starting node fetches its data. */
  readonly progress?: StartProgress | undefined;
}

/** The part of a cluster that is on one host. */
export interface HostedCluster {
  /** The name of the cluster's subdirectory in the storage directory. */
  readonly location: string;
  /** Undefined if all nodes on this host joined an existing cluster. */
  readonly file?: ClusterFile | undefined;
  readonly nodes: readonly NodeReport[];
}

export interface HostReport {
  /** A random id chosen at every start of the agent. It reveals when two addresses lead to the same agent. */
  readonly id: string;
  readonly version: string;
  /** The agent's own settings. */
  readonly labels: Labels;
  readonly clusters: readonly HostedCluster[];
}

/** Identifies a node on a host. */
export interface NodeRef {
  readonly location: string;
  readonly name: string;
}

/** The requests that a host agent accepts, with their replies. */
export interface AgentCalls {
  list: { readonly request: Record<string, never>; readonly reply: HostReport };
  /**
   * Creates the directory for these nodes without starting them. `made` is false if an identical one already exists.
   */
  add: {
    readonly request: { readonly location: string; readonly file: ClusterFile; readonly nodes: readonly string[] };
    readonly reply: { readonly made: boolean };
  };
  /**
   * Adds a node that joins a running cluster at its first start. `made` is false if an identical one already exists.
   */
  join: {
    readonly request: { readonly location: string; readonly node: ClusterFileNode; readonly joining: Joining };
    readonly reply: { readonly made: boolean };
  };
  /**
   * Sets the hosts that the nodes advertise from their next start on. Local nodes whose host changes must be stopped.
   */
  readdress: {
    readonly request: { readonly location: string; readonly nodes: readonly ClusterFileNode[] };
    readonly reply: object;
  };
  /** Removes a stopped node, or all nodes if `name` is absent. `data` allows removing nodes that may hold data. */
  remove: {
    readonly request: { readonly location: string; readonly name?: string | undefined; readonly data: boolean };
    readonly reply: object;
  };
  /** Replies once the process has been spawned. */
  start: { readonly request: NodeRef; readonly reply: NodeReport };
  /** Replies once the process has exited. The process is killed if a graceful stop takes too long. */
  stop: { readonly request: NodeRef; readonly reply: NodeReport };
  /** Kills the process, and replies once it has exited. */
  kill: { readonly request: NodeRef; readonly reply: NodeReport };
  logs: { readonly request: NodeRef; readonly reply: { readonly text: string } };
  /**
   * Stops the agent after the reply. With `nodes`, all nodes are stopped first, and the next agent starts them again.
   */
  shutdown: { readonly request: { readonly nodes: boolean }; readonly reply: { readonly stopped: number } };
}
export type AgentCall = keyof AgentCalls;

const nodeRef = z.strictObject({ location: nameSchema, name: nameSchema });

/** The schemas that validate requests. */
export const requestSchemas: { readonly [Call in AgentCall]: z.ZodType<AgentCalls[Call]["request"]> } = {
  list: z.strictObject({}),
  add: z.strictObject({
    location: nameSchema,
    file: clusterFileSchema,
    nodes: z.array(nameSchema).min(1).max(NODES_PER_HOST_MAX),
  }),
  join: z.strictObject({
    location: nameSchema,
    node: nodeSchema,
    joining: z.strictObject({ join: socketSchema, token: z.string().min(1).max(TOKEN_CHARACTERS_MAX).optional() }),
  }),
  readdress: z.strictObject({ location: nameSchema, nodes: z.array(nodeSchema).min(1).max(NODES_MAX) }),
  remove: z.strictObject({ location: nameSchema, name: nameSchema.optional(), data: z.boolean() }),
  start: nodeRef,
  stop: nodeRef,
  kill: nodeRef,
  logs: nodeRef,
  shutdown: z.strictObject({ nodes: z.boolean() }),
};
