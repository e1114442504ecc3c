import { expect, test } from "vitest";
import type { CheckStatus } from "../../core/node/index.ts";
import type { ClusterStatus } from "../../status/status-summary.ts";
import { CheckResults } from "./verify.ts";

const ENDED: CheckStatus = { isRunning: false, request: 7, rows: 10, missed: [], lastCompleteAtMs: 1 };

function gapsAfter(...checks: readonly (CheckStatus | undefined)[]): string[] {
  const results = new CheckResults(7);
  for (const check of checks)
    results.update({
      groups: [{ group: 0 }, { group: 1, leader: check && "node-1", check }],
    } as unknown as ClusterStatus);
  return results.gaps;
}

test("only a check that began after the request and covered all replicas is complete", () => {
  expect(gapsAfter(ENDED)).toEqual([]);
  expect(gapsAfter(ENDED, { ...ENDED, isRunning: true })).toEqual([]);
  expect(gapsAfter({ ...ENDED, request: 6 })).toEqual([expect.stringContaining("shard 1 makes no progress")]);
  expect(gapsAfter({ ...ENDED, missed: ["node-3"] })).toEqual(["shard 1 was not checked on node-3"]);
  expect(gapsAfter(undefined)).toEqual([expect.stringContaining("shard 1 has no leader")]);
});
