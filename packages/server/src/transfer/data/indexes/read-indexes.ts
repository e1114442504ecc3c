import { RespError, type RespValue } from "@sherd/client";
import { databasesToRead } from "../store/databases.ts";
import { bulksOf, type Command, confirmingRefusal, fieldsOf, isUnknownCommand, textOf } from "../store/replies.ts";
import { keyOfEachServer } from "../store/slot-keys.ts";
import type { Store } from "../store/store.ts";
import { definitionFromInfo, type IndexEntry, withBulkStrings } from "./index-definition.ts";
import { type Lookup, type Refused, refused, type Unsupported, unsupported } from "./index-result.ts";

/** Sends a command to one server. */
export type Ask = (command: Command) => Promise<RespValue>;

export interface LeftOutIndex {
  readonly name: Uint8Array;
  readonly reason: string;
  /** FT.INFO has failed, so nothing is known about the definition. */
  readonly isUnread?: true;
}

/** What is known about a source's indexes, apart from the definitions that can be transferred. */
export interface UnreadIndexes {
  readonly leftOut: readonly LeftOutIndex[];
  /** The server's reason if it has refused to list them. */
  readonly refusal?: string | undefined;
  /** The indexes may have aliases and synonyms, which no command lists. */
  readonly mayHaveAliases?: boolean;
}

export interface FoundIndexes extends UnreadIndexes {
  readonly definitions: readonly IndexEntry[];
  /** The server has no search. */
  readonly lacksSearch?: boolean;
}

export const NO_INDEXES: FoundIndexes = { definitions: [], leftOut: [] };
export const ONLY_DATABASE_0 = "indexes work only in database 0";
const NOT_FOUND = "FT.INFO does not find it, because it has just been dropped or its name is not UTF-8";

export const isUnknownIndex = (reply: RespValue): boolean =>
  reply instanceof RespError && /unknown index|no such index|index.* not found/i.test(reply.message);

/** Each master of a Redis Cluster may have its own indexes. */
export const serversOf = (store: Store): Ask[] =>
  (store.topology.kind === "cluster" ? keyOfEachServer(store) : [Buffer.alloc(0)]).map(
    (key) => (command) => store.call(key, command),
  );

export async function listIndexes(ask: Ask): Promise<Uint8Array[] | RespError> {
  const reply = await confirmingRefusal(() => ask(["FT._LIST"]));
  if (Array.isArray(reply)) return reply.map((name: RespValue) => Buffer.from(textOf(withBulkStrings(name)), "latin1"));
  return reply instanceof RespError ? reply : new RespError("ERR the reply of FT._LIST is not a list");
}

/** Returns undefined if a reply of FT.INFO has no name, or has lost some of its bytes. */
export function indexNameIn(reply: RespValue): string | undefined {
  const name = fieldsOf(reply).get("index_name");
  if (name === undefined || (typeof name === "string" && name.includes("\uFFFD"))) return undefined;
  return textOf(withBulkStrings(name));
}

/** For an alias, the result has the name of the index. */
export async function readIndex(ask: Ask, name: Uint8Array): Promise<Lookup<IndexEntry> | Unsupported> {
  const reply = await ask(["FT.INFO", name]);
  if (reply instanceof RespError) return isUnknownIndex(reply) ? { kind: "missing" } : refused(reply);
  const definition = definitionFromInfo(Buffer.from(indexNameIn(reply) ?? textOf(name), "latin1"), reply);
  if (definition.kind !== "found") return definition;
  return { kind: "found", value: { args: definition.value, aliases: bulksOf(fieldsOf(reply).get("aliases") ?? []) } };
}

const IN_OTHER_DATABASE = unsupported(ONLY_DATABASE_0);

function leftOutIndex(name: Uint8Array, index: { readonly kind: "missing" } | Refused | Unsupported): LeftOutIndex {
  if (index.kind === "refused") return { name, reason: index.error.message, isUnread: true };
  return { name, reason: index.kind === "missing" ? NOT_FOUND : index.reason };
}

/**
 * Reads the indexes of the database that the store's address names, or of all. A refusal is no error, because the keys
 * can be transferred nevertheless.
 */
export async function readIndexes(store: Store, servers: readonly Ask[] = serversOf(store)): Promise<FoundIndexes> {
  const { isValkey, kind } = store.topology;
  // Only valkey-search has indexes in other databases. Redis would list those of database 0 there.
  if (store.database !== 0 && !isValkey) return NO_INDEXES;
  const definitions: IndexEntry[] = [];
  const leftOut: LeftOutIndex[] = [];
  const seen = new Set<string>();
  for (const ask of servers) {
    const names = await listIndexes(ask);
    if (names instanceof RespError)
      return isUnknownCommand(names) ? { ...NO_INDEXES, lacksSearch: true } : { ...NO_INDEXES, refusal: names.message };
    for (const name of names.filter((one) => !seen.has(textOf(one)))) {
      seen.add(textOf(name));
      const index = store.database === 0 ? await readIndex(ask, name) : IN_OTHER_DATABASE;
      if (index.kind === "found") definitions.push(index.value);
      else leftOut.push(leftOutIndex(name, index));
    }
  }
  if (isValkey && store.address.database === undefined) leftOut.push(...(await indexesOfOtherDatabases(store)));
  return { definitions, leftOut, mayHaveAliases: kind !== "sherd" && definitions.length > 0 };
}

async function indexesOfOtherDatabases(store: Store): Promise<LeftOutIndex[]> {
  const leftOut: LeftOutIndex[] = [];
  for (const database of (await databasesToRead(store)).filter((number) => number > 0)) {
    const other = await store.openDatabase(database);
    leftOut.push(...(await readIndexes(other).finally(() => other.destroy())).leftOut);
  }
  return leftOut;
}
