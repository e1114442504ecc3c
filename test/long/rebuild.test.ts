/** A replica with corrupt rows is rebuilt from the others. */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { keysOfShards, Load } from "../harness/load.ts";
import { eventually } from "../harness/wait.ts";

const REBUILD_TIMEOUT_MS = 240_000;
const SHARDS = 3;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Flips a bit of the value in every SSTable that contains it. */
function damage(store: string, value: Buffer): number {
  const tables = readdirSync(store).filter((name) => name.endsWith(".ldb"));
  return tables.filter((name) => {
    const content = readFileSync(join(store, name));
    // Compression keeps random bytes as they are, but the first ones may continue a match.
    const at = content.indexOf(value.subarray(8, 72));
    if (at < 0) return false;
    content[at + 10] = (content[at + 10] as number) ^ 1;
    writeFileSync(join(store, name), content);
    return true;
  }).length;
}

test("under load, corrupt rows on one node's disk are rebuilt automatically from the other nodes", async () => {
  const cluster = await TestCluster.start({ shards: SHARDS });
  const load = new Load(cluster);
  // The load uses the first four keys of each shard.
  const keys = keysOfShards(cluster.file, 5).filter((_, at) => at % 5 === 4);
  const value = randomBytes(2_048);
  const connections = cluster.connect();
  for (const { key } of keys) expect(await connections.call(bytes(key), ["SET", key, value])).toBe("OK");
  load.start();
  // A restart converts the engine's WAL into an SSTable.
  for (let round = 0; round < 2; round += 1) {
    await cluster.terminate("node-2");
    if (round === 0) await cluster.start("node-2");
  }
  expect(damage(join(cluster.dataOf("node-2"), "store"), value)).toBeGreaterThan(0);
  await cluster.start("node-2");
  // APPEND makes every replica read the rows.
  for (const { key } of keys) expect(await connections.call(bytes(key), ["APPEND", key, "+"])).toBe(value.length + 1);

  const said = (words: string): number => cluster.log("node-2").split(`"${words}"`).length - 1;
  await eventually("damage to be noticed", REBUILD_TIMEOUT_MS, () =>
    said("a replica is corrupt: it votes, but does not serve") > 0 ? true : undefined,
  );
  await eventually("new replicas in all places", REBUILD_TIMEOUT_MS, async () => {
    const { groups, nodes } = await cluster.status();
    const sound = groups.every(
      ({ leader, replicas }) =>
        leader !== undefined &&
        replicas.length === 3 &&
        replicas.every(({ lag, stopped, damaged }) => lag !== undefined && !stopped && !damaged),
    );
    // Wait until the new replica is a voter, because a learner does not count toward the quorum.
    const ready = nodes.every(({ state }) => state === "ready");
    return sound && ready && said("replica created") >= said("a replica is corrupt: it votes, but does not serve")
      ? true
      : undefined;
  });
  await load.acknowledge(200);
  // With node-1 down, node-2 is part of every quorum and may become the leader.
  await cluster.kill("node-1");
  await load.acknowledge(200);
  await load.stop();
  await load.verify(cluster.connect());
  expect(load.violations).toEqual([]);
  const again = cluster.connect();
  for (const { key } of keys) {
    const found = (await again.call(bytes(key), ["GET", key])) as Uint8Array;
    expect(Buffer.concat([value, Buffer.from("+")]).equals(found)).toBe(true);
  }
}, 900_000);
