import { SherdError } from "../../core/base/index.ts";
import { sentence } from "../target/types.ts";
import { firstError, textOf } from "./replies.ts";
import { keyOfEachServer } from "./slot-keys.ts";
import type { Store } from "./store.ts";

/** The number of keys in each database that has any. A store that does not tell is refused, or keys would be missed silently. */
export async function databasesOf(store: Store): Promise<Map<number, number>> {
  const replies = await Promise.all(keyOfEachServer(store).map((key) => store.call(key, ["INFO", "keyspace"])));
  const refusal = firstError(replies);
  if (refusal !== undefined) {
    const detail = `${store.name} does not tell which databases have keys (INFO): ${sentence(refusal.message)}`;
    throw new SherdError("SHERD_OPERATION_FAILED", detail);
  }
  const found = new Map<number, number>();
  const text = replies.map(textOf).join("\n");
  for (const [, database, keys] of text.matchAll(/^db(\d+):keys=(\d+)/gm)) {
    found.set(Number(database), (found.get(Number(database)) ?? 0) + Number(keys));
  }
  return found;
}

/** The total for a progress display; undefined if no database has keys. */
export const totalKeys = (databases: ReadonlyMap<number, number>): number | undefined =>
  databases.size === 0 ? undefined : [...databases.values()].reduce((sum, keys) => sum + keys);
