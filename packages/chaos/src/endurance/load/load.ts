import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { outcomeOf } from "@sherd/sim/excuses";
import type { NodeSpec } from "@sherd/testkit";
import { symptomOf } from "../../clients/index.ts";
import type { Sighting } from "../../evidence/index.ts";
import { PROXY } from "../records.ts";

const RETRY_PAUSE_MS = 250;
/** A client gives up after this time, even if the host stalls. Each of its errors needs a cause. */
export const OUTAGE_MS_MAX = 180_000;

/** The plain port of a node or of the proxy. */
export type Address = Pick<NodeSpec, "name" | "host" | "respPort">;

/** The run's side of the load. */
export interface Monitor {
  /** The clock of the incidents. */
  nowMs(): number;
  /** Fails the run later, unless a fault explains the incident. */
  note(sighting: Sighting): void;
  readonly fail: (message: string) => void;
}

/** Without an address, the client may have used any node. */
const clientOf = (address: Address | undefined): Pick<Sighting, "host" | "proxy"> =>
  address?.name === PROXY ? { proxy: PROXY } : { host: address?.name };

export type Call = (...args: (string | Uint8Array)[]) => Promise<RespValue>;

export const textOf = (reply: unknown): string => Buffer.from(reply as Uint8Array).toString();

/** Returns a function that throws error replies. */
export function callsOn(connection: Pick<RespConnection, "call">): Call {
  return async (...args) => {
    const reply = await connection.call(args);
    if (reply instanceof RespError) throw new Error(reply.message);
    return reply;
  };
}

/** Paces the workloads, and counts their steps and their errors. */
export class Load {
  readonly progress: Record<string, number> = {};
  readonly tolerated: Record<string, number> = {};
  readonly fail: (message: string) => void;
  readonly monitor: Monitor;
  readonly #loops: Promise<void>[] = [];
  readonly #checks: (() => Promise<void>)[] = [];
  #isStopped = false;

  constructor(monitor: Monitor) {
    this.monitor = monitor;
    this.fail = monitor.fail;
  }

  count(name: string, steps = 1): void {
    this.progress[name] = (this.progress[name] ?? 0) + steps;
  }

  tolerate(name: string): void {
    this.tolerated[name] = (this.tolerated[name] ?? 0) + 1;
  }

  /** Has the error judged, unless no fault can cause it. Returns false in that case. */
  note(error: unknown, address: Address | undefined, fromMs: number): boolean {
    const symptom = symptomOf(error);
    if (symptom === undefined || ("error" in symptom && outcomeOf(symptom.error, ["faults"]) === undefined))
      return false;
    this.monitor.note({ ...symptom, ...clientOf(address), fromMs, untilMs: this.monitor.nowMs() });
    return true;
  }

  /** Repeats an action during a failover, so it may take effect more than once. */
  async retry<T>(address: Address | undefined, action: () => Promise<T>): Promise<T> {
    for (const deadlineMs = performance.now() + OUTAGE_MS_MAX; ; await sleep(RETRY_PAUSE_MS)) {
      const fromMs = this.monitor.nowMs();
      try {
        return await action();
      } catch (error) {
        if (!this.note(error, address, fromMs) || performance.now() > deadlineMs) throw error;
      }
    }
  }

  /** Returns a client that retries, and keeps its connection for as long as the node runs. */
  connect(address: Address): Call {
    const { host, respPort: port } = address;
    let connection: RespConnection | undefined;
    return (...args) =>
      this.retry(address, () => {
        if (connection?.usable !== true) connection = new RespConnection({ host, port, replyTimeoutMs: OUTAGE_MS_MAX });
        return callsOn(connection)(...args);
      });
  }

  /** Starts a step in each period, or when the previous step has ended. `step` gets the number of its earlier calls. */
  repeat(name: string, periodMs: number, step: (round: number) => Promise<unknown>): void {
    const run = async (): Promise<void> => {
      for (let round = 0; !this.#isStopped; round += 1) {
        await step(round).then(
          () => this.count(name),
          (error: unknown) => this.fail(`${name}: ${String(error)}`),
        );
        await sleep(periodMs - (performance.now() % periodMs) + 1);
      }
    };
    this.count(name, 0);
    this.#loops.push(run());
  }

  /** `stop` runs the check when all steps have ended. */
  atEnd(check: () => Promise<void>): void {
    this.#checks.push(check);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
    for (const check of this.#checks) await check();
  }
}
