import { z } from "zod";
import { NODES_MAX } from "../../core/base/index.ts";
import type { NodeAddresses } from "../../core/cluster/index.ts";
import { type ClusterFile, type ClusterFileNode, clusterFileSchema, nameSchema, nodeSchema } from "../cluster-file.ts";
import { socketSchema } from "../settings/index.ts";
import type { Joining } from "./location.ts";

/** Of the daemon, unless another one is given. */
export const MACHINE_PORT = 7_940;

/** The longest request: a cluster file with as many nodes as a cluster may have is a fifth of it. */
export const REQUEST_BYTES_MAX: number = 256 * 1_024;
/** The longest answer: a report of as many nodes as a machine may have. */
export const ANSWER_BYTES_MAX: number = 16 * 1_024 * 1_024;
/** Of people and scripts. Further ones are closed. */
export const CONNECTIONS_MAX = 64;
/** Nodes of all clusters: each is a process with a cache and threads of its own. */
export const NODES_PER_MACHINE_MAX = 256;
const TOKEN_CHARACTERS_MAX = 256;
/** Of the end of a node's log that is sent. */
export const LOG_BYTES_SHOWN_MAX: number = 256 * 1_024;

export type NodeState =
  /** Its process runs, and does not serve yet. */
  | "starting"
  /** Its process runs, and `problem` says what an operator has to do before it can serve. */
  | "waiting"
  | "ready"
  /** Its process runs, and its event loop stands still. */
  | "hangs"
  | "stopping"
  | "stopped"
  /** It refused to start; starting it again changes nothing until the reason is put right. */
  | "refused"
  /** It ended by itself, and is about to be started again. */
  | "ended";

/** Why a node cannot be removed from its machine; undefined: it can. `data`: what it holds may go. */
export function keptBecause({ state, begun }: Pick<NodeReport, "state" | "begun">, data: boolean): string | undefined {
  if (state !== "stopped" && state !== "refused") return `is ${state}`;
  return begun && !data ? "holds data" : undefined;
}

export interface NodeReport {
  readonly name: string;
  readonly addresses: NodeAddresses;
  readonly state: NodeState;
  /** Of its process, if there is one. */
  readonly pid?: number | undefined;
  /** It has met the others of its cluster, and may hold data. */
  readonly begun: boolean;
  /** It was removed from its cluster and does not run. */
  readonly removed?: true;
  /** Times in a row that it ended before it had served for a while. */
  readonly failures: number;
  /** What it waits for; or how it ended last, if by itself, and what it said. */
  readonly problem?: string | undefined;
}

/** What a machine has of a cluster. */
export interface HostedCluster {
  /** Its folder in the storage directory. */
  readonly location: string;
  /** Undefined: its nodes have all joined a cluster that was there before them. */
  readonly file?: ClusterFile | undefined;
  readonly nodes: readonly NodeReport[];
}

export interface MachineReport {
  /** Drawn at every start of the daemon: tells whether two addresses lead to the same one. */
  readonly id: string;
  readonly version: string;
  readonly clusters: readonly HostedCluster[];
}

/** Which node is meant. */
export interface NodePlace {
  readonly location: string;
  readonly name: string;
}

/** Everything that a daemon can be asked, with its answers. */
export interface MachineCalls {
  list: { readonly ask: Record<string, never>; readonly answer: MachineReport };
  /** Makes the folder for these nodes of the cluster; they are not started. `made`: false if it is there, with the same. */
  add: {
    readonly ask: { readonly location: string; readonly file: ClusterFile; readonly nodes: readonly string[] };
    readonly answer: { readonly made: boolean };
  };
  /** Makes room for a node that joins a running cluster at its first start. `made`: as with `add`. */
  join: {
    readonly ask: { readonly location: string; readonly node: ClusterFileNode; readonly joining: Joining };
    readonly answer: { readonly made: boolean };
  };
  /** Where nodes of the cluster are reached from their next start on. Those of this machine that move must not run. */
  readdress: {
    readonly ask: { readonly location: string; readonly nodes: readonly ClusterFileNode[] };
    readonly answer: object;
  };
  /** Removes a node that does not run, or without `name` all of them. `data`: also if there may be data. */
  remove: {
    readonly ask: { readonly location: string; readonly name?: string | undefined; readonly data: boolean };
    readonly answer: object;
  };
  /** Answered when its process is on the way. */
  start: { readonly ask: NodePlace; readonly answer: NodeReport };
  /** Answered when it has ended: on its own terms, or killed if that takes too long. */
  stop: { readonly ask: NodePlace; readonly answer: NodeReport };
  /** Answered when it has ended, at once. */
  kill: { readonly ask: NodePlace; readonly answer: NodeReport };
  logs: { readonly ask: NodePlace; readonly answer: { readonly text: string } };
  /** Ends the daemon after the answer. `nodes`: and all nodes before it. They are started with the next daemon. */
  shutdown: { readonly ask: { readonly nodes: boolean }; readonly answer: { readonly stopped: number } };
}
export type MachineCall = keyof MachineCalls;

const place = z.strictObject({ location: nameSchema, name: nameSchema });

/** What is let in. */
export const asks: { readonly [Call in MachineCall]: z.ZodType<MachineCalls[Call]["ask"]> } = {
  list: z.strictObject({}),
  add: z.strictObject({
    location: nameSchema,
    file: clusterFileSchema,
    nodes: z.array(nameSchema).min(1).max(NODES_PER_MACHINE_MAX),
  }),
  join: z.strictObject({
    location: nameSchema,
    node: nodeSchema,
    joining: z.strictObject({ join: socketSchema, token: z.string().min(1).max(TOKEN_CHARACTERS_MAX).optional() }),
  }),
  readdress: z.strictObject({ location: nameSchema, nodes: z.array(nodeSchema).min(1).max(NODES_MAX) }),
  remove: z.strictObject({ location: nameSchema, name: nameSchema.optional(), data: z.boolean() }),
  start: place,
  stop: place,
  kill: place,
  logs: place,
  shutdown: z.strictObject({ nodes: z.boolean() }),
};
