import { type Rules } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { parseTimeoutMs, TIMEOUT_OUT_OF_RANGE } from "../../machinery/arguments/timeouts.ts";
import { err, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { Reply } from "../../types.ts";
import { parseInteger, parseIntegerAtLeast } from "../collections/members.ts";

type Args = readonly Uint8Array[];

const NO_GROUP_GIVEN = err("Missing GROUP option for XREADGROUP");

const onlyOfGroups = (option: string): Reply =>
  err(`The ${option} option is only supported by XREADGROUP. You called XREAD instead.`);
const GROUP_ELSEWHERE = onlyOfGroups("GROUP");
const NOACK_ELSEWHERE = onlyOfGroups("NOACK");
const CLAIM_ELSEWHERE = onlyOfGroups("CLAIM");
const IDLE_NOT_AN_INTEGER = err("min-idle-time is not an integer or out of range");
const IDLE_NEGATIVE = err("min-idle-time must be a positive integer");

const unbalanced = (command: string, sign: string): Reply =>
  err(`Unbalanced '${command}' list of streams: for each stream key an ID or '${sign}' must be specified.`);
const UNBALANCED = unbalanced("xread", "$");
const UNBALANCED_OF_GROUP = unbalanced("xreadgroup", ">");

export interface ReadOptions {
  readonly keys: Args;
  /** The unparsed ID arguments, one per key. */
  readonly ids: Args;
  /** The maximum number of entries, or 0 for no limit. */
  readonly count: number;
  /** The BLOCK timeout. 0 means no timeout, and undefined means that the command does not block. */
  readonly blockMs: number | undefined;
  readonly group: { readonly name: Uint8Array; readonly consumer: Uint8Array } | undefined;
  /** NOACK: delivered entries do not become pending. */
  readonly isNoAck: boolean;
  /** CLAIM: pending entries that have been idle for this long are delivered before new entries. */
  readonly claimIdleMs: number | undefined;
}

/** Longer timeouts, of more than a year, are treated as infinite. */
const BLOCK_MS_MAX = 2 ** 35;

function parseBlock(text: Uint8Array, checksRange: boolean): number {
  const ms = parseTimeoutMs(text);
  if (ms === TIMEOUT_OUT_OF_RANGE && !checksRange) return 0;
  if (typeof ms !== "number") throw new ReplyError(ms);
  return ms > BLOCK_MS_MAX ? 0 : ms;
}

function parseClaim(text: Uint8Array, isOfGroup: boolean): number {
  if (!isOfGroup) throw new ReplyError(CLAIM_ELSEWHERE);
  const idleMs = parseIntegerAtLeast(text, -(2 ** 63), IDLE_NOT_AN_INTEGER);
  if (idleMs < 0) throw new ReplyError(IDLE_NEGATIVE);
  return idleMs;
}

/**
 * Parses the arguments of XREAD or XREADGROUP. Without `rules`, it accepts whatever any format level accepts, and
 * treats an out-of-range timeout as infinite.
 */
export function readOptions(args: Args, isOfGroup: boolean, rules?: Rules): ReadOptions {
  let blockMs: number | undefined;
  let count = 0;
  let group: ReadOptions["group"];
  let isNoAck = false;
  let claimIdleMs: number | undefined;
  for (let at = 0; at < args.length; at += 1) {
    const option = word(args[at] as Uint8Array);
    const more = args.length - 1 - at;
    if (option === "block" && more > 0) {
      at += 1;
      blockMs = parseBlock(args[at] as Uint8Array, rules?.checksTimeoutsStrictly === true);
    } else if (option === "count" && more > 0) {
      at += 1;
      count = Math.max(0, parseInteger(args[at] as Uint8Array));
    } else if (option === "streams" && more > 0) {
      if (more % 2 === 1) throw new ReplyError(isOfGroup ? UNBALANCED_OF_GROUP : UNBALANCED);
      if (isOfGroup && group === undefined) throw new ReplyError(NO_GROUP_GIVEN);
      const middle = at + 1 + more / 2;
      return { keys: args.slice(at + 1, middle), ids: args.slice(middle), count, blockMs, group, isNoAck, claimIdleMs };
    } else if (option === "group" && more > 1) {
      if (!isOfGroup) throw new ReplyError(GROUP_ELSEWHERE);
      group = { name: args[at + 1] as Uint8Array, consumer: args[at + 2] as Uint8Array };
      at += 2;
    } else if (option === "claim" && more > 0 && rules?.hasReadGroupClaim !== false) {
      at += 1;
      claimIdleMs = parseClaim(args[at] as Uint8Array, isOfGroup);
    } else if (option === "noack") {
      if (!isOfGroup) throw new ReplyError(NOACK_ELSEWHERE);
      isNoAck = true;
    } else throw new ReplyError(SYNTAX_ERROR);
  }
  throw new ReplyError(SYNTAX_ERROR);
}
