import { randomBytes } from "node:crypto";
import { performance } from "node:perf_hooks";
import { deflateRaw, inflateRaw, crc32 as zlibCrc32 } from "node:zlib";
import { SherdError } from "../core/base/index.ts";
import type { Env } from "../core/env/index.ts";

export interface HostEnvOptions {
  /** Writes the error down and ends the process before anything else runs. */
  readonly fatal: (error: Error) => never;
  readonly log: Env["log"];
  readonly requestPass: () => void;
}

/** Fastest setting: chunks are compressed while clients wait. */
const DEFLATE_LEVEL = 1;

/** Env on the real machine. */
export function platformEnv(options: HostEnvOptions): Env {
  return {
    monotonicMs: () => performance.now(),
    wallMs: () => Date.now(),
    random32: () => randomBytes(4).readUInt32LE(0),
    checksum: (bytes, seed = 0) => zlibCrc32(bytes, seed),
    latin1: (bytes) => Buffer.prototype.latin1Slice.call(bytes, 0, bytes.length),
    deflate: (bytes, done) => {
      deflateRaw(bytes, { level: DEFLATE_LEVEL }, (error, compressed) => {
        if (error !== null) options.fatal(error);
        done(compressed);
      });
    },
    inflate: (bytes, bytesMax, done) => {
      // What is damaged or too large is the sender's fault and an answer; it is not this node's failure.
      inflateRaw(bytes, { maxOutputLength: bytesMax }, (error, plain) => done(error === null ? plain : undefined));
    },
    requestPass: options.requestPass,
    fatal: options.fatal,
    log: options.log,
  };
}

/** So often at most a pass waits for what else comes in, ... */
const LOOKS_MAX = 8;
/** ... and no more when whoever asked first has waited so long: a look that brings large values takes up to 10 ms. */
const LOOKING_MS_MAX = 2;

/**
 * Calls `run` once for any number of requests, when a further look at the sockets has brought nothing new: a pass costs nearly the same
 * for one command as for ten, and under load the next ones are there already.
 */
export class PassScheduler {
  #run: (() => void) | undefined;
  #requested = false;
  /** Requested once more since the last look. */
  #more = false;
  #looks = 0;
  #requestedMs = 0;
  readonly #nowMs: () => number;

  constructor(nowMs: () => number = () => performance.now()) {
    this.#nowMs = nowMs;
  }

  readonly request = (): void => {
    this.#more = true;
    if (this.#requested) return;
    this.#requested = true;
    this.#requestedMs = this.#nowMs();
    setImmediate(this.#turn);
  };

  /** From now on; what was requested before is run too. */
  start(run: () => void): void {
    this.#run = run;
  }

  stop(): void {
    this.#run = undefined;
  }

  readonly #turn = (): void => {
    if (this.#more && this.#looks < LOOKS_MAX && this.#nowMs() - this.#requestedMs < LOOKING_MS_MAX) {
      this.#more = false;
      this.#looks += 1;
      setImmediate(this.#turn);
      return;
    }
    this.#looks = 0;
    this.#requested = false;
    this.#run?.();
  };
}

/** zlib.crc32 came with Node 20.15; without it nothing on disk could be checked. */
export function checkPlatform(): void {
  if (typeof zlibCrc32 !== "function") {
    throw new SherdError("SHERD_CONFIG_INVALID", `sherd needs Node 20.15 or newer; this is ${process.versions.node}.`);
  }
}
