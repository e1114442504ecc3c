import { CHUNK_BYTES, PAGE_MEMBERS_MAX } from "./limits.ts";
import { Abandoned, Pager } from "./pager.ts";
import { readStreamPages } from "./read-stream-pages.ts";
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
 * Reads a value of any size page by page, between WATCH and EXEC. The value is returned only if the key was not written
 * meanwhile.
 */
export async function readPages(source: Source, key: Uint8Array, type: ValueType): Promise<Attempt> {
  const { store } = source;
  const value = new ChunkedValue(type);
  let attempt: Attempt | undefined;
  try {
    attempt = await store.withConnection(store.serverOf(key), (connection) =>
      readWatched(source, new Pager(store, connection, key), value),
    );
    return attempt;
  } catch (error) {
    if (error instanceof Abandoned) return { status: error.status };
    if (outageOf(error) !== undefined) return { status: "disconnected" };
    throw error;
  } finally {
    if (attempt?.status !== "read") value.dispose();
  }
}

async function readWatched(source: Source, pager: Pager, value: ChunkedValue): Promise<Attempt> {
  const { key } = pager;
  await pager.call(["WATCH", key]);
  const isConsistent = await readItems(source, pager, value.type, (item) => addChecked(value, item));
  const expiry = await Promise.all(source.expiryCommands(key).map((command) => pager.call(command)));
  const check = await Promise.all(source.watchCheck(key).map((command) => pager.call(command)));
  const { exists, expiresAtMs } = source.snapshotOf(key, expiry);
  if (!exists) return { status: "gone" };
  if (!isConsistent || check.at(-1) === null) return { status: "changed", cost: value.cost };
  return value.chunkCount === 0 ? { status: "gone" } : { status: "read", value, expiresAtMs };
}

/**
 * Returns false if it saw a change that WATCH might miss. The initial length bounds the read of a value that keeps
 * growing.
 */
async function readItems(source: Source, pager: Pager, type: ValueType, add: Add): Promise<boolean> {
  if (type === "stream") return readStreamPages(pager, add);
  const { key } = pager;
  const length = Number(await pager.call([LENGTH_COMMAND[type], key]));
  if (type === "hash" || type === "set") return scanMembers(source, pager, type, length, add);
  if (type === "string") {
    for (let at = 0; at < length; at += CHUNK_BYTES) {
      add([(await pager.call(["GETRANGE", key, String(at), String(at + CHUNK_BYTES - 1)])) as Uint8Array]);
    }
    return true;
  }
  for (let at = 0; at < length; ) {
    const page = await pager.page((count) => {
      const range = [key, String(at), String(at + count - 1)];
      return type === "list" ? ["LRANGE", ...range] : ["ZRANGE", ...range, "WITHSCORES"];
    });
    if (page.length === 0) return false;
    const items = itemsOf(type, bulksOf(page));
    items.forEach(add);
    at += items.length;
  }
  return true;
}

async function scanMembers(
  source: Source,
  pager: Pager,
  type: "hash" | "set",
  length: number,
  add: Add,
): Promise<boolean> {
  const { key } = pager;
  let cursor = "0";
  let members = 0;
  do {
    const page = await pager.page((count) => [
      type === "hash" ? "HSCAN" : "SSCAN",
      key,
      cursor,
      "COUNT",
      String(count),
    ]);
    cursor = textOf(page[0]);
    let items = itemsOf(type, bulksOf(page[1]));
    members += items.length;
    if (members > 2 * length + PAGE_MEMBERS_MAX) throw new Abandoned("changed");
    if (type === "hash" && source.hasFieldExpiry) {
      const replies = await Promise.all(fieldExpiryCommands(key, items).map((command) => pager.call(command)));
      items = withExpiries(items, replies.flatMap(listOf));
    }
    items.forEach(add);
  } while (cursor !== "0");
  // Redis may return a member twice. There may be fewer, because HLEN counts expired fields until they are removed.
  return members <= length;
}
