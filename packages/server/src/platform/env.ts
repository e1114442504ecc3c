import { createHmac, randomInt } from "node:crypto";
import { performance } from "node:perf_hooks";
import { inflateRaw, crc32 as zlibCrc32 } from "node:zlib";
import { SherdError } from "../core/base/index.ts";
import type { Env } from "../core/env/index.ts";
import { type AcceptSlices, acceptSlices } from "./accept-slices.ts";
import { lz4 } from "./leveldb/lz4.ts";

export interface HostEnvOptions {
  /** Logs the error and ends the process before any other code runs. */
  readonly fatal: (error: Error) => never;
  readonly log: Env["log"];
  readonly requestIteration: () => void;
}

/** The `Env` of a real node. */
export function platformEnv(options: HostEnvOptions): Env {
  return {
    monotonicMs: () => performance.now(),
    wallMs: () => Date.now(),
    random32: () => randomInt(2 ** 32),
    hmac: (key, bytes) => createHmac("sha256", key).update(bytes).digest(),
    checksum: (bytes, seed = 0) => zlibCrc32(bytes, seed),
    latin1: (bytes) => Buffer.prototype.latin1Slice.call(bytes, 0, bytes.length),
    inflate: (bytes, bytesMax, done) => {
      // Corrupt or oversized input is the sender's fault, so it is reported to the caller and is not fatal.
      inflateRaw(bytes, { maxOutputLength: bytesMax }, (error, plain) => done(error === null ? plain : undefined));
    },
    lz4,
    requestIteration: options.requestIteration,
    setTimer: (ms, done) => callAt(performance.now() + ms, done),
    fatal: options.fatal,
    log: options.log,
  };
}

/** Node's timers count whole milliseconds and may fire up to one early, so check the clock and wait again if needed. */
function callAt(dueMs: number, done: () => void): void {
  const check = (): void => (performance.now() >= dueMs ? done() : callAt(dueMs, done));
  setTimeout(check, Math.max(1, dueMs - performance.now())).unref();
}

/** Maximum number of socket polls by which an iteration is deferred to collect more input. */
const POLLS_MAX = 8;
/**
 * No further poll starts once the first request has waited this long. A poll that reads large values takes up to 10 ms.
 */
const POLLING_MS_MAX = 2;

/**
 * Schedules the iterations of the node's event loop. It coalesces any number of requests into one call of `run`, and
 * delays that call until a poll of the sockets brings no further request. An iteration costs nearly the same for one
 * command as for ten, and under load more commands have already arrived. An iteration also waits for the end of a time
 * slice in which connections are accepted.
 */
export class IterationScheduler {
  #run: (() => void) | undefined;
  #requested = false;
  /** True if there was another request since the last poll. */
  #hasNewRequest = false;
  #polls = 0;
  #requestedMs = 0;
  readonly #nowMs: () => number;
  readonly #accepts: AcceptSlices;

  constructor(nowMs: () => number = () => performance.now(), accepts: AcceptSlices = acceptSlices) {
    this.#nowMs = nowMs;
    this.#accepts = accepts;
  }

  readonly request = (): void => {
    this.#hasNewRequest = true;
    if (this.#requested) return;
    this.#requested = true;
    this.#requestedMs = this.#nowMs();
    setImmediate(this.#turn);
  };

  /** Sets the function to run. It also serves a request that is still pending. */
  start(run: () => void): void {
    this.#run = run;
  }

  stop(): void {
    this.#run = undefined;
  }

  readonly #turn = (): void => {
    if (this.#hasNewRequest && this.#polls < POLLS_MAX && this.#nowMs() - this.#requestedMs < POLLING_MS_MAX) {
      this.#hasNewRequest = false;
      this.#polls += 1;
      setImmediate(this.#turn);
      return;
    }
    this.#accepts.runBetween(this.#iterate);
  };

  readonly #iterate = (): void => {
    this.#polls = 0;
    this.#requested = false;
    this.#run?.();
  };
}

/** Checksums need `zlib.crc32`, which was added in Node 20.15. */
export function checkPlatform(): void {
  if (typeof zlibCrc32 !== "function") {
    throw new SherdError("SHERD_CONFIG_INVALID", `sherd needs Node 20.15 or newer; this is ${process.versions.node}.`);
  }
}
