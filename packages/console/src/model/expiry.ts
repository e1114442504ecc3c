/** The TTL of a key or a field, which keeps running while the page shows it. */
import type { RespValue } from "@sherd/client/protocol";
import type { Check } from "./changes.ts";
import type { Command } from "./commands.ts";
import { dateAndTime } from "./format.ts";

export interface Expiry {
  /** The time on the browser's clock, which may differ from the cluster's. It is undefined without a TTL. */
  readonly atMs: number | undefined;
  /** Fails if the TTL has been set or removed since it was read. */
  readonly check: Check;
}

function shown(reply: RespValue): string {
  const atMs = Number(Array.isArray(reply) ? reply[0] : reply);
  if (atMs < 0) return "none";
  return Number.isNaN(new Date(atMs).getTime()) ? `until ${atMs} ms after 1970` : `until ${dateAndTime(atMs)}`;
}

/** `ttlMs` is negative without a TTL. `read` returns the expiry as a Unix time in milliseconds. */
export const expiryOf = (ttlMs: number, label: string, read: Command, reply: RespValue): Expiry => ({
  atMs: ttlMs < 0 ? undefined : Date.now() + ttlMs,
  check: { read, reply, label, shown },
});

/** The text with which a form's field for the TTL starts. */
export const secondsLeft = ({ atMs }: Expiry): string =>
  atMs === undefined ? "" : `${Math.max(1, Math.ceil((atMs - Date.now()) / 1_000))}`;
