import { EXPIRES_AT_MS_MAX, type Rules } from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";
import { err } from "../replies/errors.ts";
import { isInt64 } from "./integer-text.ts";

/** The expiry time of a key or field that has no TTL. */
export const NO_TTL = 0;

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
 * undefined if it is out of range. `nowMs` must be log time, so that every replica computes the same expiry.
 */
export function toExpiryMs(value: number | bigint, form: ExpireForm, nowMs: number, rules: Rules): number | undefined {
  if (typeof value === "number") {
    const ms = value * form.unitMs;
    const near = ms + (form.relative ? nowMs : 0);
    if (Number.isSafeInteger(ms) && Math.abs(near) <= EXPIRES_AT_MS_MAX) return near;
  }
  const givenMs = BigInt(value) * BigInt(form.unitMs);
  const exactMs = givenMs + (form.relative ? BigInt(nowMs) : 0n);
  const roundedMs = Number(exactMs);
  if (!rules.clampsExpiryTimes) return Number.isSafeInteger(roundedMs) ? roundedMs : undefined;
  if (!isInt64(givenMs) || !isInt64(exactMs)) return undefined;
  return Math.max(-EXPIRES_AT_MS_MAX, Math.min(roundedMs, EXPIRES_AT_MS_MAX));
}
