import { RespConnection, RespError } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

const KEYS = Array.from({ length: 1_000 }, (_, at) => `{1}c${at}`).sort();
const MOVE_MS_MAX = 40_000;

const text = (value: unknown): string => Buffer.from(value as Uint8Array).toString();

async function connect(host: string, port: number): Promise<RespConnection> {
  const connection = await RespConnection.open({ host, port });
  onTestFinished(() => connection.close());
  return connection;
}

async function scanOnce(node: RespConnection, cursor: string): Promise<{ cursor: string; keys: string[] }> {
  const reply = await node.call(["SCAN", cursor, "MATCH", "{1}*", "COUNT", "200"]);
  if (reply instanceof RespError) throw new Error(reply.message);
  const [next, keys] = reply as [Uint8Array, Uint8Array[]];
  return { cursor: text(next), keys: keys.map(text) };
}

async function scan(node: RespConnection, from: string): Promise<string[]> {
  const { cursor, keys } = await scanOnce(node, from);
  return cursor === "0" ? keys : [...keys, ...(await scan(node, cursor))];
}

const distinct = (keys: readonly string[]): string[] => [...new Set(keys)].sort();

// JuiceFS scans only the master of its hash tag, and its garbage collector deletes the data that the scan does not find.
test("a master lists all its keys after the leader has followed the traffic to another node", async () => {
  const cluster = await TestCluster.start({ shards: 1 });
  const writer = await connect(cluster.firstNode.host, cluster.firstNode.respPort);
  expect(await writer.call(["MSET", ...KEYS.flatMap((key) => [key, "v"])])).toBe("OK");
  const master = cluster.node((await cluster.allLeaders()).get(1) as string);
  const first = await scanOnce(await connect(master.host, master.clusterPort), "0");
  expect(first.keys.length).toBeLessThan(KEYS.length);

  const other = cluster.node(cluster.names.find((name) => name !== master.name) as string);
  const reader = await connect(other.host, other.respPort);
  const pooled = await connect(master.host, master.clusterPort);
  const readElsewhere = async (): Promise<unknown> => {
    await Promise.all(KEYS.slice(0, 100).map((key) => reader.call(["GET", key])));
    return pooled.call(["GET", "{1}c0"]);
  };
  await expect.poll(readElsewhere, { timeout: MOVE_MS_MAX }).toMatchObject({ kind: "MOVED" });

  expect(distinct([...first.keys, ...(await scan(pooled, first.cursor))])).toEqual(KEYS);
  expect(distinct(await scan(pooled, "0"))).toEqual(KEYS);
  expect(await pooled.call(["KEYS", "{1}*"])).toHaveLength(KEYS.length);
  expect(await pooled.call(["FLUSHDB"])).toBe("OK");
  expect(await reader.call(["DBSIZE"])).toBe(0);
});
