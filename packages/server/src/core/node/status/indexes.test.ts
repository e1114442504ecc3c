import { expect, test } from "vitest";
import { IndexMonitor, type IndexMonitorDependencies } from "./indexes.ts";

test("a report measures a bounded number of builds, and successive reports measure all", () => {
  let measured = 0;
  const building = () => ({
    isBuilding: true,
    scanSteps: 1,
    get indexedShare() {
      measured += 1;
      return 0.5;
    },
    statusAs: () => ({ documents: 3, failures: 1, bytes: 10, segments: 1, lastFailedKey: "secret" }),
  });
  const replicaOf = (leads: boolean) => ({
    leads,
    indexes: { defined: Array.from({ length: 256 }, (_, at) => ({ name: `i${at}`, index: building() })) },
  });
  const replicas = new Map([true, false].map((leads, group) => [group, replicaOf(leads)]));
  const monitor = new IndexMonitor({ replicas } as unknown as IndexMonitorDependencies);
  for (let reports = 1; reports < 16; reports += 1) {
    monitor.report();
    expect(measured).toBe(32 * reports);
  }
  const sums = { replicas: 2, building: 2, failed: 0, scanSteps: 2, documents: 3, failures: 1, bytes: 20, segments: 2 };
  expect(monitor.report()).toEqual(
    Array.from({ length: 256 }, (_, at) => ({ name: `i${at}`, indexedShare: 0.5, ...sums })),
  );
});
