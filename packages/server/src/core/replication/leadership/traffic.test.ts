import { expect, test } from "vitest";
import { groupId, nodeId } from "../../base/index.ts";
import { Traffic } from "./traffic.ts";

const GROUP = groupId(1);

test.each([
  { batches: 20, plain: 900, redirected: 0, attracts: true, keeps: true },
  { batches: 5, plain: 0, redirected: 0, attracts: false, keeps: false },
  { batches: 15, plain: 0, redirected: 0, attracts: false, keeps: true },
  { batches: 20, plain: 2_000, redirected: 0, attracts: false, keeps: true },
  { batches: 20, plain: 5_000, redirected: 0, attracts: false, keeps: false },
  { batches: 50, plain: 0, redirected: 200, attracts: false, keeps: false },
])(
  "whether a second's requests draw a leader to the coordinator: %o",
  ({ batches, plain, redirected, attracts, keeps }) => {
    const traffic = new Traffic();
    for (let second = 0; second <= 4; second += 1) {
      traffic.tick(second * 1_000, () => true, undefined);
      for (let count = 0; count < batches; count += 1) traffic.countLocal(GROUP, false, "batch");
      for (let count = 0; count < plain + redirected; count += 1) traffic.countLocal(GROUP, count >= plain, "single");
    }
    expect(traffic.demandOf(GROUP)).toMatchObject({ attractsToCoordinator: attracts, keepsAtCoordinator: keeps });
  },
);

test("forwarded requests attract a new leader only once its counts are complete", () => {
  const [traffic, from] = [new Traffic(), nodeId("1".repeat(40))];
  for (let second = 0; second <= 4; second += 1) {
    traffic.tick(second * 1_000, () => true, undefined);
    for (let count = 0; count < 100; count += 1) traffic.countForwarded(GROUP, from, "single");
  }
  expect(traffic.demandOf(GROUP, true).source).toBeUndefined();
  expect(traffic.demandOf(GROUP, false).source).toBe(from);
});
