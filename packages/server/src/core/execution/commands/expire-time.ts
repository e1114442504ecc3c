import { err } from "./errors.ts";
import type { Reply } from "./types.ts";

/** The expiry time of a key or field that has no TTL. */
export const NO_TTL = 0;
/** The latest expiry that a row can store without rounding, about 285,000 years after 1970. */
const EXPIRES_AT_MS_MAX: bigint = BigInt(Number.MAX_SAFE_INTEGER);

/** How a command specifies an expiry: in which unit, and whether as a TTL or as a Unix time. */
export interface ExpireForm {
  readonly unitMs: 1 | 1000;
  readonly relative: boolean;
}

export const EX: ExpireForm = { unitMs: 1000, relative: true };
export const PX: ExpireForm = { unitMs: 1, relative: true };
export const EXAT: ExpireForm = { unitMs: 1000, relative: false };
export const PXAT: ExpireForm = { unitMs: 1, relative: false };

export const invalidExpireTime = (command: string): Reply => err(`invalid expire time in '${command}' command`);

/**
 * Converts a time argument to an expiry in milliseconds of log time, which may be in the past or even negative. Returns
 * undefined if a row cannot store it. `nowMs` must be log time, so that every replica computes the same expiry.
 */
export function toExpiryMs(value: number | bigint, form: ExpireForm, nowMs: number): number | undefined {
  if (typeof value === "number") {
    const ms = value * form.unitMs;
    const near = ms + (form.relative ? nowMs : 0);
    if (Number.isSafeInteger(ms) && Number.isSafeInteger(near)) return near;
  }
  const moment = BigInt(value) * BigInt(form.unitMs) + (form.relative ? BigInt(nowMs) : 0n);
  return moment > EXPIRES_AT_MS_MAX || moment < -EXPIRES_AT_MS_MAX ? undefined : Number(moment);
}
