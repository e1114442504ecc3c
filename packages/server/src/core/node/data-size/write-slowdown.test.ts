import { expect, test } from "vitest";
import { slot, TICK_MS } from "../../base/index.ts";
import { commandsByOpcode } from "../../execution/commands/index.ts";
import { SLOW_BYTES_PER_SECOND, WriteSlowdown } from "./write-slowdown.ts";

test("slowed writers share a bounded rate, deletes pass, and all continue when eviction has caught up", () => {
  const slowdown = new WriteSlowdown();
  slowdown.isActive = true;
  const start = (command: string, bytes: number) => {
    const [spec, args] = [commandsByOpcode.find(({ name }) => name === command)!, [new Uint8Array(bytes)]];
    const writer = {
      client: bytes,
      sent: 0,
      runTimeSlice(): boolean {
        while (writer.sent < 10_000 && slowdown.admits(writer, spec, args)) writer.sent += 1;
        return true;
      },
    };
    writer.runTimeSlice();
    return writer;
  };
  const [small, large] = [start("set", 100), start("set", 100_000)];
  expect(start("del", 10).sent).toBe(10_000);
  for (let ms = 0; ms < 1_000; ms += TICK_MS) slowdown.tick();
  expect(large.sent).toBe(Math.floor(SLOW_BYTES_PER_SECOND / 2 / 100_000));
  expect(small.sent).toBeGreaterThan(500);
  expect(small.sent).toBeLessThan(1_000);
  slowdown.isActive = false;
  slowdown.runIteration();
  expect([small.sent, large.sent]).toEqual([10_000, 10_000]);
});

test("a command that is held back for long is reported by its slot until it is admitted", () => {
  const slowdown = Object.assign(new WriteSlowdown(), { isActive: true, isPaused: true });
  const set = commandsByOpcode.find(({ name }) => name === "set")!;
  const writer = { client: 1, runTimeSlice: (): boolean => slowdown.admits(writer, set, [], slot(7)) };
  writer.runTimeSlice();
  for (let ms = 0; ms < 1_000; ms += TICK_MS) slowdown.tick();
  expect([slowdown.slotsWaitingFor(1_000), slowdown.slotsWaitingFor(2_000)]).toEqual([[7], []]);
  slowdown.isPaused = false;
  slowdown.tick();
  expect(slowdown.slotsWaitingFor(1_000)).toEqual([]);
});
