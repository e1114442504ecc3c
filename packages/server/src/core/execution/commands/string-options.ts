import { NOT_AN_INTEGER } from "./errors.ts";
import { EX, EXAT, type ExpireForm, expireMoment, invalidExpireTime, PX, PXAT } from "./expire-time.ts";
import { parseWhole } from "./integer-text.ts";
import { isWord } from "./keywords.ts";
import type { Reply } from "./types.ts";

/** Options of SET and GETEX. */
export interface StringOptions {
  /** SET: only if the key does not exist. */
  nx: boolean;
  /** SET: only if the key exists. */
  xx: boolean;
  /** SET: return the previous value. */
  get: boolean;
  /** SET: keep the existing TTL. */
  keepTtl: boolean;
  /** GETEX: remove the TTL. */
  persist: boolean;
  /** How `time` specifies the expiry. Undefined if no expiry option was given. */
  form: ExpireForm | undefined;
  time: Uint8Array | undefined;
}

/** The index of the first option. */
const FIRST = { set: 2, getex: 1 } as const;

function formOf(name: Uint8Array): ExpireForm | undefined {
  if (isWord(name, "ex")) return EX;
  if (isWord(name, "px")) return PX;
  if (isWord(name, "exat")) return EXAT;
  return isWord(name, "pxat") ? PXAT : undefined;
}

/**
 * Parses the options, or returns undefined for a syntax error. As in Redis, an option may be repeated and its last
 * occurrence counts, but contradictory options are an error.
 */
export function stringOptions(command: "set" | "getex", args: readonly Uint8Array[]): StringOptions | undefined {
  const given: StringOptions = {
    nx: false,
    xx: false,
    get: false,
    keepTtl: false,
    persist: false,
    form: undefined,
    time: undefined,
  };
  const set = command === "set";
  for (let at = FIRST[command]; at < args.length; at += 1) {
    const name = args[at] as Uint8Array;
    if (isWord(name, "nx") && set && !given.xx) given.nx = true;
    else if (isWord(name, "xx") && set && !given.nx) given.xx = true;
    else if (isWord(name, "get") && set) given.get = true;
    else if (isWord(name, "keepttl") && set && given.form === undefined) given.keepTtl = true;
    else if (isWord(name, "persist") && !set && given.form === undefined) given.persist = true;
    else {
      const form = formOf(name);
      if (form === undefined || given.keepTtl || given.persist || at + 1 === args.length) return undefined;
      if (given.form !== undefined && given.form !== form) return undefined;
      at += 1;
      given.form = form;
      given.time = args[at];
    }
  }
  return given;
}

/**
 * Converts a time argument to an expiry in log time, or returns an error. Unlike in EXPIRE, the time must be positive.
 */
export function expiryOf(command: string, form: ExpireForm, time: Uint8Array, nowMs: number): number | Reply {
  const value = parseWhole(time);
  if (value === undefined) return NOT_AN_INTEGER;
  if (value <= 0) return invalidExpireTime(command);
  return expireMoment(value, form, nowMs) ?? invalidExpireTime(command);
}
