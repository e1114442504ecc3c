/** The failovers of `test/e2e` pass many times in a row. */
import { test } from "vitest";
import { countOnce } from "../harness/exactly-once.ts";
import { failOver } from "../harness/failover.ts";

test("20 times kill -9 under load: shards take writes again in time, nothing is lost or stale", () => failOver(20));

test("6 times kill -9 while keys are incremented through a node that stays: every reply is the next number", () =>
  countOnce(6));
