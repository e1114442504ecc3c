import { expect, test, vi } from "vitest";
import { DiskLoader } from "./disk-loader.ts";
import { LoadQueue, readAndDiscard } from "./load-queue.ts";
import { MemoryFiles } from "./testing/memory-files.ts";

test("a file is closed and removed only after the loads that use its descriptor", () => {
  const disk = new MemoryFiles();
  const close = vi.spyOn(disk, "close");
  const completed: number[] = [];
  const loader = new DiskLoader(disk, { load: () => undefined, takeLoaded: () => completed.shift() });
  const [file, other] = [disk.open("1.ldb", true), disk.open("2.ldb", true)];
  const done = vi.fn();
  for (const offset of [0, 10]) loader.load([{ file, offset, bytes: 10 }], done);
  loader.files.close(file);
  loader.files.close(other);
  loader.files.remove("1.ldb");
  const stateAfter = (id: number): unknown[] => {
    completed.push(id);
    loader.poll();
    return [done.mock.calls.length, close.mock.calls.flat(), disk.tables];
  };
  expect(stateAfter(2)).toEqual([1, [other], ["1.ldb", "2.ldb"]]);
  expect(stateAfter(1)).toEqual([2, [other, file], ["2.ldb"]]);
});

test("all loads together keep to the limit of reads, and complete if it falls to 0", () => {
  const reads: (() => void)[] = [];
  let readsMax = 2;
  const queue = new LoadQueue(
    (_part, done) => reads.push(done),
    () => readsMax,
  );
  const loaded: number[] = [];
  for (const file of [1, 2]) queue.add([{ file, offset: 0, bytes: 600_000 }], () => loaded.push(file));
  reads.shift()?.();
  expect([reads.length, loaded]).toEqual([2, []]);
  readsMax = 0;
  while (reads.length > 0) reads.shift()?.();
  expect(loaded).toEqual([1, 2]);
});

test.each(["missing.ldb", "."])("a load of the unreadable file %s completes", async (name) => {
  const file = `${import.meta.dirname}/${name}`;
  const loaded = new Promise<void>((resolve) =>
    new LoadQueue(readAndDiscard, () => 1).add([{ file, offset: 0, bytes: 10 }], resolve),
  );
  await expect(loaded).resolves.toBeUndefined();
});
