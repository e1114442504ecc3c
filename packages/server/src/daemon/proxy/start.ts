import { SherdError } from "../../core/base/index.ts";
import { startThread } from "../../platform/thread.ts";
import { deferred, ignoreRejection } from "../deferred.ts";
import { errorOf } from "../failure.ts";
import { clientAddressText, reachableHost } from "./addresses.ts";
import { YOUNG_GENERATION_MIB } from "./limits.ts";
import type { ProxyLogLine } from "./log.ts";
import type { FromProxyWorker, Listening, ProxyWorkerData } from "./messages.ts";
import { checkProxySettings, type ProxySettings } from "./settings.ts";

/** The options of `sherd proxy`. Environment variables are not read, and `listen` defaults to a free port on loopback. */
export interface EmbeddedProxyOptions extends ProxySettings {
  /** Receives the proxy's log. Without it, nothing is logged. */
  readonly onLog?: (line: ProxyLogLine) => void;
  /**
   * Called if the proxy stops unexpectedly. `ended` rejects too. Without this callback, that rejection exits the program
   * unless it is handled.
   */
  readonly onFatal?: (error: Error) => void;
}

/** A proxy that runs in this program. */
export interface EmbeddedProxy {
  /** The URL of the first address, for a Redis client: `redis://host:port`, `rediss://host:port` or `unix://PATH`. */
  readonly url: string;
  /** The first address, in the form that `net.connect` and most Redis clients take. */
  readonly address: { readonly host: string; readonly port: number } | { readonly path: string };
  /** The port for health checks and metrics, if `httpListen` is set. */
  readonly httpPort: number | undefined;
  /** Resolves when a node serves. Commands that are sent earlier wait for that. Rejects if the proxy stops first. */
  readonly ready: Promise<void>;
  /** Resolves after `close`. Rejects if the proxy stops unexpectedly. */
  readonly ended: Promise<void>;
  /** Lets clients finish what they have sent (for at most 10 s), and resolves when the thread and ports are released. */
  close(): Promise<void>;
  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts a proxy in a worker thread, where a busy program cannot make it mistake a node for dead. It resolves when the
 * proxy listens, even if the cluster is down. On failure it releases all resources and rejects with a `SherdError`, such
 * as `SHERD_CONFIG_INVALID`, `SHERD_ADDRESS_IN_USE` or `SHERD_INSECURE`.
 */
export async function startProxy(options: EmbeddedProxyOptions): Promise<EmbeddedProxy> {
  if (typeof options !== "object" || options === null)
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      'startProxy requires an options object, such as { url: "redis://db1" }.',
    );
  const { onLog, onFatal, ...given } = options;
  const settings = checkProxySettings(given, (name) => name);
  const workerData: ProxyWorkerData = { settings, sendsLog: onLog !== undefined };
  const worker = startThread(new URL("worker.js", import.meta.url), {
    workerData,
    name: "sherd proxy",
    // This limit covers three semi-spaces, whereas the constant counts two.
    resourceLimits: { maxYoungGenerationSizeMb: 1.5 * YOUNG_GENERATION_MIB },
  });
  const [listening, ready, ended] = [deferred<Listening>(), deferred<void>(), deferred<void>()];
  ignoreRejection(ready.promise);
  let isListening = false;
  let failure: Error | undefined;
  worker.on("message", (message: FromProxyWorker) => {
    if (message.kind === "log") onLog?.(message.line);
    else if (message.kind === "ready") ready.resolve();
    else if (message.kind === "failed") failure ??= errorOf(message.failure);
    else {
      isListening = true;
      listening.resolve(message);
    }
  });
  // Errors that the thread cannot catch itself, such as a failure to load or running out of memory.
  worker.on("error", (error) => {
    failure ??= error;
  });
  worker.once("exit", (code) => {
    if (code !== 0) failure ??= new Error(`The proxy's thread exited with code ${code}.`);
    const gone = failure ?? new SherdError("SHERD_UNREACHABLE", "The proxy was closed before any node had served.");
    listening.reject(gone);
    ready.reject(gone);
    if (failure === undefined) return ended.resolve();
    // A failed start is reported by `startProxy`, and a later failure by `onFatal` if it is set.
    if (!isListening || onFatal !== undefined) ignoreRejection(ended.promise);
    ended.reject(failure);
    if (isListening) onFatal?.(failure);
  });
  const close = (): Promise<void> => {
    worker.postMessage("stop");
    return ended.promise;
  };
  const places = placesOf(await listening.promise, settings.tlsCert !== undefined);
  return { ...places, ready: ready.promise, ended: ended.promise, close, [Symbol.asyncDispose]: close };
}

function placesOf(
  { addresses, http }: Listening,
  hasTls: boolean,
): Pick<EmbeddedProxy, "url" | "address" | "httpPort"> {
  const first = addresses[0] as EmbeddedProxy["address"];
  if ("path" in first) return { url: `unix://${first.path}`, address: first, httpPort: http?.port };
  const address = { host: reachableHost(first.host), port: first.port };
  return { url: `${hasTls ? "rediss" : "redis"}://${clientAddressText(address)}`, address, httpPort: http?.port };
}
