import type { NodeStatus } from "../../core/node/index.ts";
import type { Failure } from "../failure.ts";
import type { NodeOptions } from "../node-process.ts";

export interface WorkerData {
  readonly options: NodeOptions;
}

/** A message from the program's thread to the node's thread. */
export type ToWorker =
  | { readonly kind: "stop"; readonly transferFirst: boolean }
  | { readonly kind: "status"; readonly id: number };

/** A message from the node's thread to the program's thread. */
export type FromWorker =
  | { readonly kind: "heartbeat" | "listening" | "ready" }
  | { readonly kind: "status"; readonly id: number; readonly status: NodeStatus }
  | { readonly kind: "failed"; readonly failure: Failure };
