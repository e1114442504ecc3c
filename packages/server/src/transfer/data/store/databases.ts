import { type Address, type RespConnection, RespError, type RespValue } from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";
import { sentence } from "../../../remote/types.ts";
import { type Coverage, covering, EVERY_DATABASE, EVERY_SLOT } from "../coverage.ts";
import { PROBED_DATABASES_MAX, SCAN_COUNT } from "../limits.ts";
import { parseScanReply } from "../reading/scan.ts";
import { Info } from "./info.ts";
import { keyInSlot, keyOfEachServer } from "./slot-keys.ts";
import { leadersOf, type Store } from "./store.ts";

const INFO = ["INFO", "keyspace"] as const;
/** How Redis, Garnet and proxies say that they have no such database. */
const NO_SUCH_DATABASE = /^ERR.*(out of range|invalid (DB|database) index|SELECT is not allowed|unknown command)/i;
/** A server that accepts this number ignores SELECT, as Kvrocks does. */
const IMPOSSIBLE_DATABASE = 2 ** 31 - 1;

/** The non-empty databases, with their numbers of keys if the store tells them. */
export type KeyCounts = ReadonlyMap<number, number | undefined>;

/** A cluster's counts can be incomplete while leaders change, so use `databasesToRead` to decide what to read. */
export async function databasesOf(store: Store): Promise<KeyCounts> {
  const counts = await countsOfEachServer(store);
  return counts ?? new Map((await databasesToRead(store)).map((database) => [database, undefined]));
}

/** The numbers of all databases that may have keys, in order. */
export async function databasesToRead(store: Store): Promise<number[]> {
  return (await surveyDatabases(store)).toRead;
}

/**
 * Like `databasesToRead`, but it also returns the databases that have been shown to be empty. It throws if neither INFO
 * nor SCAN can show that.
 */
export async function surveyDatabases(store: Store): Promise<{ readonly toRead: number[]; readonly empty: Coverage }> {
  const toRead = await (store.topology.kind === "sherd" ? databasesOfSherd(store) : databasesOfRedis(store));
  const empty = EVERY_DATABASE.filter((database) => !toRead.includes(database));
  return {
    toRead: toRead.sort((one, other) => one - other),
    empty: empty.flatMap((database) => covering(database, [EVERY_SLOT])),
  };
}

/**
 * sherd's counts may be incomplete: slots can move to a shard that is not asked, and a forwarding node reports what it
 * has last heard from the leaders. SCAN has neither gap.
 */
async function databasesOfSherd(store: Store): Promise<number[]> {
  const counts = await (store.isRouting ? countsOfEachShard(store) : countsOfEachServer(store));
  const found = await Promise.all(
    EVERY_DATABASE.map(async (database) => counts?.has(database) === true || mayHaveKeys(store, database, counts)),
  );
  return EVERY_DATABASE.filter((_, at) => found[at]);
}

/** If the user may not select the database, `counts` are the only evidence that it is empty. */
async function mayHaveKeys(store: Store, database: number, counts: KeyCounts | undefined): Promise<boolean> {
  const key = keyInSlot(0);
  const result = await store.retry(async () => {
    // This read updates the slot map if the leader is down.
    await store.callOnce(key, ["EXISTS", key]);
    return store.withConnection(store.serverOf(key), async (node) => {
      const selected = database === store.database ? "OK" : await node.call(["SELECT", String(database)]);
      if (!(selected instanceof RespError)) return scanFindsKey(node, store.name, "SHARDS", "ALL");
      if (selected.kind === "NOPERM" && counts === undefined) throw unknownDatabases(store, selected.message);
      // Any other error is returned, so that an outage is retried.
      return selected.kind === "NOPERM" || NO_SUCH_DATABASE.test(selected.message) ? false : selected;
    });
  });
  // An error that is no outage leaves the question open.
  return result !== false;
}

async function databasesOfRedis(store: Store): Promise<number[]> {
  const counts = await countsOfEachServer(store);
  if (counts !== undefined) return [...counts.keys()];
  const { kind, slots } = store.topology;
  const found = new Set<number>();
  for (const server of kind === "single" ? [store.address] : leadersOf(slots)) {
    const result = await store.retry(() => probeDatabases(store, server));
    if (result instanceof RespError) throw unknownDatabases(store, result.message);
    for (const database of result) found.add(database);
  }
  return [...found];
}

/** Selects one database after the other until the server has no more, and returns those in which SCAN finds a key. */
function probeDatabases(store: Store, server: Address): Promise<number[] | RespError> {
  return store.withConnection(server, async (connection) => {
    const hasOwnKeys = await scanFindsKey(connection, store.name);
    if (hasOwnKeys instanceof RespError) return hasOwnKeys;
    const found = hasOwnKeys ? [store.database] : [];
    const select = (database: number): Promise<RespValue> => connection.call(["SELECT", String(database)]);
    if ((await select(IMPOSSIBLE_DATABASE)) === "OK") return found;
    for (let database = 0; database <= PROBED_DATABASES_MAX; database += 1) {
      if (database === store.database) continue;
      const selected = await select(database);
      if (selected instanceof RespError) return NO_SUCH_DATABASE.test(selected.message) ? found : selected;
      const hasKeys = await scanFindsKey(connection, store.name);
      if (hasKeys instanceof RespError) return hasKeys;
      if (hasKeys) found.push(database);
    }
    throw unknownDatabases(store, `it has more than ${PROBED_DATABASES_MAX} databases`);
  });
}

const unknownDatabases = ({ name }: Store, reason: string): SherdError =>
  new SherdError(
    "SHERD_OPERATION_FAILED",
    `${name} does not tell which databases have keys (INFO), and they cannot be scanned: ${sentence(reason)}`,
    { advice: "Allow the user +info, or +select and +scan." },
  );

async function scanFindsKey(node: RespConnection, name: string, ...options: string[]): Promise<boolean | RespError> {
  let cursor = "0";
  do {
    const reply = await node.call(["SCAN", cursor, "COUNT", String(SCAN_COUNT), ...options]);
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
async function countsOfEachShard(store: Store): Promise<KeyCounts | undefined> {
  const infos: RespValue[] = [];
  for (const { from } of store.topology.slots) {
    const witness = keyInSlot(from);
    const [, info = null] = await store.pipeline(witness, [["EXISTS", witness], INFO, ["EXISTS", witness]]);
    infos.push(info);
  }
  return countsIn(store, infos);
}

const countsOfEachServer = async (store: Store): Promise<KeyCounts | undefined> =>
  countsIn(store, await Promise.all(keyOfEachServer(store).map((key) => store.call(key, INFO))));

/** Returns undefined unless every reply lists its server's non-empty databases. */
function countsIn({ topology }: Store, replies: readonly RespValue[]): KeyCounts | undefined {
  const found = new Map<number, number>();
  for (const reply of replies) {
    const counts = new Info(reply).keyCounts();
    if (counts === undefined) return undefined;
    for (const [database, keys] of counts) {
      // Redis lists no empty database. Kvrocks lists 0 keys until it is asked to count them.
      if (keys === 0 && topology.kind !== "sherd") return undefined;
      found.set(database, (found.get(database) ?? 0) + keys);
    }
  }
  return found;
}

/** The total for a progress display; undefined if it is unknown or no database has keys. */
export const totalKeys = (databases: KeyCounts): number | undefined =>
  [...databases.values()].reduce<number>((sum, keys) => sum + (keys ?? Number.NaN), 0) || undefined;
