import { setTimeout as sleep } from "node:timers/promises";
import { ClientError, clientErrorCatalogue, RespError } from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";
import { sentence } from "../../../remote/types.ts";
import { NOTICE_INTERVAL_MS, OUTAGE_CHECK_MS, RETRY_DELAY_MS, SILENCE_MS } from "../limits.ts";

export interface RetryOptions {
  /** How long a store may be unavailable before the transfer fails. */
  readonly timeoutMs: number;
  /** Receives a line for the user: a warning, or a notice that the store is unavailable. */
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

/**
 * Returns why the store is unavailable, judging by a reply, the replies of a pipeline, or an error. Returns undefined
 * if they show no outage.
 */
export function outageOf(outcome: unknown): string | undefined {
  if (Array.isArray(outcome)) {
    return outcome.map((one) => (Array.isArray(one) ? undefined : outageOf(one))).find((cause) => cause !== undefined);
  }
  if (outcome instanceof RespError) {
    const isTransient = TRANSIENT_KINDS.has(outcome.kind) || outcome.message.startsWith("ERR max number of clients");
    return isTransient ? outcome.message : undefined;
  }
  if (!(outcome instanceof ClientError) || outcome.code === "SHERD_CLIENT_CLOSED") return undefined;
  // The catalogue's advice is meant for programs that use the client library.
  return outcome.message.replace(clientErrorCatalogue[outcome.code], "").trim();
}

function adviceOn(cause: string): string {
  if (cause.includes("SHERD_APPLY_FAILED")) return "Bring the stopped shard back.";
  if (/\bLOADING\b/.test(cause)) return "Wait until it has loaded its data.";
  return (
    "Check that its servers are running. In sherd, each shard needs a quorum of its replicas, and `sherd status` shows which nodes are down. " +
    "If they are lost for good, see `sherd cluster recover`."
  );
}

/** A store was unavailable for the whole timeout. */
export class OutageTimeout extends SherdError {}

/** A request that has not succeeded yet. Times are on the clock of `Retrier`. */
interface PendingRequest {
  readonly sentAtMs: number;
  readonly reject: (error: SherdError) => void;
  /** The time of its first failure and the cause of its latest one. */
  outage?: { readonly sinceMs: number; readonly cause: string };
}

/**
 * Retries idempotent requests while one store is unavailable, tells the user about it, and gives up after the timeout.
 */
export class Retrier {
  readonly #name: string;
  readonly #options: RetryOptions;
  readonly #pending: Set<PendingRequest> = new Set();
  #timer: NodeJS.Timeout | undefined;
  /** Advances with the timer's ticks, so that time during which this process was suspended does not count. */
  #clockMs = 0;
  #repliedAtMs = 0;
  #noticedAtMs = Number.NEGATIVE_INFINITY;
  /** Once one request has timed out, all fail: otherwise each queued request would wait for its own timeout. */
  #failure: SherdError | undefined;

  constructor(name: string, options: RetryOptions) {
    this.#name = name;
    this.#options = options;
  }

  get notify(): RetryOptions["notify"] {
    return this.#options.notify;
  }

  /** Rejects at the timeout even if an attempt is still in flight. The caller then has to close its connection. */
  run<T>(send: () => Promise<T>): Promise<T> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      const request: PendingRequest = { sentAtMs: this.#clockMs, reject };
      this.#pending.add(request);
      this.#timer ??= setInterval(() => this.#tick(), OUTAGE_CHECK_MS).unref();
      this.#retry(request, send).then(resolve, reject);
    });
  }

  async #retry<T>(request: PendingRequest, send: () => Promise<T>): Promise<T> {
    try {
      while (this.#failure === undefined) {
        let cause: string | undefined;
        try {
          const reply = await send();
          cause = outageOf(reply);
          if (cause === undefined) {
            this.#repliedAtMs = this.#clockMs;
            return reply;
          }
        } catch (error) {
          cause = outageOf(error);
          if (cause === undefined) throw error;
        }
        request.outage = { sinceMs: request.outage?.sinceMs ?? this.#clockMs, cause: sentence(cause) };
        this.#check(request);
        await sleep(RETRY_DELAY_MS);
      }
      throw this.#failure;
    } finally {
      this.#pending.delete(request);
    }
  }

  #tick(): void {
    this.#clockMs += OUTAGE_CHECK_MS;
    for (const request of this.#pending) this.#check(request);
    if (this.#pending.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** A request that only waits behind others is no outage, as long as the store replies to those. */
  #check({ sentAtMs, outage }: PendingRequest): void {
    if (this.#failure !== undefined) return;
    const silentMs = this.#clockMs - Math.max(sentAtMs, this.#repliedAtMs);
    if (outage !== undefined) this.#unavailable(outage.cause, this.#clockMs - outage.sinceMs);
    else if (silentMs >= SILENCE_MS) this.#unavailable("it does not reply.", silentMs);
  }

  #unavailable(cause: string, elapsedMs: number): void {
    const { timeoutMs, notify } = this.#options;
    if (elapsedMs >= timeoutMs) {
      const detail =
        `${this.#name} was unavailable for ${timeoutMs / 1000} s: ${cause} ${adviceOn(cause)} ` +
        "Then run the command again, or wait longer with --timeout.";
      this.#failure = new OutageTimeout("SHERD_OPERATION_FAILED", detail);
      for (const { reject } of this.#pending) reject(this.#failure);
    } else if (this.#clockMs - this.#noticedAtMs >= NOTICE_INTERVAL_MS) {
      this.#noticedAtMs = this.#clockMs;
      notify(`waiting up to ${Math.ceil((timeoutMs - elapsedMs) / 1000)} s for ${this.#name}: ${cause}\n`);
    }
  }
}
