/** A proxy sends a slow write through further nodes. These duplicates must not make the coordinator slower still. */
import { expect, test } from "vitest";
import { slot, utf8Bytes } from "../../base/index.ts";
import { shown } from "../../execution/commands/testing/rows.ts";
import { DECIDE, encodeSessionNumber, Opcode, PREPARE, REFUSE } from "../../execution/state-machine/index.ts";
import { parse, TestCluster } from "./testing/cluster.ts";

function start() {
  const cluster = new TestCluster(2);
  const parsed = parse({ exec: ["a", "b"].map((key) => ["incr", key]) })!;
  /** Returns a write in a new session, which can be sent several times. */
  const newWrite = (base: number) => {
    const opened = cluster.shardOf(parsed.slot).apply(Opcode.sessionOpen, slot(0), [encodeSessionNumber(base)]);
    const header = { session: Number(shown(opened)), sequence: base + 1, ackedBelow: base + 1, isFromClient: true };
    const counts: number[] = [];
    const send = (times: number): void => {
      for (let left = times; left > 0; left -= 1)
        cluster.submit(parsed, (reply) => counts.push(Number(/\d+/.exec(shown(reply)))), header);
    };
    return { send, counts };
  };
  return { cluster, newWrite };
}

test("duplicates get the original's reply, and neither end nor abort a batch", () => {
  const { cluster, newWrite } = start();
  const writes = Array.from({ length: 8 }, (_, at) => newWrite(2 ** 40 * (at + 1)));
  for (const { send } of writes) send(2);
  for (const step of [PREPARE, DECIDE]) {
    cluster.runUntilIdle(step);
    for (const { send } of writes) send(1);
  }
  cluster.runUntilIdle();
  expect(writes.map(({ counts }) => counts)).toEqual(writes.map((_, at) => Array(4).fill(at + 1)));
  expect(cluster.coordinator.counts).toMatchObject({ batches: 1, retries: 0 });
});

test("all late duplicates share one aborted attempt", () => {
  const { cluster, newWrite } = start();
  const { send, counts } = newWrite(2 ** 40);
  for (const times of [1, 3]) {
    send(times);
    cluster.runUntilIdle();
  }
  expect([counts, cluster.coordinator.counts.retries]).toEqual([[1, 1, 1, 1], 1]);
});

test.each([
  ["leadership is lost", (cluster: TestCluster) => cluster.failOver()],
  [
    "commit record is rejected",
    (cluster: TestCluster) => {
      cluster.failures.set(cluster.own.group, () => "ERR");
      cluster.deliver();
      cluster.failures.clear();
    },
  ],
])("duplicates get their replies after the %s", (_, fail) => {
  const { cluster, newWrite } = start();
  const writes = [newWrite(2 ** 40), newWrite(2 ** 41)];
  for (const { send } of writes) send(2);
  cluster.runUntilIdle(DECIDE);
  fail(cluster);
  cluster.runUntilIdle();
  expect(writes.flatMap(({ counts }) => counts)).toEqual([1, 1, 2, 2]);
});

test("equal numbers in different sessions are different writes", () => {
  const { cluster, newWrite } = start();
  const writes = [newWrite(0), newWrite(0)];
  for (const { send } of writes) send(1);
  cluster.runUntilIdle();
  expect(writes.flatMap(({ counts }) => counts)).toEqual([1, 2]);
});

test("a node's copy of a transaction gets the refusal that was queued under its number", () => {
  const cluster = new TestCluster(2);
  const transaction = parse({ exec: ["a", "b"].map((key) => ["incr", key]) })!;
  const refusal = { ...transaction, spec: REFUSE, args: ["OOM", "no room"].map((text) => utf8Bytes(text)) };
  const session = Number(shown(cluster.own.apply(Opcode.sessionOpen, slot(0), [])));
  const replies: string[] = [];
  for (const copy of [refusal, transaction])
    cluster.submit(copy, (reply) => replies.push(shown(reply)), { session, sequence: 1, ackedBelow: 1 });
  cluster.runUntilIdle();
  expect(replies).toEqual([expect.stringContaining("no room")]);
  expect([cluster.coordinator.counts.requests, cluster.run(["incr", "a"])]).toEqual([1, "1"]);
});
