import fc from "fast-check";
import { expect, test } from "vitest";
import { isBefore, type QueuedClient, WaitQueue } from "./wait-queue.ts";

test("after any additions and removals, the queue has the right first client, last client and sum", () => {
  const all: QueuedClient[] = Array.from({ length: 1_000 }, (_, number) => ({
    sinceMs: (number * 7) % 100,
    number,
    countMax: number % 3,
  }));
  const ordered = all.toSorted((one, other) => (isBefore(one, other) ? -1 : 1));
  const ranges = fc.array(fc.tuple(fc.boolean(), fc.nat(999), fc.nat(999), fc.constantFrom(1, 3, 7)), {
    maxLength: 12,
  });
  fc.assert(
    fc.property(ranges, (steps) => {
      const queue = new WaitQueue<QueuedClient>();
      const there = new Set<QueuedClient>();
      for (const [comes, from, to, step] of steps) {
        for (let at = from; at <= to; at += step) {
          const one = all[at] as QueuedClient;
          if (comes) queue.add(one);
          else queue.delete(one);
          if (comes) there.add(one);
          else there.delete(one);
        }
        const expected = ordered.filter((one) => there.has(one));
        expect([queue.first, queue.last]).toEqual([expected[0], expected.at(-1)]);
        expect(queue.countMax).toBe(expected.reduce((sum, { countMax }) => sum + countMax, 0));
      }
      const left = ordered.filter((one) => there.has(one));
      for (const one of left) {
        expect(queue.first).toBe(one);
        queue.delete(one);
      }
      expect(queue.first).toBeUndefined();
    }),
    { numRuns: 50 },
  );
});
