import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "@sherd/sim/world";
import type { NodeSpec } from "@sherd/testkit";
import { type Caller, ForwardedCaller } from "../clients/index.ts";
import { WAIT_MS_MAX } from "../limits.ts";
import type { Workload } from "./worker.ts";

const INTERVAL_MS = 250;

/**
 * Writes to each shard through each node, on connections of their own. All other clients can be waiting for one failed
 * node, so only these writes show whether a shard is available.
 */
export class Probes {
  readonly #workload: Workload;
  readonly #probes: readonly { readonly caller: Caller; readonly shard: number }[];
  #isStopped = false;

  constructor(workload: Workload, random: Random) {
    const { nodes, keys } = workload;
    this.#workload = workload;
    this.#probes = nodes.specs.flatMap((_, at) =>
      Array.from({ length: keys.shardCount }, (_, shard) => ({
        caller: new ForwardedCaller(() => [nodes.specs[at] as NodeSpec], random, WAIT_MS_MAX),
        shard,
      })),
    );
  }

  /** Runs until the probes are stopped. Rejects with a `Violation`. */
  async run(): Promise<void> {
    await Promise.all(this.#probes.map(({ caller, shard }) => this.#probe(caller, shard)));
  }

  stop(): void {
    this.#isStopped = true;
  }

  close(): void {
    this.stop();
    for (const { caller } of this.#probes) caller.close();
  }

  async #probe(caller: Caller, shard: number): Promise<void> {
    const { recorder, keys, gaps } = this.#workload;
    const key = `{${keys.live(shard, "register").name}}:probe`;
    for (; !this.#isStopped; await sleep(INTERVAL_MS)) {
      const beganMs = recorder.nowMs;
      const result = await caller.call(key, ["SET", key, "1"]);
      if (result.outcome === "done") gaps.acknowledged(shard, beganMs, recorder.nowMs);
      else recorder.noteFailure(result, beganMs, shard);
    }
  }
}
