import { expect, test, vi } from "vitest";
import { DurationHistogram } from "../../base/index.ts";
import { DiskMonitor, diskFindingOf } from "./monitor.ts";

/** A node whose peers write in 1 ms. The result runs it for 20 s, with one WAL write and one iteration per second. */
function start() {
  const [syncs, iterations] = [new DurationHistogram(), new DurationHistogram()];
  const deps = {
    env: { log: () => {}, recordEvent: () => {} },
    log: { stats: { syncs }, loadAllowanceMs: 0 },
    replicas: new Map(),
    map: { current: { nodes: new Map() } },
    diskReports: new Map(),
    hints: { send: () => {} },
    eligibility: {},
  };
  const monitor = new DiskMonitor(deps as never, () => []);
  vi.spyOn(monitor, "arePeersFaster").mockImplementation((syncMs) => syncMs >= 5);
  let nowMs = 0;
  return (writeMs: number, iterationMs: number) => {
    for (let second = 0; second < 20; second += 1) {
      syncs.recordMs(writeMs);
      iterations.recordMs(iterationMs);
      nowMs += 1_000;
      monitor.tick(nowMs, iterations);
    }
    return monitor.health;
  };
}

test("a busy thread does not make a disk slow", () => {
  expect(start()(300, 300).state).toBe("ok");
});

test("a slow disk recovers when its writes are fast, and not when a busy thread could explain them", () => {
  const run = start();
  expect(run(300, 0).state).toBe("slow");
  expect(diskFindingOf(run(300, 300))).toContain("the disk is slow: WAL writes take 300 ms");
  expect(run(1, 300).state).toBe("ok");
  expect(run(300, 300).state).toBe("ok");
});
