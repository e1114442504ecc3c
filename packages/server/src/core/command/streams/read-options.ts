import { err, SYNTAX_ERROR } from "../errors.ts";
import { parseTimeoutMs, TIMEOUT_OUT_OF_RANGE } from "../timeouts.ts";
import type { Reply } from "../types.ts";
import { parseInteger } from "../values/members.ts";
import { Refusal } from "../values/value.ts";
import { word } from "../words.ts";

type Args = readonly Uint8Array[];

const NO_GROUP_GIVEN = err("Missing GROUP option for XREADGROUP");

const onlyOfGroups = (option: string): Reply =>
  err(`The ${option} option is only supported by XREADGROUP. You called XREAD instead.`);
const GROUP_ELSEWHERE = onlyOfGroups("GROUP");
const NOACK_ELSEWHERE = onlyOfGroups("NOACK");

const unbalanced = (command: string, sign: string): Reply =>
  err(`Unbalanced '${command}' list of streams: for each stream key an ID or '${sign}' must be specified.`);
const UNBALANCED = unbalanced("xread", "$");
const UNBALANCED_OF_GROUP = unbalanced("xreadgroup", ">");

export interface ReadOptions {
  readonly keys: Args;
  /** As they are given, one for each key. */
  readonly ids: Args;
  /** 0: all. */
  readonly count: number;
  /** Undefined: it does not wait; 0: for ever. */
  readonly blockMs: number | undefined;
  readonly group: { readonly name: Uint8Array; readonly consumer: Uint8Array } | undefined;
  /** What is delivered does not become pending. */
  readonly isNoAck: boolean;
}

/** Longer ones are for ever: that is more than a year. */
const BLOCK_MS_MAX = 2 ** 35;

function parseBlock(text: Uint8Array, checksRange: boolean): number {
  const ms = parseTimeoutMs(text);
  if (ms === TIMEOUT_OUT_OF_RANGE && !checksRange) return 0;
  if (typeof ms !== "number") throw new Refusal(ms);
  return ms > BLOCK_MS_MAX ? 0 : ms;
}

/** Arguments of XREAD, or of XREADGROUP. Without `checksRange` a timeout that is out of range means for ever, as at level 2. */
export function readOptions(args: Args, isOfGroup: boolean, checksRange = false): ReadOptions {
  let blockMs: number | undefined;
  let count = 0;
  let group: ReadOptions["group"];
  let isNoAck = false;
  for (let at = 0; at < args.length; at += 1) {
    const option = word(args[at] as Uint8Array);
    const more = args.length - 1 - at;
    if (option === "block" && more > 0) {
      at += 1;
      blockMs = parseBlock(args[at] as Uint8Array, checksRange);
    } else if (option === "count" && more > 0) {
      at += 1;
      count = Math.max(0, parseInteger(args[at] as Uint8Array));
    } else if (option === "streams" && more > 0) {
      if (more % 2 === 1) throw new Refusal(isOfGroup ? UNBALANCED_OF_GROUP : UNBALANCED);
      if (isOfGroup && group === undefined) throw new Refusal(NO_GROUP_GIVEN);
      const middle = at + 1 + more / 2;
      return { keys: args.slice(at + 1, middle), ids: args.slice(middle), count, blockMs, group, isNoAck };
    } else if (option === "group" && more > 1) {
      if (!isOfGroup) throw new Refusal(GROUP_ELSEWHERE);
      group = { name: args[at + 1] as Uint8Array, consumer: args[at + 2] as Uint8Array };
      at += 2;
    } else if (option === "noack") {
      if (!isOfGroup) throw new Refusal(NOACK_ELSEWHERE);
      isNoAck = true;
    } else throw new Refusal(SYNTAX_ERROR);
  }
  throw new Refusal(SYNTAX_ERROR);
}
