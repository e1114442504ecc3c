import { existsSync } from "node:fs";
import { expect, test } from "vitest";
import { mainThreadCpuTicks } from "./cpu-time.ts";
import { Supervision } from "./supervision.ts";

test.skipIf(!existsSync("/proc/self"))("a running process has CPU time, and a missing one has none", () => {
  expect(mainThreadCpuTicks(process.pid)).toBeGreaterThan(0);
  expect(mainThreadCpuTicks(2 ** 31 - 1)).toBeUndefined();
});

test.each([
  ["is blocked", () => 7, 4],
  ["has no known CPU time", () => undefined, 4],
  ["is computing", (poll: number) => poll, 21],
])("a silent node that %s is killed after its limit", (_, cpuTicksAt, polls) => {
  const supervision = new Supervision("n", { missedPollsMax: 3, missedPollsStartingMax: 20 });
  supervision.ready(0);
  let poll = 1;
  while (supervision.poll(() => cpuTicksAt(poll)).length === 0) poll += 1;
  expect(poll).toBe(polls);
});
