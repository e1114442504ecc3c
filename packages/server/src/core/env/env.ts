import type { SherdError } from "../base/index.ts";
import type { EventRecorder } from "./event-log.ts";

/** LZ4's block format. A result is undefined if it would exceed `bytesMax`, or if the input is corrupt. */
export interface Lz4 {
  compress(bytes: Uint8Array, bytesMax: number): Uint8Array | undefined;
  decompress(bytes: Uint8Array, bytesMax: number): Uint8Array | undefined;
}

/** The services that every part of a node may use. There is one instance per node. */
export interface Env {
  /** Monotonic time in fractional milliseconds. It never goes back and is unrelated to the date. */
  monotonicMs(): number;
  /** Milliseconds since 1970 on this host's clock, which may jump. Expiry uses `Clock` instead. */
  wallMs(): number;
  /** 32 random bits. Those of a real node are cryptographically secure. */
  random32(): number;
  /** HMAC-SHA-256. The key is the text's UTF-8 bytes. */
  hmac(key: string, bytes: Uint8Array): Uint8Array;
  /** CRC-32, with the same result as `base/crc32`. Real nodes use zlib's implementation. */
  checksum(bytes: Uint8Array, seed?: number): number;
  /** Decodes latin1, with the same result as `base/text` but possibly faster. */
  latin1(bytes: Uint8Array): string;
  /** Decompresses. The result is undefined if the input is corrupt or would expand beyond `bytesMax`. */
  inflate(bytes: Uint8Array, bytesMax: number, done: (plain: Uint8Array | undefined) => void): void;
  readonly lz4: Lz4;
  /** Schedules one iteration of the node's event loop. Further calls before it runs have no effect. */
  requestIteration(): void;
  /** Calls `done` once, when at least `ms` have passed on the monotonic clock. Use it for delays below two ticks. */
  setTimer(ms: number, done: () => void): void;
  /** Ends the process, or the simulated node. Does not return. */
  fatal(error: SherdError | Error): never;
  log(level: "debug" | "info" | "warn" | "error", message: string, fields?: Readonly<Record<string, unknown>>): void;
  /** Use it through `recordEvent`. Offline tools and the simulator have none. */
  readonly eventLog?: EventRecorder | undefined;
}
