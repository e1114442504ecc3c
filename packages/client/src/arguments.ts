import { OptionNames } from "./options.ts";
import { keySlot, type RespValue, textSlot } from "./protocol/index.ts";

/** A key of up to 16 KiB. A string is encoded as UTF-8. */
export type Key = string | Uint8Array;

const encoder = new TextEncoder();

export const bytesOf = (text: string | Uint8Array): Uint8Array =>
  typeof text === "string" ? encoder.encode(text) : text;

export const slotOf = (key: Key): number => (typeof key === "string" ? textSlot(key) : keySlot(key));

/** By default, `TextDecoder` would drop a byte order mark at the start of a key or value. */
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Converts a string or another scalar reply to text. Returns an empty string for null, errors and aggregates. */
export function textOf(value: RespValue | undefined): string {
  if (value instanceof Uint8Array) return decoder.decode(value);
  return value === null || typeof value === "object" || value === undefined ? "" : String(value);
}

/** The TTL of a key that is being written. */
export interface TtlOptions {
  /** The TTL in milliseconds, at least 1. If it is omitted, the key does not expire, even if it had a TTL before. */
  readonly ttlMs?: number | undefined;
}

export const TTL_OPTIONS: OptionNames<TtlOptions> = new OptionNames<TtlOptions>("TtlOptions", { ttlMs: true });

const NO_TTL: readonly string[] = [];

export function ttlArgs(ttl: TtlOptions | undefined): readonly string[] {
  const ttlMs = ttl?.ttlMs;
  if (ttlMs === undefined) return NO_TTL;
  if (!(ttlMs >= 1)) throw new RangeError(`ttlMs must be at least 1, but it is ${ttlMs}.`);
  return ["PX", String(Math.round(ttlMs))];
}
