import { RespConnection, RespError, type RespValue } from "@sherd/client";

export type Plain = string | number | null | readonly Plain[];

function plain(value: RespValue): Plain {
  if (value instanceof RespError) throw new Error(value.message);
  if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
  return Array.isArray(value) ? value.map(plain) : typeof value === "bigint" ? Number(value) : (value as Plain);
}

/** Sends a command whose words are separated by spaces. An error reply rejects. */
export const ask = async (connection: RespConnection, line: string): Promise<Plain> =>
  plain(await connection.call(line.split(" ")));

export const pairsOf = (flat: Plain | undefined): [string, Plain][] =>
  (flat as readonly Plain[]).flatMap((name, at, all) =>
    at % 2 === 0 ? [[name as string, all[at + 1] as Plain] as [string, Plain]] : [],
  );

/** Reads all keys of a small server with plain commands, so that tests do not depend on the code that copies them. */
export async function contentsOf(
  port: number,
  databases: readonly number[] = [0],
  host = "127.0.0.1",
): Promise<Record<string, unknown>> {
  const connection = await RespConnection.open({ host, port, inflightMax: 1_000_000 });
  const contents: Record<string, unknown> = {};
  try {
    for (const database of databases) {
      await ask(connection, `SELECT ${database}`);
      const read = async (key: string): Promise<void> => {
        const call: Call = (name, ...words) =>
          connection.call([...name.split(" "), ...[key, ...words].map((word) => Buffer.from(word, "latin1"))]);
        contents[`${database} ${key}`] = { expiry: plain(await call("PEXPIRETIME")), value: await valueOf(call) };
      };
      await Promise.all(((await ask(connection, "KEYS *")) as string[]).map(read));
    }
    return contents;
  } finally {
    connection.destroy();
  }
}

/** Runs a command on one key. */
type Call = (name: string, ...words: readonly string[]) => Promise<RespValue>;

async function valueOf(call: Call): Promise<unknown> {
  switch (await call("TYPE")) {
    case "string":
      return plain(await call("GET"));
    case "list":
      return plain(await call("LRANGE", "0", "-1"));
    case "set":
      return { set: (plain(await call("SMEMBERS")) as string[]).sort() };
    case "zset":
      return pairsOf(plain(await call("ZRANGE", "0", "-1", "WITHSCORES"))).map(([member, score]) => [
        member,
        Number((score as string).replace("inf", "Infinity")),
      ]);
    case "hash": {
      const fields = pairsOf(plain(await call("HGETALL"))).sort(([one], [other]) => (one < other ? -1 : 1));
      const times = await call("HPEXPIRETIME", "FIELDS", String(fields.length), ...fields.map(([name]) => name));
      // Redis 7.0 has no TTLs of fields.
      return fields.map((field, at) => [...field, Array.isArray(times) ? times[at] : -1]);
    }
    default:
      return streamOf(Object.fromEntries(pairsOf(plain(await call("XINFO STREAM", "FULL", "COUNT", "0")))));
  }
}

function streamOf(info: Record<string, Plain>): unknown {
  const groups = (info["groups"] as Plain[]).map((flat) => {
    const group = Object.fromEntries(pairsOf(flat));
    const consumers = (group["consumers"] as Plain[][]).map(([, name]) => name);
    return { name: group["name"], last: group["last-delivered-id"], pending: group["pending"], consumers };
  });
  return {
    groups,
    ...Object.fromEntries(
      ["entries", "last-generated-id", "entries-added", "max-deleted-entry-id"].map((name) => [name, info[name]]),
    ),
  };
}
