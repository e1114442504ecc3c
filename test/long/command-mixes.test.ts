/**
 * No ordinary command makes a shared connection slow. A tenth of a connection's operations are one command in its small
 * form, and the rest read or renew sessions. That load may wait for at most twice as many round trips and syncs as the
 * plain one.
 */

import { beforeAll, expect, test } from "vitest";
import { SharedConnections } from "../../packages/sim/src/command-mixes/testing/shared-connection.ts";
import { CASES, type Case } from "../../packages/sim/src/examples/cases.ts";
import { SLOW, SLOW_DIRECTLY } from "../../packages/sim/src/examples/exemptions.ts";
import { covers, specsOf } from "../../packages/sim/src/examples/specs.ts";
import { ZONE_TIMING } from "../../packages/sim/src/testing/zone-scenario.ts";

const SLOWDOWN_MAX = 2;
/** The plain load has bounds too, because it would otherwise hide every slowdown by being slow itself. */
const LAYOUTS = [
  { shards: 1, route: "directly", plainWaitsMax: 6 },
  { shards: 1, route: "through the proxy", plainWaitsMax: 6 },
  { shards: 5, route: "directly", plainWaitsMax: 30 },
  { shards: 5, route: "through the proxy", plainWaitsMax: 20 },
] as const;

const clusters = new Map<number, SharedConnections>();
let plainWaits: number[] = [];

const waitsOf = (mixed?: Case): number[] =>
  LAYOUTS.map(({ shards, route }) => clusters.get(shards)!.countWaits(route, mixed));

beforeAll(() => {
  const undo = ZONE_TIMING.patch!();
  for (const { shards } of LAYOUTS) if (!clusters.has(shards)) clusters.set(shards, new SharedConnections(shards));
  // The first load opens the proxy's sessions and lanes.
  waitsOf();
  plainWaits = waitsOf();
  return () => {
    clusters.clear();
    undo();
  };
});

test("the plain load waits for few round trips and syncs", () => {
  for (const [at, { plainWaitsMax }] of LAYOUTS.entries()) expect(plainWaits[at]).toBeLessThan(plainWaitsMax);
});

test.each(CASES.map((mixed) => [mixed.text, mixed] as const))("%s", (_, mixed) => {
  const slow = waitsOf(mixed).flatMap((waits, at) => {
    const { shards, route } = LAYOUTS[at]!;
    const text = `${waits.toFixed(0)} waits instead of ${plainWaits[at]!.toFixed(0)} ${route}, with ${shards} shards`;
    return waits > SLOWDOWN_MAX * plainWaits[at]! ? [text] : [];
  });
  if (mixed.text in SLOW_DIRECTLY) return expect(slow).toEqual(Array(2).fill(expect.stringContaining("directly")));
  const exemption = SLOW.find((one) => specsOf(mixed).some((spec) => covers(one, spec)));
  if (exemption === undefined) expect(slow).toEqual([]);
  else expect(slow, `This exemption is no longer needed: ${exemption.reason}`).not.toEqual([]);
});
