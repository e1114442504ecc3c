import { type Command, textOf } from "../data/index.ts";

/*
 * The fallback of `target-expiry.ts`, for a target that cannot suspend expiry.
 *
 * To hold an expiry time is to store it about 1,100 years later, so that it is never reached. At the end of the replay,
 * each held time is released: it is set back to its real value (`release-ttls.ts`).
 */

const HOLD_MS = 2 ** 45;
/** Times from the year 2109 on need not be held. So held times are in the years 3084 to 3224. */
const HELD_RANGE_MS = 2 ** 42;

const isHeld = (ms: number): boolean => ms >= HOLD_MS && ms < HOLD_MS + HELD_RANGE_MS;

/** The real time for a time that may be held. */
export const releasedTime = (ms: number): number => (isHeld(ms) ? ms - HOLD_MS : ms);

/** Whether the target may have held expiry times of keys, and of hash fields. */
export interface Held {
  readonly key: boolean;
  readonly field: boolean;
}

export const NOTHING_HELD: Held = { key: false, field: false };

/** How a replay keeps keys from expiring: the target has suspended expiry, or their times are held. */
export type ExpiryMode = "suspended" | Held;

/** Holds expiry times, and remembers whether there were any. While expiry is suspended, the times stay real. */
export class TtlHolder {
  held: ExpiryMode;

  constructor(held: ExpiryMode = NOTHING_HELD) {
    this.held = held;
  }

  /** A real time within the range of held times is moved to the end of that range. */
  readonly hold = (ms: number, of: keyof Held): number => {
    if (this.held === "suspended") return Math.max(1, Math.min(ms, Number.MAX_SAFE_INTEGER));
    if (ms >= HELD_RANGE_MS) return isHeld(ms) ? HOLD_MS + HELD_RANGE_MS : Math.min(ms, Number.MAX_SAFE_INTEGER);
    if (!this.held[of]) this.held = { ...this.held, [of]: true };
    return HOLD_MS + Math.max(1, ms);
  };

  /**
   * Makes the conditions GT and LT of PEXPIREAT and HPEXPIREAT compare real times. A held time is later than a distant one that is
   * not held, so the target would compare them wrongly. Other commands are returned unchanged.
   */
  withRealConditions(command: Command, mustBeValid: (command: Command) => unknown): Command {
    const isOfKey = command[0] === "pexpireat";
    if (this.held === "suspended" || !(isOfKey || command[0] === "hpexpireat")) return command;
    const end = isOfKey
      ? command.length
      : command.findIndex((word, at) => at > 2 && textOf(word).toLowerCase() === "fields");
    const conditions = command.slice(3, end).map(textOf).join(" ").toLowerCase();
    if (!/gt|lt/.test(conditions)) return command;
    // The script would hide an invalid option.
    mustBeValid(command);
    const script = isOfKey ? EXPIRE_KEY_IF : EXPIRE_FIELDS_IF;
    return ["eval", script, "1", ...command.slice(1, 3), conditions, ...command.slice(end + 2)];
  }
}

/** These Lua expressions are about the variable `ms`. */
export const HELD_IN_LUA: string = `ms >= ${HOLD_MS} and ms < ${HOLD_MS + HELD_RANGE_MS}`;
export const RELEASED_IN_LUA: string = `string.format('%.0f', ms - ${HOLD_MS})`;
/** ARGV: the new time, the conditions, and any fields. A key or field without a TTL counts as expiring last. */
const HOLDS_IN_LUA = `local function real(ms) if ${HELD_IN_LUA} then return ms - ${HOLD_MS} end return ms end
local function holds(stored)
  local old, new = real(stored), real(tonumber(ARGV[1]))
  if old == -1 and not ARGV[2]:find('xx') then old = math.huge end
  return old >= 0 and (ARGV[2]:find('gt') and new > old or ARGV[2]:find('lt') and new < old)
end`;
const EXPIRE_KEY_IF = `${HOLDS_IN_LUA}
if holds(redis.call('pexpiretime', KEYS[1])) then redis.call('pexpireat', KEYS[1], ARGV[1]) end`;
const EXPIRE_FIELDS_IF = `${HOLDS_IN_LUA}
for at = 3, #ARGV do
  if holds(redis.call('hpexpiretime', KEYS[1], 'fields', 1, ARGV[at])[1]) then
    redis.call('hpexpireat', KEYS[1], ARGV[1], 'fields', 1, ARGV[at])
  end
end`;
