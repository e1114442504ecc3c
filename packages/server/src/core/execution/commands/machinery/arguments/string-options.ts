import { type Rules } from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";
import { NOT_AN_INTEGER } from "../replies/errors.ts";
import { EX, EXAT, type ExpireForm, invalidExpireTime, PX, PXAT, toExpiryMs } from "./expire-time.ts";
import { parseAnyInteger } from "./integer-text.ts";
import { isWord } from "./keywords.ts";

/** A comparison of a key's string with a value or a digest: IFEQ, IFNE, IFDEQ or IFDNE. */
export interface Condition {
  readonly isOnDigest: boolean;
  readonly wantsEqual: boolean;
  readonly operand: Uint8Array;
}

/** Returns the condition that an option and its operand describe, or undefined if the option is not a condition. */
export function conditionOf(name: Uint8Array, operand: Uint8Array): Condition | undefined {
  const isOnDigest = isWord(name, "ifdeq") || isWord(name, "ifdne");
  if (!isOnDigest && !isWord(name, "ifeq") && !isWord(name, "ifne")) return undefined;
  return { isOnDigest, wantsEqual: isWord(name, isOnDigest ? "ifdeq" : "ifeq"), operand };
}

/** Options of SET, MSETEX and GETEX. */
export interface StringOptions {
  /** SET: only if the key does not exist. */
  nx: boolean;
  /** SET: only if the key exists. */
  xx: boolean;
  /** SET: only if the current value meets this condition. */
  condition: Condition | undefined;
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

function formOf(name: Uint8Array): ExpireForm | undefined {
  if (isWord(name, "ex")) return EX;
  if (isWord(name, "px")) return PX;
  if (isWord(name, "exat")) return EXAT;
  return isWord(name, "pxat") ? PXAT : undefined;
}

/**
 * Parses the options from index `first` on, or returns undefined for a syntax error. As in Redis, an option may be
 * repeated and its last occurrence counts, but contradictory options are an error.
 */
export function parseStringOptions(
  command: "set" | "msetex" | "getex",
  args: readonly Uint8Array[],
  first: number,
): StringOptions | undefined {
  const options: StringOptions = {
    nx: false,
    xx: false,
    condition: undefined,
    get: false,
    keepTtl: false,
    persist: false,
    form: undefined,
    time: undefined,
  };
  const isSet = command !== "getex";
  for (let at = first; at < args.length; at += 1) {
    const name = args[at] as Uint8Array;
    if (isWord(name, "nx") && isSet && !options.xx) options.nx = true;
    else if (isWord(name, "xx") && isSet && !options.nx) options.xx = true;
    else if (isWord(name, "get") && command === "set") options.get = true;
    else if (isWord(name, "keepttl") && isSet && options.form === undefined) options.keepTtl = true;
    else if (isWord(name, "persist") && !isSet && options.form === undefined) options.persist = true;
    else {
      at += 1;
      if (at === args.length || !addOptionWithValue(options, name, args[at] as Uint8Array)) return undefined;
    }
  }
  return options.condition !== undefined && (command !== "set" || options.nx || options.xx) ? undefined : options;
}

/** Records an option that has a value. Returns false if the option is unknown or contradicts an earlier one. */
function addOptionWithValue(options: StringOptions, name: Uint8Array, value: Uint8Array): boolean {
  const form = formOf(name);
  if (form === undefined) {
    if (options.condition !== undefined) return false;
    options.condition = conditionOf(name, value);
    return options.condition !== undefined;
  }
  if (options.keepTtl || options.persist || (options.form !== undefined && options.form !== form)) return false;
  options.form = form;
  options.time = value;
  return true;
}

/**
 * Converts a time argument to an expiry time, or returns an error. Unlike in EXPIRE, the argument must be positive. An
 * argument check has no context, and passes 0 as `nowMs`.
 */
export function parseExpiry(
  command: string,
  form: ExpireForm,
  time: Uint8Array,
  nowMs: number,
  rules: Rules,
): number | Reply {
  const value = parseAnyInteger(time);
  if (value === undefined) return NOT_AN_INTEGER;
  if (value <= 0) return invalidExpireTime(command);
  return toExpiryMs(value, form, nowMs, rules) ?? invalidExpireTime(command);
}
