import type { Argv, Seen } from "../checkers/model/index.ts";

/** Sends a pipeline to one database, and returns its replies, of which none is an error. */
export type Ask = (database: number, commands: readonly Argv[]) => readonly Seen[];

type Items = readonly Seen[];

const pairsOf = (flat: Seen | undefined): [string, Seen][] =>
  (flat as Items).flatMap((name, at, all) => (at % 2 === 0 ? [[name as string, all[at + 1] as Seen]] : []));

const READS: Readonly<Record<string, (key: string) => Argv>> = {
  string: (key) => ["get", key],
  list: (key) => ["lrange", key, "0", "-1"],
  set: (key) => ["smembers", key],
  zset: (key) => ["zrange", key, "0", "-1", "withscores"],
  hash: (key) => ["hgetall", key],
  stream: (key) => ["xinfo", "stream", key, "full", "count", "0"],
};

function streamOf(reply: Seen): unknown {
  const info = Object.fromEntries(pairsOf(reply));
  const groups = (info["groups"] as Items).map((flat) => {
    const group = Object.fromEntries(pairsOf(flat));
    const consumers = (group["consumers"] as readonly Items[]).map(([, name]) => name);
    return { name: group["name"], last: group["last-delivered-id"], pending: group["pending"], consumers };
  });
  const names = ["entries", "last-generated-id", "entries-added", "max-deleted-entry-id"];
  return { groups, ...Object.fromEntries(names.map((name) => [name, info[name]])) };
}

function valueOf(type: string, reply: Seen, expiriesOf: (fields: readonly string[]) => Items): unknown {
  if (type === "set") return { set: (reply as readonly string[]).toSorted() };
  if (type === "stream") return streamOf(reply);
  if (type === "zset")
    return pairsOf(reply).map(([member, score]) => [member, Number((score as string).replace("inf", "Infinity"))]);
  if (type !== "hash") return reply;
  const fields = pairsOf(reply).sort(([one], [other]) => (one < other ? -1 : 1));
  const expiries = expiriesOf(fields.map(([name]) => name));
  return fields.map((field, at) => [...field, expiries[at]]);
}

/** The recording has strings for all numbers. */
const withoutNumbers = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value, (_, item: unknown) => (typeof item === "number" ? `${item}` : item)));

/** Reads all keys of a database in the form that `storableContentsOf` in `test/harness` gives to a recording. */
export function contentsOf(ask: Ask, database: number): [name: string, value: unknown][] {
  const keys = ask(database, [["keys", "*"]])[0] as readonly string[];
  const askAll = (read: (key: string, at: number) => Argv): Items => ask(database, keys.map(read));
  const types = askAll((key) => ["type", key]) as readonly string[];
  const expiries = askAll((key) => ["pexpiretime", key]);
  const replies = askAll((key, at) => READS[types[at] as string]?.(key) ?? ["type", key]);
  return keys.map((key, at) => {
    const value = valueOf(
      types[at] as string,
      replies[at] as Seen,
      (fields) => ask(database, [["hpexpiretime", key, "fields", `${fields.length}`, ...fields]])[0] as Items,
    );
    return [
      `${database} ${key}`,
      typeof value === "string"
        ? { expiry: `${expiries[at] as number}`, value }
        : withoutNumbers({ expiry: expiries[at], value }),
    ];
  });
}
