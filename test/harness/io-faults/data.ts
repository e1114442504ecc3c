import { createHash } from "node:crypto";
import type { RespConnection } from "@sherd/client";
import { expect } from "vitest";
import { openInput, readInput, textOf } from "../../../packages/server/src/transfer/data/index.ts";
import { ByteStream, isRedisFile, readRdb } from "../../../packages/server/src/transfer/rdb/index.ts";
import { ask, contentsOf } from "../contents.ts";
import { contentsOf as recordsOf } from "../every-type.ts";

export interface Server {
  readonly port: number;
  readonly connection: RespConnection;
}

const LIBRARY = "#!lua name=library\nredis.register_function('one', function() return 1 end)";
const SCRIPT = "return 1";
/** The number of keys that `fill` writes. */
export const KEYS = 6;

export async function send({ connection }: Server, ...lines: string[]): Promise<void> {
  await Promise.all(lines.map((line) => ask(connection, line)));
}

export const clear = (server: Server): Promise<void> => send(server, "FLUSHALL", "FUNCTION FLUSH");

/** Writes keys of both shards and of two databases, a library and a script. The list has pages, and is stored in steps. */
export async function fill(server: Server): Promise<void> {
  await clear(server);
  await send(
    server,
    "SET a 1 PXAT 4000000000000",
    "HSET b field value",
    `RPUSH list ${Array.from({ length: 1_001 }, (_, at) => at).join(" ")}`,
    "XADD stream 1-1 field value",
  );
  await send(server, "SELECT 3", "SET c 3", "ZADD d 1 one", "SELECT 0");
  await server.connection.call(["FUNCTION", "LOAD", LIBRARY]);
  await server.connection.call(["SCRIPT", "LOAD", SCRIPT]);
}

export async function stateOf({ port, connection }: Server): Promise<unknown> {
  const libraries = (await ask(connection, "FUNCTION LIST WITHCODE")) as string[][];
  return { ...(await contentsOf(port, [0, 3])), libraries: libraries.map((fields) => fields.at(-1)) };
}

export async function expectScript({ connection }: Server): Promise<void> {
  expect(await ask(connection, `SCRIPT EXISTS ${createHash("sha1").update(SCRIPT).digest("hex")}`)).toEqual([1]);
}

/** Returns the keys, and the scripts, libraries and users, of an export in any format. */
export async function exportedIn(path: string): Promise<{ keys: string[]; extras: string[] }> {
  const input = await openInput(path);
  const extras: (string | Uint8Array)[] = [];
  const keys = await recordsOf(async (sink) => {
    const take = sink.take.bind(sink);
    if (!isRedisFile(input)) {
      return readInput(input, {
        take,
        onChecked: () => {},
        takeExtras: async ({ scripts = [], functions = [], users = [] }) =>
          void extras.push(...scripts, ...functions, ...users),
      });
    }
    const stream = new ByteStream(input.open());
    const { scripts, functions } = await readRdb(stream, path, { take });
    await stream.close();
    return extras.push(...scripts, ...functions);
  });
  return { keys, extras: extras.map(textOf) };
}
