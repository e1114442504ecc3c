/** A copy to a replica keeps to its rate limit, and reports its progress and its restarts. */
import { keySlot } from "@sherd/client/protocol";
import { groupId, latin1Bytes, slot } from "sherd/core/base";
import { type CommandSpec, commandByName } from "sherd/core/execution/commands";
import { expect, test } from "vitest";
import { Cluster } from "../../packages/sim/src/cluster.ts";
import { reliableNetwork } from "../../packages/sim/src/network/index.ts";
import type { SimHost } from "../../packages/sim/src/node/index.ts";
import { World } from "../../packages/sim/src/world/index.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
const GROUP = groupId(1);
const SMALL = { keys: 100, valueBytes: 4 * KIB, chunkBytes: 8 * KIB, latencyMs: 1, rate: 16 * KIB };

/** A cluster in which one node has just begun to receive a copy. */
class Copying {
  readonly world = new World(1n);
  readonly cluster: Cluster;
  readonly receiver: SimHost;

  constructor({ keys, valueBytes, chunkBytes, latencyMs, rate } = SMALL, nodes = 3) {
    const segmentBytes = 16 * valueBytes;
    this.cluster = new Cluster(this.world, {
      nodes,
      shards: 1,
      network: reliableNetwork(latencyMs, latencyMs),
      sizes: {
        log: { directory: "log", segmentBytes, frameBytesMax: segmentBytes / 2, retainedBytesMax: 2 * segmentBytes },
        store: { cacheBytesMax: 16 * MIB, snapshotChunkBytes: chunkBytes },
      },
      diskWriteMs: [0.1, 1],
      engineMs: [0.5, 2],
    });
    this.cluster.start();
    this.pass(5_000);
    this.limit(rate);
    this.receiver = this.cluster.hosts.find((host) => host !== this.leader)!;
    this.receiver.process?.crash("process");
    this.pass(3_000);
    const random = this.world.random.stream("values");
    const value = new Uint8Array(valueBytes).map(() => random.between(0, 255));
    for (let at = 0; at < keys; at += 1) this.write(`k${at}`, value);
    this.pass(3_000);
    this.receiver.start();
    this.until(() => (this.copy?.bytes ?? 0) > 0);
  }

  get leader(): SimHost {
    return this.cluster.hosts.find(({ node }) => node?.replicaOf(GROUP)?.leads === true)!;
  }

  get copy() {
    return this.cluster.hosts.flatMap(({ node }) => node?.replicaOf(GROUP)?.transfers.outgoing.status ?? [])[0];
  }

  get restarts() {
    return this.cluster.hosts.flatMap(({ node }) => [...(node?.components.host.copyRestarts ?? [])]);
  }

  pass(ms: number): void {
    this.world.runFor(ms);
  }

  until(holds: () => boolean): void {
    this.world.runFor(30_000, holds);
    expect(holds()).toBe(true);
  }

  limit(replicaCopyRate: number): void {
    const { process, node } = this.leader;
    process?.run(() => node?.changeSettings({ replicaCopyRate }, () => {}));
    this.pass(200);
  }

  write(key: string, value: Uint8Array): void {
    const { process, node } = this.leader;
    const spec = commandByName(latin1Bytes("set")) as CommandSpec;
    const at = { slot: slot(keySlot(latin1Bytes(key))), redirect: false, allowStale: false };
    let isDone = false;
    process?.run(() =>
      node?.execute({ spec, args: [latin1Bytes(key), value], ...at, complete: () => (isDone = true) }),
    );
    this.until(() => isDone);
  }

  finish(): void {
    this.limit(0);
    this.until(() => this.copy === undefined && this.receiver.node?.status().ready === true);
  }
}

test("a limited copy reports its size and rate, and ends when it has predicted", () => {
  const run = new Copying();
  run.pass(12_000);
  const { totalBytes = 0, bytesPerSecond = 0, remainingMs = 0 } = run.copy!;
  expect(Math.abs(bytesPerSecond / SMALL.rate - 1)).toBeLessThan(0.1);
  const predictedMs = run.world.nowMs + remainingMs;
  run.until(() => run.copy?.phase === "catching-up");
  expect(totalBytes / run.copy!.bytes).toBeCloseTo(1, 1);
  expect(Math.abs(run.world.nowMs - predictedMs)).toBeLessThan(2_000);
  run.finish();
});

