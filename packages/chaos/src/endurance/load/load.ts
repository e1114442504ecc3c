import { setTimeout as sleep } from "node:timers/promises";
import { ClientError, RespConnection, RespError, type RespValue } from "@sherd/client";
import type { NodeSpec } from "@sherd/testkit";

/** The replies that the manual allows during a failover, and the errors of a killed node's sockets. */
const TRANSIENT = /\b(TRYAGAIN|CLUSTERDOWN|LOADING|INDETERMINATE|ECONNREFUSED|ECONNRESET|EPIPE)\b/;
const CLIENT_TRANSIENT = /^SHERD_CLIENT_(CONNECT|LOST|UNAVAILABLE|DEADLINE|INDETERMINATE|NO_SLOTS)$/;
const RETRY_PAUSE_MS = 250;
/** No failover takes this long, even on a busy host. */
export const OUTAGE_MS_MAX = 180_000;

/** The plain port of a node or of the proxy. */
export type Address = Pick<NodeSpec, "host" | "respPort">;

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
  readonly #loops: Promise<void>[] = [];
  readonly #checks: (() => Promise<void>)[] = [];
  #isStopped = false;

  constructor(fail: (message: string) => void) {
    this.fail = fail;
  }

  count(name: string, steps = 1): void {
    this.progress[name] = (this.progress[name] ?? 0) + steps;
  }

  tolerate(name: string): void {
    this.tolerated[name] = (this.tolerated[name] ?? 0) + 1;
  }

  /** Counts an error if a failover explains it, and returns whether it does. */
  excuses(error: unknown): boolean {
    const name =
      error instanceof ClientError ? CLIENT_TRANSIENT.exec(error.code)?.[0] : TRANSIENT.exec(String(error))?.[0];
    if (name !== undefined) this.tolerate(name);
    return name !== undefined;
  }

  /** Repeats an action during a failover, so it may take effect more than once. */
  async retry<T>(action: () => Promise<T>): Promise<T> {
    for (const deadlineMs = performance.now() + OUTAGE_MS_MAX; ; await sleep(RETRY_PAUSE_MS)) {
      try {
        return await action();
      } catch (error) {
        if (!this.excuses(error) || performance.now() > deadlineMs) throw error;
      }
    }
  }

  /** Returns a client that retries, and keeps its connection for as long as the node runs. */
  connect({ host, respPort: port }: Address): Call {
    let connection: RespConnection | undefined;
    return (...args) =>
      this.retry(() => {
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
