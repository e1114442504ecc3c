import { type RespConnection, RespError, type RespValue } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { sentence } from "../../remote/types.ts";
import { type Coverage, covering, EVERY_DATABASE, EVERY_SLOT } from "./coverage.ts";
import { SCAN_COUNT } from "./limits.ts";
import { firstError, textOf } from "./replies.ts";
import { parseScanReply } from "./scan.ts";
import { keyInSlot, keyOfEachServer } from "./slot-keys.ts";
import type { Store } from "./store.ts";

const INFO = ["INFO", "keyspace"] as const;
/** The second reply is that of sherd 0.1.0, which has one database. */
const SELECT_REFUSED = /^NOPERM|^ERR SELECT is not allowed/;

/**
 * Returns the key count of each non-empty database, and throws if the store rejects INFO. A cluster's counts can be
 * incomplete while leaders change, so use `databasesToRead` to decide what to read.
 */
export async function databasesOf(store: Store): Promise<Map<number, number>> {
  return countsIn(store, await Promise.all(keyOfEachServer(store).map((key) => store.call(key, INFO))));
}

/** The numbers of all databases that may have keys, in order. */
export async function databasesToRead(store: Store): Promise<number[]> {
  return (await surveyDatabases(store)).toRead;
}

/** Like `databasesToRead`, but it also returns the databases that have been shown to be empty. */
export async function surveyDatabases(store: Store): Promise<{ readonly toRead: number[]; readonly empty: Coverage }> {
  const isSherd = store.topology.kind === "sherd";
  const counts = await (isSherd && store.isRouting ? countsOfEachShard(store) : databasesOf(store));
  const [toRead, empty]: [number[], Coverage[]] = [[...counts.keys()], []];
  const check = async (database: number): Promise<void> => {
    // sherd's counts may be incomplete: slots can move to a shard that is not asked, and a forwarding node reports what
    // it has last heard from the leaders. SCAN has neither gap.
    if (isSherd && (await mayHaveKeys(store, database))) toRead.push(database);
    else empty.push(covering(database, [EVERY_SLOT]));
  };
  await Promise.all(EVERY_DATABASE.filter((database) => !counts.has(database)).map(check));
  return { toRead: toRead.sort((one, other) => one - other), empty: empty.flat() };
}

/** Returns false if the database is empty, if the user may not select it, or if the release does not have it. */
async function mayHaveKeys(store: Store, database: number): Promise<boolean> {
  const key = keyInSlot(0);
  const result = await store.retry(async () => {
    // This read updates the slot map if the leader is down.
    await store.callOnce(key, ["EXISTS", key]);
    return store.withConnection(store.serverOf(key), async (node) => {
      const selected = await node.call(["SELECT", String(database)]);
      if (!(selected instanceof RespError)) return scanFindsKey(node, store.name);
      // Any other error is returned, so that an outage is retried.
      return SELECT_REFUSED.test(selected.message) ? false : selected;
    });
  });
  // An error that is no outage, such as that of an older release for SHARDS ALL, leaves the question open.
  return result !== false;
}

async function scanFindsKey(node: RespConnection, name: string): Promise<boolean | RespError> {
  let cursor = "0";
  do {
    const reply = await node.call(["SCAN", cursor, "COUNT", String(SCAN_COUNT), "SHARDS", "ALL"]);
    if (reply instanceof RespError) return reply;
    const step = parseScanReply(reply, name);
    if (step.keys.length > 0) return true;
    cursor = step.cursor;
  } while (cursor !== "0");
  return false;
}

/**
 * A node counts only the shards that it leads. INFO is therefore sent between two reads of the shard, which redirect
 * the whole pipeline if the node is not its leader.
 */
async function countsOfEachShard(store: Store): Promise<Map<number, number>> {
  const infos: RespValue[] = [];
  for (const { from } of store.topology.slots) {
    const witness = keyInSlot(from);
    const [, info = null] = await store.pipeline(witness, [["EXISTS", witness], INFO, ["EXISTS", witness]]);
    infos.push(info);
  }
  return countsIn(store, infos);
}

function countsIn(store: Store, replies: readonly RespValue[]): Map<number, number> {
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
