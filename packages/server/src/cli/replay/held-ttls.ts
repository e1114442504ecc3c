import { RespError, type RespValue } from "@sherd/client";
import { bulksOf, type Command, listOf, type Store, textOf } from "../data/index.ts";
import { type Scope, scanScope } from "./scope.ts";

/*
 * Suspends expiry in the target during a replay.
 *
 * A replayed command must find its keys as they were at the source, however late it arrives. If the target let a key
 * expire whose TTL the source has renewed meanwhile, the renewal would find nothing. So, like a Redis replica, the
 * target leaves expiry to the source, which logs a DEL for each key that expires.
 *
 * To hold an expiry time is to store it about 1,100 years later, so that it is never reached. At the end of the replay,
 * each held time is released: it is set back to its real value.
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

/** Holds expiry times, and remembers whether there were any. */
export class TtlHolder {
  held: Held;

  constructor(held: Held = { key: false, field: false }) {
    this.held = held;
  }

  /** A real time within the range of held times is moved to the end of that range. */
  readonly hold = (ms: number, of: keyof Held): number => {
    if (ms >= HELD_RANGE_MS) return isHeld(ms) ? HOLD_MS + HELD_RANGE_MS : Math.min(ms, Number.MAX_SAFE_INTEGER);
    if (!this.held[of]) this.held = { ...this.held, [of]: true };
    return HOLD_MS + Math.max(1, ms);
  };
}

/** The scripts change only a time that is still held, so that clients can already use the target. */
const HELD_IN_LUA = `ms >= ${HOLD_MS} and ms < ${HOLD_MS + HELD_RANGE_MS}`;
const RELEASED_IN_LUA = `string.format('%.0f', ms - ${HOLD_MS})`;
const RELEASE_KEY = `local ms = redis.call('pexpiretime', KEYS[1])
if ${HELD_IN_LUA} then redis.call('pexpireat', KEYS[1], ${RELEASED_IN_LUA}) end`;
const RELEASE_FIELDS = `for at, ms in ipairs(redis.call('hpexpiretime', KEYS[1], 'fields', #ARGV, unpack(ARGV))) do
  if ${HELD_IN_LUA} then redis.call('hpexpireat', KEYS[1], ${RELEASED_IN_LUA}, 'fields', 1, ARGV[at]) end
end`;
/** The fields that are asked for at a time. Up to 4,000 hashes are in flight. */
const HSCAN_COUNT = 100;

/** Gives all keys and fields in the scope their real expiry times. It can be repeated after an interruption. */
export async function releaseTtls(target: Store, scope: Scope, held: Held): Promise<void> {
  // A client may rename a key behind the scan, so the last pass is one that finds nothing.
  for (let found = held.key || held.field; found; ) {
    found = false;
    await scanScope(target, scope, async (store, keys) => {
      const release = async (key: Uint8Array): Promise<void> => {
        if (held.key && (await releaseKey(store, key))) found = true;
        if (held.field && (await releaseFields(store, key))) found = true;
      };
      await Promise.all(keys.map(release));
    });
  }
}

/** Returns null if the key has another type. */
async function call(store: Store, key: Uint8Array, command: Command): Promise<RespValue> {
  const reply = await store.call(key, command);
  if (!(reply instanceof RespError)) return reply;
  if (/WRONGTYPE/.test(reply.message)) return null;
  throw store.failure("storing", key, reply);
}

async function releaseKey(store: Store, key: Uint8Array): Promise<boolean> {
  if (!isHeld(Number(await call(store, key, ["PEXPIRETIME", key])))) return false;
  await call(store, key, ["EVAL", RELEASE_KEY, "1", key]);
  return true;
}

async function releaseFields(store: Store, key: Uint8Array): Promise<boolean> {
  // No server keeps expiring fields in the plain listpack encoding.
  if (!["listpackex", "hashtable"].includes(textOf(await call(store, key, ["OBJECT", "ENCODING", key])))) return false;
  let found = false;
  let cursor = "0";
  do {
    const reply = listOf(await call(store, key, ["HSCAN", key, cursor, "COUNT", String(HSCAN_COUNT), "NOVALUES"]));
    cursor = reply.length === 0 ? "0" : textOf(reply[0]);
    const names = bulksOf(reply[1]);
    if (names.length === 0) continue;
    const times = listOf(await call(store, key, ["HPEXPIRETIME", key, "FIELDS", String(names.length), ...names]));
    const heldNames = names.filter((_, at) => isHeld(Number(times[at])));
    if (heldNames.length === 0) continue;
    await call(store, key, ["EVAL", RELEASE_FIELDS, "1", key, ...heldNames]);
    found = true;
  } while (cursor !== "0");
  return found;
}
