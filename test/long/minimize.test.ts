/** The simulator reduces a failing run to the faults that it needs. */
import { expect, test } from "vitest";
import { optionsOf } from "../../packages/sim/src/job.ts";
import type { Job } from "../../packages/sim/src/jobs.ts";
import { minimize } from "../../packages/sim/src/minimize.ts";
import { failureReport, timeline } from "../../packages/sim/src/report.ts";
import { runSeed } from "../../packages/sim/src/run.ts";

const job: Job = {
  seed: "1",
  steps: 600,
  nodes: 3,
  shards: 2,
  engine: undefined,
  profile: "crashes",
  bug: "log-tail-lost",
  onlyFaults: undefined,
};

test("a failing run is reduced to the necessary faults, and the printed command reproduces it", {
  timeout: 120_000,
}, () => {
  const failed = runSeed(optionsOf(job));
  expect(failed.violation?.invariant).toBe("durable WAL writes survive a restart");
  const said: string[] = [];
  const least = minimize(job, failed, (line) => said.push(line));
  // Without a fault no process crashes, so no loss can be detected. One crash is enough.
  expect(least.job.onlyFaults).toHaveLength(1);
  const again = runSeed(optionsOf(least.job));
  expect(again.hash).toBe(least.result.hash);
  expect(again.violation?.invariant).toBe(failed.violation?.invariant);
  expect(said.at(-1)).toContain(
    `--seed 1 --steps 600 --nodes 3 --shards 2 --profile crashes --bug log-tail-lost --faults ${least.job.onlyFaults?.join()}`,
  );
  expect(failureReport(again, "npm run sim -- --seed 1")).toMatch(
    /^Seed 1 violates an invariant: durable WAL writes survive a restart\n.*recovery found term[^]*The last events:[^]*Repeat: {3}npm run sim -- --seed 1/,
  );
});

test("a timeline merges operations and events by time", () => {
  const events = ["      1.000 early", "      5.000 fault 1: crash", "     99.000 late"];
  const base = { client: "c1", key: "k", keys: ["k"], behind: [] };
  const history = [
    { ...base, id: 1, kind: "set", value: "a", result: 1, began: 1, beganMs: 4, ended: 2, endedMs: 6, outcome: "done" },
    { ...base, id: 2, kind: "get", result: null, began: 3, beganMs: 7, ended: 4, endedMs: 8, outcome: "done" },
  ] as const;
  expect(timeline(events, history).map((line) => line.replace(/ +/g, " ").trim())).toEqual([
    "4.000 .. 6.000 c1 #1 set a (done) <--",
    "5.000 fault 1: crash",
    "7.000 .. 8.000 c1 #2 get = nothing (done) <--",
  ]);
});
