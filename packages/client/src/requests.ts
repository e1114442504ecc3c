import { Aborted, errorFromReply, PartialFailure } from "./call-errors.ts";
import type { CommandResult } from "./connection.ts";
import { ClientError, type Outcome } from "./errors.ts";
import type { CallEnd, Hooks } from "./hooks.ts";
import { OptionNames } from "./options.ts";
import { checkArguments } from "./protocol/encode.ts";
import { RespError, type RespValue } from "./protocol/index.ts";
import { Call, type Request, type Router } from "./routing/index.ts";
import { onAbort } from "./signals.ts";
import { TransactionLock } from "./transaction-lock.ts";

/**
 * Options that every call accepts.
 *
 * @example
 * ```ts
 * const controller = new AbortController();
 * await client.get("greeting", { timeoutMs: 500, signal: controller.signal });
 * ```
 */
export interface CallOptions {
  /** Aborting the signal makes the call reject with `Aborted`. A write that was already sent may still take effect. */
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds until the call fails with `Timeout` or `Unavailable`. The default is the client's `timeoutMs`. */
  readonly timeoutMs?: number | undefined;
}

export const CALL_OPTIONS: OptionNames<CallOptions> = new OptionNames<CallOptions>("CallOptions", {
  timeoutMs: true,
  signal: true,
});

/** Maximum number of keys that a multi-key call submits at a time. */
const CONCURRENT_KEYS_MAX = 4_096;

/** Wraps the router's callback interface in promises, and adds abort signals and tracing hooks. */
export class Requests {
  readonly router: Router;
  readonly timeoutMs: number;
  /** Whether a plain array as an argument of a command is an error. */
  readonly strict: boolean;
  readonly transactionLock: TransactionLock = new TransactionLock();
  readonly #hooks: Hooks;

  constructor(router: Router, timeoutMs: number, hooks: Hooks, strict: boolean) {
    this.router = router;
    this.timeoutMs = timeoutMs;
    this.strict = strict;
    this.#hooks = hooks;
  }

  /**
   * Submits a request and resolves with `decode(reply)`. If `decode` throws, the promise rejects with that error. A call
   * that has more options than `CallOptions` passes their `names`.
   */
  run<T>(
    request: Request,
    decode: (reply: RespValue) => T,
    options?: CallOptions,
    names: OptionNames<CallOptions> = CALL_OPTIONS,
  ): Promise<T> {
    return new Promise((resolve, reject) => {
      if (options !== undefined) names.check(options);
      // A call is encoded only when it is sent, which is too late to reject it without disturbing other calls.
      checkArguments(request.args);
      if (request.transaction !== undefined) for (const args of request.transaction) checkArguments(args);
      const onCallEnd = this.#hooks.onCall === undefined ? undefined : this.#notifyCallStart(request);
      const call = new Call(request, options?.timeoutMs ?? this.timeoutMs, (result) => {
        call.cleanup?.();
        if (onCallEnd !== undefined || result instanceof ClientError || result instanceof RespError) {
          const error = errorOf(result, call);
          onCallEnd?.(endOf(call, error));
          if (error !== undefined) return reject(error);
        }
        try {
          resolve(decode(result as RespValue));
        } catch (thrown) {
          reject(thrown as Error);
        }
      });
      if (options?.signal === undefined) this.router.submit(call);
      else this.#submitAbortable(call, options.signal);
    });
  }

  /**
   * Calls `call` for each item, with bounded concurrency. Rejects with `PartialFailure` if any call fails. The options
   * are only checked, so that a mistake also shows without items.
   */
  async runForEach<I, T>(
    items: readonly I[],
    call: (item: I) => Promise<T>,
    options: CallOptions | undefined,
    names: OptionNames<CallOptions> = CALL_OPTIONS,
  ): Promise<T[]> {
    names.check(options);
    const results: T[] = new Array(items.length);
    const errors = new Map<number, ClientError>();
    const one = async (at: number): Promise<void> => {
      try {
        results[at] = await call(items[at] as I);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        errors.set(at, error);
      }
    };
    const { router } = this;
    await router.keepOpenDuring(async () => {
      for (let from = 0; from < items.length; from += CONCURRENT_KEYS_MAX) {
        // If there is room, nothing is awaited here, so that the caller's next call does not overtake the first keys.
        while (!router.hasRoomForCalls) await router.waitUntil(() => router.hasRoomForCalls);
        const count = Math.min(CONCURRENT_KEYS_MAX, items.length - from);
        await Promise.all(Array.from({ length: count }, (_, at) => one(from + at)));
      }
    });
    if (errors.size > 0) throw new PartialFailure(errors, results);
    return results;
  }

  #submitAbortable(call: Call, signal: AbortSignal): void {
    const errorOf = (outcome: Outcome): Aborted =>
      new Aborted(outcome, "The call was aborted.", { ...call.context, cause: signal.reason });
    if (signal.aborted) return call.done(errorOf("not-done"));
    call.cleanup = onAbort(signal, () => this.router.abandon(call, errorOf));
    this.router.submit(call);
  }

  #notifyCallStart({ args, transaction }: Request): ((end: CallEnd) => void) | undefined {
    const { onCall } = this.#hooks;
    if (onCall === undefined) return undefined;
    const name = transaction === undefined ? String(args[0]) : "MULTI";
    return onCall(name, { "db.system.name": "sherd", "db.operation.name": name });
  }
}

function errorOf(result: CommandResult, call: Call): ClientError | undefined {
  if (result instanceof ClientError) return result;
  return result instanceof RespError ? errorFromReply(result, call.context) : undefined;
}

function endOf({ node, attempt }: Call, error: ClientError | undefined): CallEnd {
  const attributes = {
    ...(node !== undefined && { "server.address": node.host, "server.port": node.port }),
    ...(error !== undefined && { "error.type": error.name }),
  };
  return { error, attributes, attempts: attempt };
}
