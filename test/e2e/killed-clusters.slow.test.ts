import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type ClusterSpec, ProcessCluster, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import {
  type Acknowledged,
  KILLED_DATABASES,
  KILLED_RELEASES,
  storableContentsOf,
  unfinishedWorkIn,
  unpack,
} from "../harness/killed-cluster.ts";

/** Each writer's keys must have its acknowledged writes, and at most one more. */
function expectWrites(found: Record<string, unknown>, { contents, writers }: Acknowledged): void {
  const expected = { ...contents };
  for (const { keys, acknowledged } of writers) {
    const first = found[`0 ${keys[0]}`] as { value: string } | undefined;
    expect(Number(first?.value ?? 0) - acknowledged, keys.join(" ")).toBeOneOf([0, 1]);
    // A transaction has taken effect in all its shards or in none.
    if (first !== undefined) for (const key of keys) expected[`0 ${key}`] = first;
  }
  expect(Object.keys(found).sort()).toEqual(Object.keys(expected).sort());
  for (const [key, value] of Object.entries(expected)) expect(found[key], key).toEqual(value);
}

test.each(KILLED_RELEASES)(
  "three killed nodes of %s keep all acknowledged writes, and complete their batch and their move",
  async (release) => {
    const directory = newDirectory();
    unpack(release, directory);
    const json = (name: string): unknown => JSON.parse(readFileSync(join(directory, name), "utf8"));
    const acknowledged = json("acknowledged.json") as Acknowledged;
    const cluster = new ProcessCluster(json("cluster.json") as ClusterSpec, { directory });
    onTestFinished(() => cluster.dispose());
    expect(await unfinishedWorkIn(cluster.names.map((name) => cluster.dataOf(name)))).toEqual({
      hasUnequalTails: true,
      hasPreparedBatch: true,
      hasMovingSlot: true,
    });

    await cluster.moveAll(cluster.names.map(() => "127.0.0.1"));
    await cluster.startAll();
    const admin = async (...args: readonly string[]): Promise<void> => {
      const { code, output } = await sherd("cluster", ...args, "--http-port", `${cluster.firstNode.httpPort}`);
      expect(code, output).toBe(0);
    };
    // The node that was killed first has the shortest logs.
    const read = (): Promise<Record<string, unknown>> =>
      storableContentsOf(cluster.node("node-3").respPort, KILLED_DATABASES);
    const found = await read();
    expectWrites(found, acknowledged);

    // The recorded move has the lowest rate.
    await admin("reshard", "--shards", "3", "--rate", "32", "--wait");
    await admin("upgrade", "--finish");
    await admin("verify");
    expect(await read()).toEqual(found);
  },
);
