import { keySlot, RespError, type RespValue } from "@sherd/client";
import { bulksOf, type Command, requireInteger, requireList, type Store, textOf } from "../data/index.ts";
import { HELD_IN_LUA, type Held, RELEASED_IN_LUA } from "./held-ttls.ts";
import { type Scope, scanScope } from "./scope.ts";

/*
 * Sets held expiry times (`held-ttls.ts`) back to their real values. The scripts change only a time that is still held,
 * so they can be repeated. They declare their keys, as ACLs and clusters require.
 */

/** A script blocks its server or shard. With the limit on fields, one changes at most about 25,000 TTLs. */
const SCRIPT_KEYS_MAX = 250;
/** A sherd cluster must load all keys of a script into memory together. */
const CLUSTER_SCRIPT_KEYS_MAX = 16;
/** A hash with more fields is scanned by itself, in steps of this size. Up to 4,000 hashes are in flight. */
const SCRIPT_FIELDS_MAX = 100;

const RELEASE_FIELDS_IN_LUA = `local released = 0
local function release_fields(key, names)
  if #names == 0 then return end
  for at, ms in ipairs(redis.call('hpexpiretime', key, 'fields', #names, unpack(names))) do
    if ${HELD_IN_LUA} then
      redis.call('hpexpireat', key, ${RELEASED_IN_LUA}, 'fields', 1, names[at])
      released = released + 1
    end
  end
end`;
/** ARGV has the names of fields. The reply is a list with the number of released times. */
const RELEASE_FIELDS = `${RELEASE_FIELDS_IN_LUA}
release_fields(KEYS[1], ARGV)
return {released}`;
/** ARGV[1] is 1 if fields may be held. The reply has the number of released times, and the hashes that are too large. */
const RELEASE_KEYS = `${RELEASE_FIELDS_IN_LUA}
local large = {}
for _, key in ipairs(KEYS) do
  local ms = redis.call('pexpiretime', key)
  if ${HELD_IN_LUA} then
    redis.call('pexpireat', key, ${RELEASED_IN_LUA})
    released = released + 1
  end
  if ARGV[1] == '1' and redis.call('type', key).ok == 'hash' then
    if redis.call('hlen', key) > ${SCRIPT_FIELDS_MAX} then large[#large + 1] = key
    else release_fields(key, redis.call('hkeys', key)) end
  end
end
return {released, large}`;

/** Gives all keys and fields in the scope their real expiry times. It can be repeated after an interruption. */
export async function releaseTtls(target: Store, scope: Scope, held: Held): Promise<void> {
  // A client may rename a key behind the scan, so the last pass is one that finds nothing.
  for (let found = held.key || held.field; found; ) {
    found = false;
    await scanScope(target, scope, async (store, keys) => {
      const results = await Promise.all(batchesOf(store, keys).map((batch) => releaseKeys(store, batch, held)));
      if (results.includes(true)) found = true;
    });
  }
}

/** In a cluster, the keys of a script share a slot. Redis requires that, and sherd then needs no coordinator. */
function batchesOf({ topology }: Store, keys: readonly Uint8Array[]): Uint8Array[][] {
  const isSingle = topology.kind === "single";
  const batches: Uint8Array[][] = [];
  const open = new Map<number, Uint8Array[]>();
  for (const key of keys) {
    const slot = isSingle ? 0 : keySlot(key);
    const batch = open.get(slot) ?? [];
    if (batch.push(key) === 1) batches.push(batch);
    if (batch.length < (isSingle ? SCRIPT_KEYS_MAX : CLUSTER_SCRIPT_KEYS_MAX)) open.set(slot, batch);
    else open.delete(slot);
  }
  return batches;
}

/** Returns whether it may have released a time, as the next function does. */
async function releaseKeys(store: Store, keys: readonly Uint8Array[], held: Held): Promise<boolean> {
  const { found, reply } = await runScript(store, RELEASE_KEYS, keys, [held.field ? "1" : "0"]);
  const inLargeHashes = await Promise.all(bulksOf(reply[1] ?? []).map((key) => releaseLargeHash(store, key)));
  return found || inLargeHashes.includes(true);
}

async function releaseLargeHash(store: Store, key: Uint8Array): Promise<boolean> {
  let found = false;
  let cursor = "0";
  do {
    const step = await call(store, key, ["HSCAN", key, cursor, "COUNT", String(SCRIPT_FIELDS_MAX), "NOVALUES"]);
    cursor = step.length === 0 ? "0" : textOf(step[0]);
    const names = bulksOf(step[1] ?? []);
    // HSCAN returns all fields of a listpack at once.
    for (let from = 0; from < names.length; from += SCRIPT_FIELDS_MAX)
      if ((await runScript(store, RELEASE_FIELDS, [key], names.slice(from, from + SCRIPT_FIELDS_MAX))).found)
        found = true;
  } while (cursor !== "0");
  return found;
}

async function runScript(store: Store, script: string, keys: readonly Uint8Array[], words: Command) {
  let sends = 0;
  const command = ["EVAL", script, String(keys.length), ...keys, ...words];
  const reply = await call(store, keys[0] as Uint8Array, command, () => void (sends += 1));
  // An attempt whose reply was lost may have released times.
  return { found: sends > 1 || requireInteger(reply[0] ?? 0) > 0, reply };
}

/** Returns an empty list if a client has replaced a hash with another type. */
async function call(
  store: Store,
  key: Uint8Array,
  command: Command,
  onSend?: () => void,
): Promise<readonly RespValue[]> {
  const reply = await store.call(key, command, onSend);
  if (!(reply instanceof RespError)) return requireList(reply);
  if (/WRONGTYPE/.test(reply.message)) return [];
  throw store.failure("storing", key, reply);
}
