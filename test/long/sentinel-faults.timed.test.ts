/**
 * Sentinel clients go on, and can start, while the first node in their list is cut off or restarts (needs root, iproute2,
 * nftables, PyPI, Go, Maven, `ruby-sidekiq` and `php-predis`).
 */
import { expect, type TestContext, test } from "vitest";
import { installSentinelClients, SENTINEL_CLIENTS } from "../harness/guide-clients.ts";
import type { ScenarioName } from "../harness/network/main.ts";
import { runScenario } from "../harness/network/run.ts";

/** A write in flight on a node that is cut off fails after 10 s. The suite `network` allows the same time. */
const SECONDS_MAX = 15;

/** Predis waits 1 s after a guess that has the wrong role, and each of the 20 writes of a series has a new client. */
const PREDIS_WAITS_SECONDS = 20;

async function play(context: TestContext, scenario: ScenarioName, names: readonly string[]) {
  const programs = await installSentinelClients(names, context.skip);
  const times = await runScenario(context, scenario, { PROGRAMS: JSON.stringify(programs) });
  expect(times).not.toEqual([]);
  return times;
}

test.for(Object.entries(SENTINEL_CLIENTS))("%s", async ([, names], context) => {
  const times = await play(context, "firstSentinelFails", names);
  expect(times.filter(({ seconds }) => seconds > SECONDS_MAX)).toEqual([]);
});

test("clients that verify the role, with reportedRole: elected", async (context) => {
  const times = await play(context, "firstSentinelFailsWithRoles", ["ioredis", "Predis", "Sidekiq", "Redisson"]);
  const limitOf = (what: string): number => SECONDS_MAX + (what.startsWith("Predis") ? PREDIS_WAITS_SECONDS : 0);
  expect(times.filter(({ what, seconds }) => seconds > limitOf(what))).toEqual([]);
});
