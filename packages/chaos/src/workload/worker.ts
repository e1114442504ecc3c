import { setTimeout as sleep } from "node:timers/promises";
import type { ConnectionOptions } from "node:tls";
import type { Operation } from "@sherd/sim/checkers";
import type { Random } from "@sherd/sim/world";
import type { NodeSpec } from "@sherd/testkit";
import type { Caller } from "../clients/index.ts";
import { BACK_OFF_MS, PIPELINE_MAX } from "../limits.ts";
import { argsOf, recordReply } from "./commands.ts";
import type { Gaps } from "./gaps.ts";
import type { KeyPool, LiveKey } from "./key-pool.ts";
import { chooseOperation } from "./operations.ts";
import type { Recorder } from "./recorder.ts";

/** The state that all workers share. */
export interface Workload {
  readonly recorder: Recorder;
  readonly keys: KeyPool;
  readonly gaps: Gaps;
  /** The minimum and maximum time for which a client waits between commands. */
  readonly thinkMs: readonly [number, number];
  readonly nodes: { readonly specs: readonly NodeSpec[]; readonly addressVersion: number };
  readonly tls?: ConnectionOptions;
}

const WRITES: ReadonlySet<Operation["kind"]> = new Set(["set", "mset", "del", "incr", "append"]);

/** One client's loop: send a few commands, wait for their replies, pause for the think time, and repeat. */
export class Worker {
  readonly #name: string;
  readonly #caller: Caller;
  readonly #random: Random;
  readonly #workload: Workload;
  #addressVersion = 0;
  #stopped = false;

  constructor(name: string, caller: Caller, random: Random, workload: Workload) {
    this.#name = name;
    this.#caller = caller;
    this.#random = random;
    this.#workload = workload;
  }

  /** Runs until the worker is stopped. Rejects with a `Violation`. */
  async run(): Promise<void> {
    while (!this.#stopped) {
      const { nodes, thinkMs } = this.#workload;
      if (nodes.addressVersion !== this.#addressVersion) {
        this.#addressVersion = nodes.addressVersion;
        this.#caller.reconnect();
      }
      const reached = await this.#batch();
      await sleep(reached ? this.#random.between(...thinkMs) : BACK_OFF_MS);
    }
  }

  /** Stops sending new commands. */
  stop(): void {
    this.#stopped = true;
  }

  /** Stops the worker and closes its connections. Commands in flight get the outcome `unknown`. */
  close(): void {
    this.#stopped = true;
    this.#caller.close();
  }

  /** Sends one batch of commands. Returns false if none of them was acknowledged. */
  async #batch(): Promise<boolean> {
    const count = this.#caller.keepsOrder ? 1 + this.#random.below(PIPELINE_MAX) : 1;
    const sent: Operation[] = [];
    const calls: Promise<boolean>[] = [];
    for (let at = 0; at < count; at += 1) {
      const { recorder, keys } = this.#workload;
      const key = keys.choose(this.#random, recorder);
      const behind = sent.filter((operation) => operation.key === key.name).slice(-1);
      const planned = chooseOperation(this.#random, key);
      const operation = recorder.begin(this.#name, key.name, planned, behind);
      key.operations += 1;
      sent.push(operation);
      calls.push(this.#call(operation, key));
    }
    return (await Promise.all(calls)).includes(true);
  }

  async #call(operation: Operation, key: LiveKey): Promise<boolean> {
    const { recorder, gaps } = this.#workload;
    const result = await this.#caller.call(operation.key, argsOf(operation));
    if (result.outcome !== "done") {
      if (result.outcome === "unknown") key.unknown += 1;
      recorder.end(operation, result.outcome, `${this.#caller.kind} ${result.why}`);
      recorder.noteFailure(result, operation.beganMs, key.shard);
      return false;
    }
    recordReply(recorder, operation, result.value);
    recorder.end(operation, "done");
    if (WRITES.has(operation.kind)) gaps.acknowledged(key.shard, operation.beganMs, operation.endedMs);
    return true;
  }
}
