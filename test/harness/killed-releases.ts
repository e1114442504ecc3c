/** Starts the recorded nodes of earlier releases, which were killed under load. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { RespConnection, RespError } from "@sherd/client";
import { type ClusterSpec, ProcessCluster, sherd } from "@sherd/testkit";
import { LEVEL_NEWEST } from "sherd/core/base";
import { expect, onTestFinished, test } from "vitest";
import { newDirectory } from "./directory.ts";
import {
  type Acknowledged,
  databasesOf,
  hasCoordinator,
  storableContentsOf,
  unfinishedWorkIn,
  unpack,
} from "./killed-cluster.ts";
import { LAST_RELEASE, levelOf, type Release } from "./released.ts";

/** CI has time for the oldest release, the first with a coordinator and the last. The suite `killed-releases` has the others. */
export const RELEASES_IN_CI: readonly Release[] = ["0.1.0", "0.3.0", LAST_RELEASE];

/** Each writer's keys must have its acknowledged writes, and at most one more. */
export function expectWrites(found: Record<string, unknown>, { contents, writers }: Acknowledged): void {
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

/** Unpacks the stopped nodes of a release. Node 3 was killed first and has the shortest logs, and node 1 the longest. */
export async function recorded(release: Release) {
  const directory = newDirectory();
  unpack(release, directory);
  const json = (name: string): unknown => JSON.parse(readFileSync(join(directory, name), "utf8"));
  const cluster = new ProcessCluster(json("cluster.json") as ClusterSpec, { directory });
  onTestFinished(() => cluster.dispose());
  await cluster.moveAll(cluster.names.map(() => "127.0.0.1"));
  const cli = (...args: readonly string[]) => sherd(...args, "--http-port", `${cluster.firstNode.httpPort}`);
  return {
    cluster,
    cli,
    acknowledged: json("acknowledged.json") as Acknowledged,
    async admin(...args: readonly string[]): Promise<string> {
      const { code, output } = await cli("cluster", ...args);
      expect(code, output).toBe(0);
      return output;
    },
    read: (name: string) => storableContentsOf(cluster.node(name).respPort, databasesOf(release)),
    async call(name: string, ...command: readonly string[]): Promise<string> {
      const connection = await RespConnection.open({ host: "127.0.0.1", port: cluster.node(name).respPort });
      onTestFinished(() => connection.destroy());
      const reply = await connection.call(command);
      return reply instanceof RespError ? reply.message : Buffer.from(reply as Uint8Array).toString();
    },
    levelIn: (name: string): number => (json(`data/${name}/identity.json`) as { format: number }).format,
  };
}

export function testKilledReleases(releases: readonly Release[]): void {
  test.each(releases)(
    "three killed nodes of %s keep all acknowledged writes, and complete their batch and their move",
    async (release) => {
      const { cluster, acknowledged, admin, read, levelIn } = await recorded(release);
      expect(await unfinishedWorkIn(cluster.names.map((name) => cluster.dataOf(name)))).toEqual({
        hasUnequalTails: true,
        hasPreparedBatch: hasCoordinator(release),
        hasMovingSlot: hasCoordinator(release),
      });

      await cluster.startAll();
      const found = await read("node-3");
      expectWrites(found, acknowledged);
      // Only the last release can be rolled back to.
      const isRolling = release === LAST_RELEASE;
      expect(cluster.names.map(levelIn)).toEqual(
        cluster.names.map(() => (isRolling ? levelOf(release) : LEVEL_NEWEST)),
      );

      // The recorded move has the lowest rate.
      await admin("reshard", "--shards", "3", "--rate", "32", "--wait");
      if (isRolling) await admin("upgrade", "--finish");
      await admin("verify");
      expect(await read("node-3")).toEqual(found);
    },
  );
}
