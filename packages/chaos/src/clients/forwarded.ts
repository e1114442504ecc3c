import type { ConnectionOptions } from "node:tls";
import { RespConnection } from "@sherd/client";
import type { Random } from "@sherd/sim/world";
import type { NodeSpec } from "@sherd/testkit";
import { type AttemptResult, type Caller, classifyClientError, classifyReply } from "./caller.ts";
import { CONNECT_TIMEOUT_MS } from "./cluster-caller.ts";

/** The probability that the caller switches to a random node before a command. */
const MOVE_PROBABILITY = 0.01;

/** A standalone (non-cluster) client: one connection to the RESP port of any node, which forwards the commands. */
export class ForwardedCaller implements Caller {
  readonly kind = "forwarded";
  readonly keepsOrder = true;
  readonly #nodes: () => readonly NodeSpec[];
  readonly #random: Random;
  readonly #replyTimeoutMs: number;
  readonly #tls: ConnectionOptions | undefined;
  #connection: RespConnection | undefined;
  #nodeName: string | undefined;
  #inflight = 0;

  /** `nodes` returns the nodes' current addresses. */
  constructor(nodes: () => readonly NodeSpec[], random: Random, replyTimeoutMs: number, tls?: ConnectionOptions) {
    this.#nodes = nodes;
    this.#random = random;
    this.#replyTimeoutMs = replyTimeoutMs;
    this.#tls = tls;
  }

  async call(_key: string, args: readonly string[]): Promise<AttemptResult> {
    const connection = this.#open();
    const host = this.#nodeName;
    this.#inflight += 1;
    try {
      const result = await connection.call(args).then(classifyReply, classifyClientError);
      return result.outcome === "done" ? result : { ...result, host };
    } finally {
      this.#inflight -= 1;
    }
  }

  reconnect(): void {
    this.close();
  }

  close(): void {
    this.#connection?.destroy();
    this.#connection = undefined;
  }

  #open(): RespConnection {
    // Switch only when nothing is in flight. Pipelined commands keep their order only on a single connection.
    if (this.#inflight === 0 && this.#random.chance(MOVE_PROBABILITY)) this.close();
    if (this.#connection === undefined || (this.#connection.closed && this.#inflight === 0)) {
      const { name, host, respPort } = this.#random.pick(this.#nodes());
      this.#nodeName = name;
      this.#connection = new RespConnection({
        host,
        port: respPort,
        tls: this.#tls,
        replyTimeoutMs: this.#replyTimeoutMs,
        connectTimeoutMs: CONNECT_TIMEOUT_MS,
      });
    }
    return this.#connection;
  }
}
