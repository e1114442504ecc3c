/** The thread of a `QuietClient`. */
import { parentPort, workerData } from "node:worker_threads";
import { Bystanders, type LatencySummary } from "@sherd/testkit";
import { HOST } from "../redis/load.ts";

export type QuietOrder = "reset" | "stop";

export interface QuietReport extends LatencySummary {
  readonly errors: readonly string[];
}

const bystanders = new Bystanders([{ host: HOST, respPort: workerData as number }], 1);

async function obey(order: QuietOrder): Promise<void> {
  if (order === "reset") return void bystanders.takeLatencies();
  await bystanders.stop();
  const errors = [...bystanders.wrong, ...bystanders.refused.keys()];
  parentPort?.postMessage({ ...bystanders.takeLatencies(), errors } satisfies QuietReport);
}

parentPort?.on("message", (order: QuietOrder) => void obey(order));
parentPort?.postMessage("started");
