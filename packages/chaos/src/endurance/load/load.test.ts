import { RespError, type RespValue } from "@sherd/client";
import { expect, test } from "vitest";
import type { Sighting } from "../../evidence/index.ts";
import { JobRuns } from "./jobs.ts";
import { callsOn, Load } from "./load.ts";

class FakeMonitor {
  readonly sightings: Sighting[] = [];
  readonly failures: string[] = [];
  timeMs = 0;
  readonly nowMs = (): number => this.timeMs;
  readonly note = (sighting: Sighting): void => void this.sightings.push(sighting);
  readonly fail = (message: string): void => void this.failures.push(message);
}

test.each([
  ["node-1", { host: "node-1" }],
  ["proxy", { proxy: "proxy" }],
])("a client of %s has each error of a failover judged, and retries no other", async (name, client) => {
  const replies: RespValue[] = [new RespError("CLUSTERDOWN no leader"), "OK", new RespError("OOM no room")];
  const call = callsOn({ call: async () => replies.shift() ?? null });
  const monitor = new FakeMonitor();
  const [load, address] = [new Load(monitor), { name, host: "", respPort: 0 }];
  expect(await load.retry(address, call)).toBe("OK");
  await expect(load.retry(address, call)).rejects.toThrow("OOM no room");
  expect(monitor.sightings).toEqual([{ error: "CLUSTERDOWN no leader", ...client, fromMs: 0, untilMs: 0 }]);
});

test("a lost lock and a repeated job need a fault around the job's previous run", () => {
  const monitor = new FakeMonitor();
  const runs = new JobRuns(monitor, "node-2");
  runs.onRun(7, false);
  monitor.timeMs = 60_000;
  const errors = [
    "could not renew lock for job job-7",
    "Job job-7 is not in the active state. moveToFinished",
    "other",
  ];
  expect(errors.map((message) => runs.onError(new Error(message)))).toEqual([true, true, false]);
  runs.onRun(7, true);
  const near = { host: "node-2", fromMs: 0, untilMs: 5_000, perCauseMax: 16 };
  expect(monitor.sightings).toMatchObject(["lost lock", "repeated job"].map((anomaly) => ({ anomaly, ...near })));
  runs.onError(new Error("Missing lock for job job-8. moveToFinished"));
  expect(monitor.failures).toHaveLength(1);
});