test("a copy survives pauses that are longer than its timeouts, and a new limit applies at once", () => {
  const run = new Copying({ ...SMALL, rate: 100 });
  run.pass(25_000);
  const startMs = run.world.nowMs;
  const { counts } = run.leader.node!.replicaOf(GROUP)!.transfers;
  run.finish();
  expect(run.world.nowMs - startMs).toBeLessThan(2_000);
  expect([counts.sent, run.world.coverage.of("log: resuming a snapshot transfer")]).toEqual([1, 0]);
});

test("a copy that the quorum depends on ignores the limit", () => {
  const run = new Copying({ ...SMALL, rate: 100 });
  run.cluster.hosts.find((host) => host !== run.leader && host !== run.receiver)?.process?.crash("process");
  run.until(() => run.copy === undefined && run.receiver.node?.status().ready === true);
});

test("a copy that fills the uplink of any leader does not move the leadership", () => {
  const run = new Copying({ ...SMALL, valueBytes: 32 * KIB, chunkBytes: 32 * KIB, rate: 160 * KIB }, 4);
  const { hosts, network } = run.cluster;
  const verdicts = new Set<string>();
  for (let round = 0; round < 100; round += 1) {
    // The copy's data queues in front of its sender's messages to all nodes.
    for (const { info, node } of hosts) {
      const addedMs = node!.replicaOf(GROUP)!.transfers.outgoing.needsThisLeader ? 60 : 0;
      for (const to of hosts) network.slow(info.id, to.info.id, addedMs, Number.POSITIVE_INFINITY);
      verdicts.add(node!.components.networkMonitor.health.state);
    }
    run.pass(500);
  }
  expect(verdicts).toContain("slow");
  expect([run.restarts, run.copy]).toEqual([[], undefined]);
});

function restart(...hosts: readonly SimHost[]): void {
  for (const host of hosts) host.process?.crash("process");
  for (const host of hosts) host.start();
}

test.each<[string, RegExp, (run: Copying) => void]>([
  ["its leader dies", /^leader-changed,1$/, ({ leader }) => leader.process?.crash("process")],
  ["all nodes restart", /^(sender-restarted|leader-changed),1$/, ({ cluster }) => restart(...cluster.hosts)],
  ["its receiver restarts", /^$/, ({ receiver }) => restart(receiver)],
  [
    "its leader gives it up",
    /^no-room,1$/,
    ({ leader, copy }) =>
      leader.process?.run(() => leader.node?.replicaOf(GROUP)?.transfers.abandon(copy!.replica, "no-room")),
  ],
])("when %s, the restarts of a copy are counted as %s", (_, expected, disturb) => {
  const run = new Copying();
  run.pass(12_000);
  disturb(run);
  run.pass(8_000);
  expect(run.restarts.join()).toMatch(expected);
  run.finish();
});

test("one slow write does not take the leadership from the sender of a long copy", () => {
  const run = new Copying();
  run.pass(12_000);
  const { leader } = run;
  leader.process?.run(() => leader.node?.components.logEvents.onSlowWrite(1_000));
  run.pass(5_000);
  expect([run.leader === leader, run.restarts]).toEqual([true, []]);
});

test("a receiver with a full disk drops the copy, which begins again when there is space", () => {
  const run = new Copying();
  const { disk } = run.receiver;
  disk.capacityBytes = disk.usedBytes() + 16 * MIB;
  run.until(() => run.receiver.node!.diskFull);
  run.limit(0);
  run.pass(5_000);
  expect(run.copy).toMatchObject({ phase: "interrupted", cause: "receiver-refused" });
  disk.capacityBytes = Number.POSITIVE_INFINITY;
  run.finish();
  expect(run.restarts).toEqual([["receiver-refused", 1]]);
});
