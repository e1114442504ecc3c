import { expect, test } from "vitest";
import { TICK_MS } from "../../base/index.ts";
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
