/**
 * Pins how many round trips and syncs an operation waits for, one after the other. `request-waits.txt` has the means, and
 * docs/inside/benchmarks.md shows them. Each wait takes 1 ms and computing takes no time, so the latency is their number.
 */

import { expect, onTestFinished, test } from "vitest";
import { APPLICATION_LOADS } from "../../packages/sim/src/testing/application-loads.ts";
import { countWaits } from "../../packages/sim/src/testing/count-waits.ts";
import { ZONE_TIMING } from "../../packages/sim/src/testing/zone-scenario.ts";

const UPDATE =
  "If the change is intended, run `npx vitest run request-waits -u` and `npm run bench -- published --render`.";

const LAYOUTS = [
  { name: "one shard, one zone", shards: 1, zones: 1 },
  { name: "one shard, three zones", shards: 1, zones: 3 },
  { name: "five shards, one zone", shards: 5, zones: 1 },
  { name: "five shards, three zones", shards: 5, zones: 3 },
] as const;

const lineOf = (label: string, cells: readonly string[]): string =>
  `${label.padEnd(32)}${cells.map((cell) => cell.padStart(26)).join("")}\n`;

test("each application load waits for the recorded number of round trips and syncs", async () => {
  onTestFinished(ZONE_TIMING.patch!());
  const columns = LAYOUTS.map(({ shards, zones }) => countWaits(shards, zones, APPLICATION_LOADS));
  const rows = APPLICATION_LOADS.map(({ name }, at) =>
    lineOf(
      name,
      columns.map((column) => column[at]!),
    ),
  );
  const heading = lineOf(
    "load",
    LAYOUTS.map(({ name }) => name),
  );
  await expect(heading + rows.join(""), UPDATE).toMatchFileSnapshot("../../packages/sim/src/request-waits.txt");
}, 180_000);
