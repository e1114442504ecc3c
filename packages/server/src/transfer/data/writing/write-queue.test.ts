import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { IN_FLIGHT_BYTES_MAX } from "../limits.ts";
import type { DataRecord } from "../record.ts";
import { WriteQueue } from "./write-queue.ts";

const recordOf = (database: number, bytes = 1): DataRecord => ({
  database,
  key: Buffer.of(database),
  value: Buffer.alloc(bytes),
  expiresAtMs: undefined,
});

test("a record above the budget is written alone, and in its turn", async () => {
  const events: string[] = [];
  const queue = new WriteQueue(async ([record]) => {
    events.push(`start ${record?.database}`);
    await setImmediate();
    events.push(`end ${record?.database}`);
  });
  const records = [recordOf(0), recordOf(1, 2 * IN_FLIGHT_BYTES_MAX), recordOf(2)];
  await Promise.all([...records.map((record) => queue.take([record])), queue.end()]);
  expect(events).toEqual(["start 0", "end 0", "start 1", "end 1", "start 2", "end 2"]);
});

test("after a failure, the end waits for the batches that are running", async () => {
  let isWritten = false;
  const queue = new WriteQueue(async ([record]) => {
    await setImmediate();
    if (record?.database === 0) throw new Error("refused");
    await setImmediate();
    isWritten = true;
  });
  await queue.take([recordOf(0), recordOf(1)]);
  await expect(queue.end()).rejects.toThrow("refused");
  expect(isWritten).toBe(true);
});

test("records that arrive during a write share the next batch", async () => {
  const sizes: number[] = [];
  let finish = (): void => {};
  const first = new Promise<void>((resolve) => (finish = resolve));
  const queue = new WriteQueue(async (records) => {
    sizes.push(records.length);
    await first;
  });
  for (let key = 0; key < 4; key += 1) {
    await queue.take([{ ...recordOf(0), key: Buffer.of(key) }]);
    await setImmediate();
  }
  finish();
  await queue.end();
  expect(sizes).toEqual([1, 3]);
});
