import { RespError, type RespValue } from "@sherd/client";
import { UNSPLIT_STRING_BYTES_MAX } from "./line.ts";
import { bulksOf, type Command, fieldsOf, firstError, isTooLarge, listOf, showsChange, textOf } from "./replies.ts";
import { type Attempt, addChecked, fieldExpiryCommands, type KeyReplies, type Source, withExpiries } from "./source.ts";
import { compareIds, type Pending, type StreamSource, stepsOf } from "./stream-steps.ts";
import { ChunkedValue, type Item, itemsOf, type ValueType } from "./value.ts";

/* Reads a value in one atomic step, which works however often the key is written. */

const READ_ALL: Readonly<Record<"list" | "set" | "zset", (key: Uint8Array) => Command>> = {
  list: (key) => ["LRANGE", key, "0", "-1"],
  set: (key) => ["SMEMBERS", key],
  zset: (key) => ["ZRANGE", key, "0", "-1", "WITHSCORES"],
};

export async function readWhole(source: Source, key: Uint8Array, type: ValueType): Promise<Attempt> {
  if (type === "string") return readString(source, key);
  if (type === "hash") return readHash(source, key);
  if (type === "stream") return readStream(source, key);
  const found = await readAtomically(source, key, [READ_ALL[type](key)]);
  return "status" in found ? found : collected(type, itemsOf(type, bulksOf(found.replies[0])), found.expiresAtMs);
}

/**
 * Runs the reads atomically. Returns their replies if all succeeded, and otherwise the outcome of the failed attempt.
 */
async function readAtomically(
  source: Source,
  key: Uint8Array,
  reads: readonly Command[],
  method?: "watch",
): Promise<KeyReplies | Attempt> {
  const result = await source.readAtomically([key], () => reads, method);
  if (result === "changed") return { status: "changed" };
  const found = result instanceof RespError ? undefined : (result[0] as KeyReplies);
  if (found?.exists === false) return { status: "gone" };
  const error = found === undefined ? (result as RespError) : firstError(found.replies);
  if (error === undefined) return found as KeyReplies;
  if (showsChange(error)) return { status: "changed" };
  // Redis 5 has no XINFO STREAM FULL.
  if (isTooLarge(error) || /syntax error|wrong number of arguments/i.test(error.message))
    return { status: "too-large" };
  throw source.store.failure("reading", key, error);
}

async function filled(
  type: ValueType,
  expiresAtMs: number | undefined,
  fill: (add: (item: Item) => void) => Promise<void> | void,
): Promise<Attempt> {
  const value = new ChunkedValue(type);
  try {
    await fill((item) => addChecked(value, item));
  } catch (error) {
    value.dispose();
    throw error;
  }
  // A hash whose fields have all expired may exist a little longer.
  return value.chunkCount === 0 ? { status: "gone" } : { status: "read", value, expiresAtMs };
}

const collected = (type: ValueType, items: readonly Item[], expiresAtMs: number | undefined): Promise<Attempt> =>
  filled(type, expiresAtMs, (add) => items.forEach(add));

async function readString(source: Source, key: Uint8Array): Promise<Attempt> {
  // One byte more than the limit shows that the string has grown beyond it.
  const reads = [["GETRANGE", key, "0", String(UNSPLIT_STRING_BYTES_MAX)]];
  let found = await readAtomically(source, key, reads);
  // The longest strings exceed the limit that sherd 0.1.0 has for the replies of a transaction.
  if ("status" in found && found.status === "too-large") found = await readAtomically(source, key, reads, "watch");
  if ("status" in found) return found;
  const value = found.replies[0] as Uint8Array;
  if (value.length > UNSPLIT_STRING_BYTES_MAX) return { status: "too-large" };
  return { status: "read", value, expiresAtMs: found.expiresAtMs };
}

/** HPEXPIRETIME needs the names of the fields, so a hash that may have expiring fields is read twice. */
async function readHash(source: Source, key: Uint8Array): Promise<Attempt> {
  const readAll = ["HGETALL", key];
  const first = await readAtomically(
    source,
    key,
    source.hasFieldExpiry ? [readAll, ["OBJECT", "ENCODING", key]] : [readAll],
  );
  if ("status" in first) return first;
  const asked = itemsOf("hash", bulksOf(first.replies[0]));
  // No server keeps expiring fields in the plain listpack encoding.
  if (!source.hasFieldExpiry || textOf(first.replies[1]) === "listpack")
    return collected("hash", asked, first.expiresAtMs);

  const second = await readAtomically(source, key, [readAll, ...fieldExpiryCommands(key, asked)]);
  if ("status" in second) return second;
  const fields = itemsOf("hash", bulksOf(second.replies[0]));
  const answers = second.replies.slice(1).flatMap(listOf);
  const byName = new Map(asked.map(([name], at) => [textOf(name), answers[at]]));
  const expiries = fields.map(([name]) => byName.get(textOf(name)));
  if (expiries.includes(undefined)) return readGrowingHash(source, key);
  return collected("hash", withExpiries(fields, expiries as RespValue[]), second.expiresAtMs);
}

const READ_HASH_SCRIPT = `local all, expiries = redis.call('hgetall', KEYS[1]), {}
for from = 1, #all, 2000 do
  local names = {}
  for at = from, math.min(from + 1999, #all), 2 do names[#names + 1] = all[at] end
  expiries[#expiries + 1] = redis.call('hpexpiretime', KEYS[1], 'fields', #names, unpack(names))
end
return {all, expiries, redis.call('pexpiretime', KEYS[1])}`;

/** Only a script can read a hash that keeps gaining fields together with their expiry times. */
async function readGrowingHash(source: Source, key: Uint8Array): Promise<Attempt> {
  const reply = await source.store.call(key, ["EVAL_RO", READ_HASH_SCRIPT, "1", key]);
  // The user may lack the right to run scripts, or the hash may be too large for one. The next attempt may meet no
  // write.
  if (reply instanceof RespError) return { status: "changed" };
  const { replies, expiresAtMs } = source.parseKeyReplies(key, listOf(reply));
  const fields = withExpiries(itemsOf("hash", bulksOf(replies[0])), listOf(replies[1]).flatMap(listOf));
  return collected("hash", fields, expiresAtMs);
}

async function readStream(source: Source, key: Uint8Array): Promise<Attempt> {
  const found = await readAtomically(source, key, [["XINFO", "STREAM", key, "FULL", "COUNT", "0"]]);
  if ("status" in found) return found;
  const info = fieldsOf(found.replies[0]);
  const groups = listOf(info.get("groups")).map(fieldsOf);
  const pending = groups.flatMap((group) =>
    listOf(group.get("pending"))
      .map(listOf)
      .map(
        ([id, consumer, deliveredMs, deliveries]): Pending => ({
          id: textOf(id),
          group: group.get("name") as Uint8Array,
          consumer: consumer as Uint8Array,
          deliveredMs: textOf(deliveredMs),
          deliveries: textOf(deliveries),
        }),
      ),
  );
  const stream: StreamSource = {
    info,
    groups,
    consumersOf: (group) => Promise.resolve(listOf(group.get("consumers")).map(fieldsOf)),
    entries: listOf(info.get("entries"))
      .map(listOf)
      .map(([id, fields]) => ({ id: textOf(id), fields: bulksOf(fields) })),
    pending: pending.sort((one, other) => compareIds(one.id, other.id)).values(),
  };
  return filled("stream", found.expiresAtMs, (add) => stepsOf(stream, add));
}
