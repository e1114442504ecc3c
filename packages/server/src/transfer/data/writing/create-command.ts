import { EMPTY_BYTES } from "../../../core/base/index.ts";
import { encodeValue, PlainPayloadWriter } from "../../../core/rdb/index.ts";
import { CHUNK_BYTES, UNSPLIT_STRING_BYTES_MAX } from "../limits.ts";
import type { DataRecord } from "../record.ts";
import { type Command, textOf, type Word } from "../store/replies.ts";
import { rangesOf } from "../types/string.ts";
import { sourceOf, TRANSFER_TYPES } from "../types/table.ts";
import { asSparse, type ChunkedValue, plainTypeOf } from "../values/value.ts";

/* The single commands that create a key with its value and its expiry time, and so need no staging key. */

/** The reply is nil if the key exists and `replaces` is false. */
export function setCommand({ key, expiresAtMs }: DataRecord, value: Uint8Array, replaces: boolean): Command {
  const command: Word[] = ["SET", key, value];
  if (expiresAtMs !== undefined) command.push("PXAT", String(expiresAtMs));
  if (!replaces) command.push("NX");
  return command;
}

/**
 * KEYS: the key. ARGV: the number of options of SET, those options, and pairs of an offset and bytes. The first two
 * commands change nothing, but show whether they are allowed. The key is missing after SET if it has expired.
 */
const SPARSE_SCRIPT = Buffer.from(`local key, options = KEYS[1], tonumber(ARGV[1])
redis.call('exists', key)
local probe = redis.pcall('setrange', key, 0, '')
if type(probe) == 'table' and not string.find(probe.err, 'WRONGTYPE') then return probe end
local reply = redis.call('set', key, '', unpack(ARGV, 2, options + 1))
if not reply or redis.call('exists', key) == 0 then return reply end
for at = options + 2, #ARGV, 2 do
  local length = redis.pcall('setrange', key, ARGV[at], ARGV[at + 1])
  if type(length) == 'table' then
    redis.call('del', key)
    return length
  end
end
return reply`);

/** Replies like `setCommand`, but does not write the holes. Returns undefined unless the value is a short sparse string. */
export function sparseSetCommand(record: DataRecord, replaces: boolean): Command | undefined {
  const value = asSparse(record.value);
  if (value?.type !== "string" || value.bytes > UNSPLIT_STRING_BYTES_MAX) return undefined;
  const options = setCommand(record, EMPTY_BYTES, replaces).slice(3);
  return ["EVAL", SPARSE_SCRIPT, "1", record.key, String(options.length), ...options, ...[...rangesOf(value)].flat()];
}

/**
 * The reply is BUSYKEY if the key exists and `replaces` is false. Returns undefined for a value that is large or
 * sparse, is a stream, or has field TTLs or an unusual score.
 */
export function restoreCommand(record: DataRecord, value: ChunkedValue, replaces: boolean): Command | undefined {
  const payload = payloadOf(value);
  if (payload === undefined) return undefined;
  const command: Word[] = ["RESTORE", record.key, String(record.expiresAtMs ?? 0), payload];
  if (record.expiresAtMs !== undefined) command.push("ABSTTL");
  if (replaces) command.push("REPLACE");
  return command;
}

const writer = new PlainPayloadWriter();

function payloadOf(value: ChunkedValue): Uint8Array | undefined {
  if (TRANSFER_TYPES[value.type].module !== undefined)
    return value.bytes <= CHUNK_BYTES && !value.isSparse ? encodeValue(sourceOf(value, 0), "any") : undefined;
  const type = plainTypeOf(value);
  if (type === undefined) return undefined;
  const [items = []] = value.chunks();
  writer.begin(type, items.length);
  for (const item of items) {
    writer.string(item[0] as Uint8Array);
    if (type === "hash") writer.string(item[1] as Uint8Array);
    if (type !== "zset") continue;
    const score = scoreOf(item[1] as Uint8Array);
    if (score === undefined) return undefined;
    writer.score(score);
  }
  return Buffer.from(writer.end());
}

const DECIMAL = /^-?\d+(\.\d+)?(e[-+]?\d+)?$/;
/** A double holds every integer with this many digits. */
const EXACT_DIGITS_MAX = 15;

/** Returns undefined for a text that ZADD might read differently or refuse. */
function scoreOf(bytes: Uint8Array): number | undefined {
  let integer = bytes.length > 0 && bytes.length <= EXACT_DIGITS_MAX ? 0 : -1;
  for (let at = 0; at < bytes.length && integer >= 0; at += 1) {
    const digit = (bytes[at] as number) - 0x30;
    integer = digit >= 0 && digit <= 9 ? integer * 10 + digit : -1;
  }
  if (integer >= 0) return integer;
  const text = textOf(bytes);
  if (text === "inf" || text === "-inf") return Number(text.replace("inf", "Infinity"));
  const score = DECIMAL.test(text) ? Number(text) : 0;
  // ZADD refuses a number that overflows to infinity or underflows to zero.
  return Number.isFinite(score) && score !== 0 ? score : undefined;
}
