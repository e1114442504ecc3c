/** The main module of the node's thread, which runs the same code as `sherd node`. `start.ts` is the other side. */
import { parentPort, workerData } from "node:worker_threads";
import { skipSyncsInThisThread } from "../../platform/syncs.ts";
import { startNode } from "../compose.ts";
import { failureOf } from "../failure.ts";
import { type HostProcess, runNode } from "../node-process.ts";
import type { WorkerData } from "./messages.ts";

const port = parentPort;
if (port === null) throw new Error("worker.ts is the main module of a worker thread");

/** The process events that a worker thread receives. It gets its own errors, but no signals. */
const OWN_EVENTS: ReadonlySet<string> = new Set(["uncaughtException", "unhandledRejection"]);

const host: HostProcess = {
  on: (event, listener) => {
    if (event === "message") port.on("message", listener);
    else if (OWN_EVENTS.has(event)) process.on(event, listener);
  },
  send: (message) => port.postMessage(message),
  failed: (error) => port.postMessage({ kind: "failed", failure: failureOf(error) }),
  // In a worker, `process.exit` stops only the thread, and does so immediately.
  exit: (code) => process.exit(code),
};

const { options } = workerData as WorkerData;
if (options.temporaryCluster !== undefined) skipSyncsInThisThread();
void runNode(options, startNode, host);
