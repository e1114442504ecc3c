import { expect, test } from "vitest";
import { clusterId, nodeId } from "../../base/index.ts";
import { emptyMap } from "../../replication/cluster/index.ts";
import { idleStatusModel } from "../testing/status-model.ts";
import { MoveTimer } from "./move-timer.ts";
import { findProblems } from "./problems.ts";

test("a move is stuck if it stalls beyond its rate limit, or keeps failing", () => {
  const map = { ...emptyMap(clusterId("c".repeat(40))), reshard: { target: [], bytesPerSecond: 1_000 } };
  const model = idleStatusModel(nodeId("a".repeat(40)), map);
  const counts = { ...model.coordinator };
  const timer = new MoveTimer({
    map: { current: map },
    coordinator: { counts, transfer: undefined },
    leadsCoordinator: () => true,
  });
  const problemAt = (seconds: number): string | undefined => {
    timer.tick(1_000 * seconds);
    return findProblems({ ...model, move: timer.state })[0]?.text;
  };
  expect(problemAt(0)).toBeUndefined();
  counts.movedBytes += 100_000;
  expect([problemAt(1), problemAt(130)]).toEqual([undefined, undefined]);
  expect(problemAt(131)).toContain("no progress for 30 s");
  counts.movedBytes += 1;
  counts.failedTransfers += 10;
  expect(problemAt(132)).toContain("start again 10 times");
  counts.movedSlots += 1;
  expect(problemAt(133)).toBeUndefined();
});
