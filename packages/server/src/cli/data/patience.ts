import { setTimeout as sleep } from "node:timers/promises";
import { ClientError, clientErrorCatalogue, RespError } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { sentence } from "../target/types.ts";
import { NOTICE_INTERVAL_MS, RETRY_DELAY_MS } from "./limits.ts";

export interface PatienceOptions {
  /** How long a store may be unavailable before the transfer fails. */
  readonly timeoutMs: number;
  /** Receives a line for the user while the store is unavailable. */
  readonly notify: (line: string) => void;
}

const TRANSIENT_KINDS: ReadonlySet<string> = new Set([
  "INDETERMINATE",
  "CLUSTERDOWN",
  "TRYAGAIN",
  "LOADING",
  "MASTERDOWN",
  "BUSY",
]);

/** Why the store is unavailable, judging by a reply, the replies of a pipeline, or an error. Undefined: it is available. */
export function outageOf(outcome: unknown): string | undefined {
  if (Array.isArray(outcome)) {
    return outcome.map((one) => (Array.isArray(one) ? undefined : outageOf(one))).find((cause) => cause !== undefined);
  }
  if (outcome instanceof RespError) return TRANSIENT_KINDS.has(outcome.kind) ? outcome.message : undefined;
  if (!(outcome instanceof ClientError) || outcome.code === "SHERD_CLIENT_CLOSED") return undefined;
  // The catalogue's advice is meant for programs that use the client library.
  return outcome.message.replace(clientErrorCatalogue[outcome.code], "").trim();
}

/** Retries idempotent requests while one store is unavailable, tells the user about it, and gives up after the timeout. */
export class Patience {
  readonly #name: string;
  readonly #options: PatienceOptions;
  #noticedAtMs = Number.NEGATIVE_INFINITY;
  /** Once one request has timed out, all fail: otherwise each queued request would wait for its own timeout. */
  #failure: SherdError | undefined;

  constructor(name: string, options: PatienceOptions) {
    this.#name = name;
    this.#options = options;
  }

  /** The timeout starts at the first failure, because before that this process itself may have been suspended. */
  async run<T>(send: () => Promise<T>): Promise<T> {
    let deadlineMs: number | undefined;
    while (this.#failure === undefined) {
      let cause: string | undefined;
      try {
        const reply = await send();
        cause = outageOf(reply);
        if (cause === undefined) return reply;
      } catch (error) {
        cause = outageOf(error);
        if (cause === undefined) throw error;
      }
      deadlineMs ??= performance.now() + this.#options.timeoutMs;
      await this.#wait(sentence(cause), deadlineMs);
    }
    throw this.#failure;
  }

  async #wait(cause: string, deadlineMs: number): Promise<void> {
    const nowMs = performance.now();
    if (nowMs >= deadlineMs) {
      const detail =
        `${this.#name} was unavailable for ${this.#options.timeoutMs / 1000} s: ${cause} ` +
        "Check that its servers are running. In sherd, each shard needs a quorum of its replicas, and `sherd status` shows which nodes are down. " +
        "Then run the command again, or wait longer with --timeout.";
      this.#failure ??= new SherdError("SHERD_OPERATION_FAILED", detail);
      return;
    }
    if (nowMs - this.#noticedAtMs >= NOTICE_INTERVAL_MS) {
      this.#noticedAtMs = nowMs;
      const seconds = Math.ceil((deadlineMs - nowMs) / 1000);
      this.#options.notify(`waiting up to ${seconds} s for ${this.#name}: ${cause}\n`);
    }
    await sleep(RETRY_DELAY_MS);
  }
}
