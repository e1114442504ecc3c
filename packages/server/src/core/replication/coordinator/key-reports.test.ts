import { expect, onTestFinished, test, vi } from "vitest";
import { latin1 } from "../../base/index.ts";
import { KeyEvents, LOSS_MARK } from "../../execution/commands/index.ts";
import { PREPARE_CODEC } from "../../execution/state-machine/index.ts";
import { type Parsed, parse, TestCluster } from "./testing/cluster.ts";

const MIB = 1024 * 1024;

test.each(["shard", "coordinator"])("a write on the %s names its writer, unless it meets an expired value", (where) => {
  const cluster = new TestCluster(1);
  const shard = cluster.shards[0]!;
  for (const line of ["set key 1 px 1", "hsetex hash px 1 fields 1 f 1"]) cluster.direct(line);
  cluster.clock.nowMs += 10;
  const changes: string[] = [];
  shard.machine.observeChanges({
    changed: (_, key, writer) => changes.push(`${latin1(key)} ${writer}`),
    allChanged() {},
  });
  for (const line of ["incr key", "hincrby hash f 1", "incr key"]) {
    const request = { ...(parse(line.split(" ")) as Parsed), writer: "me" };
    if (where === "shard") shard.apply(request.spec.opcode, request.slot, request.args, undefined, request.writer);
    else cluster.submit(request, () => undefined);
    cluster.runUntilIdle();
  }
  expect(changes).toEqual(["key ", "hash ", "key me"]);
});

function notifying(): TestCluster {
  const cluster = new TestCluster(2);
  cluster.events.classes = "g$lshzxtnm";
  onTestFinished(() => void vi.restoreAllMocks());
  return cluster;
}

test("keyspace events do not count toward what a request over several shards may write", () => {
  const cluster = notifying();
  const add = vi.spyOn(KeyEvents.prototype, "add").mockImplementation(function (this: KeyEvents) {
    this.bytes = 256 * MIB;
  });
  expect(cluster.run("mset a 1 b 1")).toBe("OK");
  expect(add).toHaveBeenCalled();
});

test("a batch runs again if the coordinator learns of new classes of events while it prepares", () => {
  const cluster = notifying();
  cluster.events.classes = "";
  const { encode } = PREPARE_CODEC;
  const encoded = vi.spyOn(PREPARE_CODEC, "encode").mockImplementation((prepare) => {
    cluster.events.classes = "$";
    return encode(prepare);
  });
  expect(cluster.run("mset a 1 b 1")).toBe("OK");
  expect(encoded.mock.lastCall?.[0].changes.events).toMatchObject([{ name: "set" }]);
});

test("a mark replaces the keyspace events if a prepare has no room for them", () => {
  const cluster = notifying();
  const send = vi.spyOn(cluster.events, "send");
  const { encode } = PREPARE_CODEC;
  const encoded = vi
    .spyOn(PREPARE_CODEC, "encode")
    .mockImplementation((prepare) =>
      prepare.changes.events?.some(({ name }) => name === "set")
        ? ({ length: 320 * MIB } as Uint8Array)
        : encode(prepare),
    );
  expect(cluster.run("mset a 1 b 1")).toBe("OK");
  expect(send.mock.calls).toEqual([
    [[], 2],
    [[], 2],
  ]);
  expect(encoded.mock.lastCall?.[0].changes.events).toEqual([LOSS_MARK]);
});
