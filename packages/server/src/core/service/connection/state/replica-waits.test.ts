import { expect, test } from "vitest";
import { type GroupId, REQUEST_MS_MAX } from "../../../base/index.ts";
import type { ReplicationProgress } from "../../../node/index.ts";
import { ReplicaWaits } from "./replica-waits.ts";

/** A leader that answers when the test says so. */
function leader(): {
  waits: ReplicaWaits;
  questions: ((held: ReplicationProgress | undefined) => void)[];
  tick: (nowMs: number) => void;
} {
  const questions: ((held: ReplicationProgress | undefined) => void)[] = [];
  const node = {
    nowMs: 0,
    queryProgress: (_group: GroupId, complete: (held: ReplicationProgress | undefined) => void) =>
      void questions.push(complete),
  };
  const waits = new ReplicaWaits(node);
  const tick = (nowMs: number): void => {
    node.nowMs = nowMs;
    waits.tick(nowMs);
  };
  return { waits, questions, tick };
}

const GROUP = 1 as GroupId;
const FOR_MS = 60_000;
const WANTED = { replicas: 1, leaders: false };

test("one query per shard is in flight, and WAITs that begin meanwhile share the next one", () => {
  const { waits, questions } = leader();
  const done: number[] = [];
  const begin = (id: number): unknown => waits.begin([GROUP], WANTED, FOR_MS, () => done.push(id));
  for (let id = 0; id < 100; id += 1) begin(id);
  expect(questions).toHaveLength(1);
  // This response may not cover the writes of the other clients.
  questions[0]?.({ applied: 10, own: 10, matched: [10] });
  expect(done).toEqual([0]);
  expect(questions).toHaveLength(2);
  questions[1]?.({ applied: 10, own: 10, matched: [10] });
  expect(done).toHaveLength(100);
  expect([questions.length, waits.waiting]).toEqual([2, 0]);
});

test("a tick sends one query for all WAITs, resends it after a timeout, and accepts a late response", () => {
  const { waits, questions, tick } = leader();
  const done: number[] = [];
  tick(0);
  for (let id = 0; id < 10; id += 1) waits.begin([GROUP], WANTED, FOR_MS, () => done.push(id));
  questions[0]?.({ applied: 10, own: 10, matched: [9] });
  questions[1]?.({ applied: 10, own: 10, matched: [9] });
  expect(done).toEqual([]);
  tick(50);
  tick(100);
  expect(questions).toHaveLength(3);
  tick(51 + REQUEST_MS_MAX);
  expect(questions).toHaveLength(4);
  questions[2]?.({ applied: 10, own: 10, matched: [10] });
  expect(done).toHaveLength(10);
  questions[3]?.(undefined);
  expect(questions).toHaveLength(4);
});

test("no query is sent for a WAIT whose client has disconnected", () => {
  const { waits, questions, tick } = leader();
  const first = waits.begin([GROUP], WANTED, FOR_MS, () => {});
  const second = waits.begin([GROUP], WANTED, FOR_MS, () => {});
  waits.end(first);
  waits.end(second);
  questions[0]?.({ applied: 1, own: 1, matched: [1] });
  tick(50);
  expect(questions).toHaveLength(1);
});
