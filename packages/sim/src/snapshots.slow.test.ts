import { keySlot } from "@sherd/client/protocol";
import { groupId, latin1Bytes, slot } from "sherd/core/base";
import { type CommandSpec, commandByName } from "sherd/core/execution/commands";
import { expect, test } from "vitest";
import { seedsFrom } from "../../server/src/core/base/testing/scale.ts";
import type { Cluster } from "./cluster.ts";
import { Harness } from "./harness.ts";
import type { SimHost } from "./node/index.ts";
import { World } from "./world/index.ts";

const KIB = 1024;
const SHARDS = 8;

/** Three nodes with a small WAL and a slow engine. */
function slowCluster(world: World, shards: number = SHARDS, retainedBytesMax: number = 64 * KIB): Cluster {
  const { cluster } = new Harness(world, {
    shards,
    sizes: {
      log: { directory: "log", segmentBytes: 64 * KIB, frameBytesMax: 56 * KIB, retainedBytesMax },
      store: { cacheBytesMax: 1024 * KIB, snapshotChunkBytes: 32 * KIB },
    },
    diskWriteMs: [0.1, 1],
    engineMs: [20, 120],
  });
  cluster.start();
  world.run(5_000);
  return cluster;
}

function write(host: SimHost, key: string): void {
  const spec = commandByName(latin1Bytes("set")) as CommandSpec;
  const args = [latin1Bytes(key), new Uint8Array(2 * KIB)];
  const at = { slot: slot(keySlot(latin1Bytes(key))), redirect: false, allowStale: false };
  host.process?.run(() => host.node?.execute({ spec, args, ...at, complete: () => {} }));
}

test("a node that lacks all its shards is sent one snapshot for each, though it takes one at a time", () => {
  for (const seed of seedsFrom(1n, 1)) {
    const world = new World(seed);
    const cluster = slowCluster(world);
    const [first, , behind] = cluster.hosts as [SimHost, SimHost, SimHost];
    behind.process?.crash("process");
    world.runFor(3_000);
    for (let at = 0; at < 800; at += 1) {
      write(first, `k${at}`);
      world.runFor(5);
    }
    behind.start();
    // While the snapshots are in flight, much more is written than the WAL retains for a slow replica.
    for (let at = 0; at < 800; at += 1) {
      write(first, `k${at}`);
      world.runFor(5);
    }
    const caughtUp = (): boolean =>
      Array.from({ length: SHARDS + 1 }, (_, group) => groupId(group)).every((group) => {
        const applied = cluster.hosts.map(({ node }) => node?.replicaOf(group)?.applied);
        return applied[0] !== undefined && applied.every((index) => index === applied[0]);
      });
    world.runFor(60_000, caughtUp);
    expect(caughtUp()).toBe(true);
    expect(world.coverage.of("log: snapshot installed")).toBe(SHARDS);
    expect(world.coverage.of("log: sending a snapshot")).toBe(SHARDS);
  }
});

/** The faults that hit a snapshot in flight. */
const BREAKS: readonly [string, (cluster: Cluster, from: SimHost, to: SimHost) => void][] = [
  ["the connection", ({ network }, from, to) => void network.cut(from.info.id, to.info.id)],
  [
    "the receiver",
    (_, __, to) => {
      to.process?.crash("power");
      to.start();
    },
  ],
];

test.each(BREAKS)("when %s fails, the snapshot resumes and its rows are consistent", (_, breaks) => {
  const world = new World(4n);
  // The WAL drops whole segments. It retains two, because the snapshot may begin near the end of one.
  const cluster = slowCluster(world, 1, 128 * KIB);
  const group = groupId(1);
  const leaderOf = (): SimHost => cluster.hosts.find(({ node }) => node?.replicaOf(group)?.leads === true) as SimHost;
  const behind = cluster.hosts.find((host) => host !== leaderOf()) as SimHost;
  const applied = () => cluster.hosts.map(({ node }) => node?.replicaOf(group)?.applied);
  const writeTo = (keys: number): void => {
    for (let at = 0; at < keys; at += 1) {
      write(leaderOf(), `k${at}`);
      world.runFor(5);
    }
  };
  behind.process?.crash("process");
  world.runFor(3_000);
  writeTo(400);
  behind.start();
  world.runFor(30_000, () => world.coverage.of("log: sending a snapshot") === 1);
  for (let times = 1; times <= 3; times += 1) {
    // The writes are so few that the WAL still has them when the snapshot arrives.
    writeTo(5);
    world.runFor(300);
    breaks(cluster, leaderOf(), behind);
    world.runFor(30_000, () => world.coverage.of("log: resuming a snapshot transfer") === times);
  }
  const hasCaughtUp = (): boolean => new Set(applied()).size === 1 && applied()[0] !== undefined;
  world.runFor(60_000, hasCaughtUp);
  expect([hasCaughtUp(), world.coverage.of("log: sending a snapshot")]).toEqual([true, 1]);
  expect(world.coverage.of("log: resuming a snapshot transfer")).toBe(3);
  expect(world.coverage.of("log: snapshot installed")).toBe(1);
});
