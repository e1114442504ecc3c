import type { NodeStatus } from "../../core/node/index.ts";
import type { NodeOptions } from "../node-process.ts";

/** The error that stopped a node, as plain data, because an error's class is lost between threads. */
export interface Failure {
  /** The code of a `SherdError`. Undefined for any other error, which indicates a bug. */
  readonly code: string | undefined;
  /** The message. For a `SherdError`, it is only the detail, without code and advice. */
  readonly text: string;
  readonly stack: string | undefined;
}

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
