import { expect, test } from "vitest";
import { index } from "../../base/index.ts";
import { ReadIndexQueue } from "./read-index-queue.ts";
import type { Request } from "./types.ts";

/** A queue whose rounds are numbered from 1 on. */
function newQueue(): { add: (count: number) => void; begin: () => number | undefined; queue: ReadIndexQueue } {
  const queue = new ReadIndexQueue();
  let rounds = 0;
  const add = (count: number): void => {
    for (let left = count; left > 0; left -= 1) queue.add({} as Request, [], 0);
  };
  const begin = (): number | undefined =>
    queue.beginRound(() => {
      rounds += 1;
      return rounds;
    }, 0);
  return { add, begin, queue };
}

test("a second ReadIndex round starts only with as many reads as the one in flight", () => {
  const { add, begin, queue } = newQueue();
  add(3);
  expect(begin()).toBe(1);
  add(2);
  expect(begin()).toBeUndefined();
  add(1);
  expect(begin()).toBe(2);
  add(9);
  expect(begin()).toBeUndefined();
  queue.confirm(1, index(5));
  expect(begin()).toBe(3);
  add(1);
  expect(begin()).toBeUndefined();
  queue.confirm(2, index(5));
  queue.confirm(3, index(5));
  expect(begin()).toBe(4);
  expect(queue.takeServable(index(5))).toHaveLength(15);
});

test("reads that need no round leave the queue behind earlier ones, once their index is applied", () => {
  const { add, begin, queue } = newQueue();
  const addConfirmed = (at: number): void =>
    queue.addConfirmed({ request: {} as Request, args: [], arrivedMs: 0 }, index(at), { monotonicMs: () => 0 });
  add(1);
  addConfirmed(5);
  expect(begin()).toBe(1);
  addConfirmed(5);
  addConfirmed(6);
  expect(queue.takeServable(index(9))).toBeUndefined();
  queue.confirm(1, index(5));
  expect(queue.takeServable(index(5))).toHaveLength(3);
  add(2);
  queue.confirmWaiting(index(7), 0);
  expect(queue.takeServable(index(6))).toHaveLength(1);
  expect(queue.takeServable(index(7))).toHaveLength(2);
});

test("a confirmed read waits only for the earlier reads of its own sender", () => {
  const { begin, queue } = newQueue();
  const from = (sender: string): Request => ({ sender }) as Request;
  const confirmBoth = (): void => {
    for (const sender of ["a", "b"])
      queue.addConfirmed({ request: from(sender), args: [], arrivedMs: 0 }, index(5), { monotonicMs: () => 0 });
  };
  const served = (): unknown => queue.takeServable(index(5))?.map(({ request }) => request.sender);
  queue.add(from("a"), [], 0);
  confirmBoth();
  expect(served()).toEqual(["b"]);
  begin();
  confirmBoth();
  expect(served()).toEqual(["b"]);
  queue.confirm(1, index(5));
  expect(served()).toEqual(["a", "a", "a"]);
  expect(queue.idle).toBe(true);
});
