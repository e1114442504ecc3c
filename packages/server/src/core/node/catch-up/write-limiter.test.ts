import { expect, test } from "vitest";
import { groupId, latin1Bytes, nodeId, slot, TICK_MS } from "../../base/index.ts";
import { type CommandSpec, commandByName } from "../../execution/commands/index.ts";
import type { ClusterMap } from "../../replication/cluster/index.ts";
import { decodeMessage, encodeWriteLimit } from "../../replication/messages/index.ts";
import { WriteSlowdown } from "../data-size/write-slowdown.ts";
import { WriteGate } from "./write-gate.ts";
import { WRITE_LIMIT_MS, WriteLimiter } from "./write-limiter.ts";

const SET = commandByName(latin1Bytes("set")) as CommandSpec;
const LEADER = nodeId("a".repeat(40));
const RATE = 100_000;

/** Slot 1 is in a shard of the node that asks for the limit, and slot 2 is not. */
function limited() {
  let nowMs = 0;
  const shards = [
    { group: 1, replicas: [{ node: LEADER }] },
    { group: 2, replicas: [] },
  ];
  const map = { current: { shards } as unknown as ClusterMap, shardOf: groupId };
  const limiter = new WriteLimiter({ env: { monotonicMs: () => nowMs }, map });
  const pass = (ms: number, isRenewed = true): void => {
    for (const endMs = nowMs + ms; nowMs < endMs; limiter.tick(nowMs)) {
      if (isRenewed) limiter.limit(LEADER, RATE);
      nowMs += TICK_MS;
    }
  };
  const writer = (bytes: number, count: number, at = 1) => {
    const args = [new Uint8Array(bytes)];
    const client = {
      client: undefined,
      done: 0,
      runTimeSlice(): boolean {
        while (client.done < count && limiter.admits(client, SET, args, slot(at))) client.done += 1;
        return true;
      },
    };
    client.runTimeSlice();
    return client;
  };
  pass(TICK_MS);
  return { pass, writer, limiter };
}

test.each([1_000, 50_000])("writers of %i bytes share the rate, and do not hold up a light writer", (bytes) => {
  const { pass, writer } = limited();
  const heavy = [writer(bytes, 1e6), writer(bytes, 1e6)];
  pass(20_000);
  for (const { done } of heavy) expect((done * bytes) / (20 * RATE)).toBeCloseTo(0.5, 1);
  const light = writer(10, 1);
  pass(4 * TICK_MS);
  expect(light.done).toBe(1);
});

test("a limit spares the shards of other nodes, and ends unless it is renewed", () => {
  const { pass, writer } = limited();
  const [slowed, spared] = [writer(50_000, 100), writer(50_000, 100, 2)];
  expect([slowed.done, spared.done]).toEqual([1, 100]);
  pass(WRITE_LIMIT_MS, false);
  expect(slowed.done).toBe(100);
});

test("the message has fixed bytes, and cannot stop all writes", () => {
  expect([...encodeWriteLimit(258)]).toEqual([89, 2, 1, 0, 0, 0, 0, 0, 0]);
  expect(decodeMessage(encodeWriteLimit(258))).toMatchObject({ bytesPerSecond: 258 });
  expect(() => decodeMessage(encodeWriteLimit(0))).toThrow(RangeError);
});

test("a caller that cannot wait gets its share beside a waiting writer", () => {
  const { pass, writer, limiter } = limited();
  writer(1_000, 1e6);
  let bytes = 0;
  for (let ms = 0; ms < 10_000; ms += TICK_MS) {
    while (limiter.admits(undefined, SET, [new Uint8Array(1_000)], slot(1))) bytes += 1_000;
    pass(TICK_MS);
  }
  expect(bytes / (10 * RATE)).toBeCloseTo(0.5, 1);
});

test("a large write passes while eviction slows writes too", () => {
  const { pass, writer, limiter } = limited();
  const eviction = Object.assign(new WriteSlowdown(), { isActive: true });
  const gate = new WriteGate(limiter, eviction);
  writer(50_000, 1e6);
  let isDone = false;
  const client = {
    client: undefined,
    runTimeSlice: (): boolean => (isDone ||= gate.admits(client, SET, [new Uint8Array(100_000)], slot(1))),
  };
  client.runTimeSlice();
  for (let ms = 0; ms < 3_000; ms += TICK_MS) {
    eviction.tick();
    pass(TICK_MS);
  }
  expect(isDone).toBe(true);
});

test("a large write that cannot wait passes beside a writer of large values", () => {
  const { pass, writer, limiter } = limited();
  writer(50_000, 1e6);
  let admitted = 0;
  for (let ms = 0; ms < 10_000; ms += TICK_MS) {
    if (limiter.admits(undefined, SET, [new Uint8Array(50_000)], slot(1))) admitted += 1;
    pass(TICK_MS);
  }
  expect((admitted * 50_000) / (10 * RATE)).toBeCloseTo(0.5, 0.8);
});
