import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { type LatencySummary, type ProcessCluster, SHERD_CLI, SherdProcess, summarizeLatencies } from "@sherd/testkit";
import { measureProgram } from "../import/programs.ts";
import { withCluster } from "../with-cluster.ts";

const SAMPLE_MS = 200;

async function call(cluster: ProcessCluster, ...command: string[]): Promise<RespValue> {
  const connection = await RespConnection.open({ host: cluster.firstNode.host, port: cluster.firstNode.respPort });
  const reply = await connection.call(command).finally(() => connection.close());
  if (reply instanceof RespError) throw new Error(`${command.join(" ")} failed: ${reply.message}`);
  return reply;
}

/** A `sherd backup --follow` with a new destination in the cluster's directory. */
export class Archiver {
  readonly destination: string;
  readonly process: SherdProcess;
  readonly #cluster: ProcessCluster;

  /** Calls `use` once the base is complete. Afterwards, the nodes keep no log for the archive. */
  static async during<Result>(cluster: ProcessCluster, use: (archiver: Archiver) => Promise<Result>): Promise<Result> {
    const archiver = new Archiver(cluster);
    try {
      while (!archiver.process.output.includes("completed a base")) await archiver.#pause();
      return await use(archiver);
    } finally {
      await archiver.process.signal("SIGKILL");
      await call(cluster, "SHERD.ARCHIVE", "FORGET");
    }
  }

  private constructor(cluster: ProcessCluster) {
    this.#cluster = cluster;
    this.destination = mkdtempSync(join(cluster.directory, "archive-"));
    const port = String(cluster.firstNode.respPort);
    this.process = new SherdProcess(["backup", this.destination, "--follow", "--port", port]);
  }

  /** Samples the age of the newest restorable time until all of `write` is restorable. */
  async lagDuring<Result>(write: () => Promise<Result>): Promise<{ result: Result; lag: LatencySummary }> {
    const startMs = Date.now();
    await this.#lagsUntil(() => startMs);
    let endMs = Number.POSITIVE_INFINITY;
    const writing = write().finally(() => (endMs = Date.now()));
    const [result, lagsMs] = await Promise.all([writing, this.#lagsUntil(() => endMs)]);
    return { result, lag: summarizeLatencies(lagsMs) };
  }

  /** Restores the newest time into a new cluster of one node, checks the number of keys, and returns the seconds. */
  async restore(): Promise<number> {
    const { output } = this.process;
    if (output.split("copying a base").length > 2)
      throw new Error(`a second base would shorten the replay:\n${output}`);
    const keys = Number(await call(this.#cluster, "DBSIZE"));
    return withCluster({ nodes: 1 }, async (target) => {
      const port = String(target.firstNode.respPort);
      const cost = await measureProgram(process.execPath, [SHERD_CLI, "restore", this.destination, "--port", port]);
      const restored = Number(await call(target, "DBSIZE"));
      if (restored !== keys) throw new Error(`${restored} keys were restored instead of ${keys}`);
      return cost.seconds;
    });
  }

  async #lagsUntil(timeMs: () => number): Promise<number[]> {
    const { host, httpPort } = this.#cluster.firstNode;
    for (const lagsMs: number[] = []; ; await this.#pause()) {
      const response = await fetch(`http://${host}:${httpPort}/status`);
      const { restorableToMs = 0 } = (await response.json()) as { restorableToMs?: number };
      lagsMs.push(Date.now() - restorableToMs);
      if (restorableToMs > timeMs()) return lagsMs;
    }
  }

  async #pause(): Promise<void> {
    if (!this.process.running) throw new Error(`the archiver has ended:\n${this.process.output}`);
    await sleep(SAMPLE_MS);
  }
}
