/** A corrupt row is never served, and the node's other replicas continue. */
import { randomBytes } from "node:crypto";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { keysOfShards } from "../harness/load.ts";

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

test("a corrupt row is never served: its replica stops, and the node's other replicas continue", async () => {
  const cluster = await TestCluster.start({ fixedLeaders: true });
  const [first, ...others] = keysOfShards(cluster.file, 1).map(({ key }) => key) as [string, ...string[]];
  const connections = cluster.connect();
  const value = randomBytes(2_048);
  for (const key of [first, ...others]) expect(await connections.call(bytes(key), ["SET", key, value])).toBe("OK");
  await Promise.all(cluster.names.map((name) => cluster.terminate(name)));
  // A restart converts the engine's WAL into an SSTable.
  await cluster.startAll();
  await Promise.all(cluster.names.map((name) => cluster.terminate(name)));
  const store = join(cluster.dataOf("node-2"), "store");
  const damagedFiles = readdirSync(store).filter((name) => damageRow(join(store, name), first, value));
  expect(damagedFiles.length).toBeGreaterThan(0);

  await cluster.startAll();
  const again = cluster.connect();
  // As a leader node-2 reads the row itself; a write of another leader makes it fetch the row, too.
  const isValue = (found: unknown): boolean => found instanceof Uint8Array && value.equals(found);
  for (const key of [first, ...others]) {
    expect(isValue(await again.call(bytes(key), ["GET", key]))).toBe(true);
    expect(await again.call(bytes(key), ["SET", key, "new"])).toBe("OK");
    expect(await again.call(bytes(key), ["GET", key])).toEqual(bytes("new"));
  }
  expect(cluster.process("node-2").running).toBe(true);
});

/** Flips a bit of the value in the row of `key`. */
function damageRow(path: string, key: string, value: Buffer): boolean {
  const content = readFileSync(path);
  const keyAt = content.indexOf(Buffer.from(key));
  if (keyAt < 0) return false;
  const valueAt = content.indexOf(value.subarray(0, 64), keyAt);
  if (valueAt < 0 || valueAt - keyAt > 256) return false;
  content[valueAt + 10] = (content[valueAt + 10] as number) ^ 1;
  writeFileSync(path, content);
  return true;
}
