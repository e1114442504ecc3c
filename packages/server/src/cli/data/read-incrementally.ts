import { AttemptAborted, IncrementalReader } from "./incremental-reader.ts";
import { CHUNK_BYTES, READ_MEMBERS_MAX } from "./limits.ts";
import { readStreamIncrementally } from "./read-stream-incrementally.ts";
import { bulksOf, listOf, textOf } from "./replies.ts";
import { outageOf } from "./retrier.ts";
import { type Attempt, addChecked, fieldExpiryCommands, type Source, withExpiries } from "./source.ts";
import { ChunkedValue, type Item, itemsOf, type ValueType } from "./value.ts";

export const LENGTH_COMMAND: Readonly<Record<ValueType, string>> = {
  string: "STRLEN",
  hash: "HLEN",
  list: "LLEN",
  set: "SCARD",
  zset: "ZCARD",
  stream: "XLEN",
};

type Add = (item: Item) => void;

/**
 * Reads a value of any size with many commands, under an optimistic lock (WATCH, then EXEC). The value is returned only
 * if the key was not written meanwhile.
 */
export async function readIncrementally(source: Source, key: Uint8Array, type: ValueType): Promise<Attempt> {
  const { store } = source;
  const value = new ChunkedValue(type);
  let attempt: Attempt | undefined;
  try {
    attempt = await store.withConnection(store.serverOf(key), (connection) =>
      readWatched(source, new IncrementalReader(store, connection, key), value),
    );
    return attempt;
  } catch (error) {
    if (error instanceof AttemptAborted) return { status: error.status };
    if (outageOf(error) !== undefined) return { status: "disconnected" };
    throw error;
  } finally {
    if (attempt?.status !== "read") value.dispose();
  }
}

async function readWatched(source: Source, reader: IncrementalReader, value: ChunkedValue): Promise<Attempt> {
  const { key } = reader;
  await reader.call(["WATCH", key]);
  const isConsistent = await readItems(source, reader, value.type, (item) => addChecked(value, item));
  const expiry = await Promise.all(source.expiryCommands(key).map((command) => reader.call(command)));
  const check = await Promise.all(source.watchCheckCommands(key).map((command) => reader.call(command)));
  const { exists, expiresAtMs } = source.parseKeyReplies(key, expiry);
  if (!exists) return { status: "gone" };
  if (!isConsistent || check.at(-1) === null) return { status: "changed", cost: value.cost };
  return value.chunkCount === 0 ? { status: "gone" } : { status: "read", value, expiresAtMs };
}

/**
 * Passes all items of the value to `add`. Returns false if it saw a change that WATCH might miss. The read is bounded
 * by the value's initial length, so it ends even if the value keeps growing.
 */
async function readItems(source: Source, reader: IncrementalReader, type: ValueType, add: Add): Promise<boolean> {
  if (type === "stream") return readStreamIncrementally(reader, add);
  const { key } = reader;
  const length = Number(await reader.call([LENGTH_COMMAND[type], key]));
  if (type === "hash" || type === "set") return scanMembers(source, reader, type, length, add);
  if (type === "string") {
    for (let at = 0; at < length; at += CHUNK_BYTES) {
      add([(await reader.call(["GETRANGE", key, String(at), String(at + CHUNK_BYTES - 1)])) as Uint8Array]);
    }
    return true;
  }
  for (let at = 0; at < length; ) {
    const reply = await reader.nextMembers((count) => {
      const range = [key, String(at), String(at + count - 1)];
      return type === "list" ? ["LRANGE", ...range] : ["ZRANGE", ...range, "WITHSCORES"];
    });
    if (reply.length === 0) return false;
    const items = itemsOf(type, bulksOf(reply));
    items.forEach(add);
    at += items.length;
  }
  return true;
}

async function scanMembers(
  source: Source,
  reader: IncrementalReader,
  type: "hash" | "set",
  length: number,
  add: Add,
): Promise<boolean> {
  const { key } = reader;
  let cursor = "0";
  let members = 0;
  do {
    const reply = await reader.nextMembers((count) => [
      type === "hash" ? "HSCAN" : "SSCAN",
      key,
      cursor,
      "COUNT",
      String(count),
    ]);
    cursor = textOf(reply[0]);
    let items = itemsOf(type, bulksOf(reply[1]));
    members += items.length;
    if (members > 2 * length + READ_MEMBERS_MAX) throw new AttemptAborted("changed");
    if (type === "hash" && source.hasFieldExpiry) {
      const replies = await Promise.all(fieldExpiryCommands(key, items).map((command) => reader.call(command)));
      items = withExpiries(items, replies.flatMap(listOf));
    }
    items.forEach(add);
  } while (cursor !== "0");
  // Redis may return a member twice. There may be fewer, because HLEN counts expired fields until they are removed.
  return members <= length;
}
