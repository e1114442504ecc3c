import { expect, test } from "vitest";
import { MapTarget } from "../testing/fake-stores.ts";
import { type LoadEvents, type LoadPlan, runLoad, type Stop } from "./load.ts";
import { PRESETS } from "./workload.ts";

const plan: LoadPlan = {
  workload: { ...PRESETS.hits, loadedKeys: 100, keyBytes: { min: 30, max: 50 }, valueBytes: { min: 60, max: 100 } },
  iterations: 500,
  warmup: 50,
  pipeline: 1,
  seed: 1,
};

const silent: LoadEvents = {
  onPhase: () => {},
  onProgress: () => {},
  onKeysLeft: (reply) => {
    throw new Error(`Keys stayed: ${reply}`);
  },
};

test("the phases run in order, only one is measured, and the keys are deleted at the end", async () => {
  const targets = [new MapTarget(), new MapTarget(), new MapTarget()];
  const phases: [string, number][] = [];
  const progress = new Map<string, number>();
  const { statistics, elapsedMs, loadedKeys, cut } = await runLoad(targets, plan, {
    ...silent,
    onPhase: (phase, operations) => phases.push([phase, operations]),
    onProgress: (operations) => progress.set(phases.at(-1)?.[0] ?? "", operations),
  });
  const keys = targets.flatMap(({ operations }) => operations.filter(({ name }) => name === "put")).length;
  expect(phases).toEqual([
    ["load", 102],
    ["warm-up", 150],
    ["measure", 1_500],
    ["clean up", keys],
  ]);
  expect([...progress]).toEqual(phases);
  expect({ loadedKeys, cut }).toEqual({ loadedKeys: 102, cut: false });
  expect(elapsedMs).toBeGreaterThan(0);
  expect(statistics.summary(elapsedMs).all.count).toBe(1_500);
  for (const target of targets) {
    const puts = target.operations.filter(({ name }) => name === "put").length;
    expect(target.operations).toHaveLength(34 + 50 + 500 + puts);
    expect(target.operations.slice(0, 34).every(({ name }) => name === "put")).toBe(true);
    expect(target.map.size).toBe(0);
  }
});

test("the time limit ends the measurement, and the keys are still deleted", async () => {
  const target = new MapTarget();
  const result = await runLoad([target], { ...plan, iterations: 1_000_000_000, warmup: 0, limitMs: 50 }, silent);
  expect(result.cut).toBe(true);
  expect(result.statistics.answered).toBeGreaterThan(0);
  expect(target.map.size).toBe(0);
});

test("a stop request also ends the loading phase", async () => {
  const stop: Stop = { asked: false, atMs: 0 };
  const target = new MapTarget((_, nth) => {
    stop.asked ||= nth === 10;
    return undefined;
  });
  const { loadedKeys, statistics } = await runLoad([target], plan, silent, stop);
  expect([loadedKeys, statistics.answered]).toEqual([10, 0]);
  expect(target.map.size).toBe(0);
});

test("keys that cannot be deleted are reported", async () => {
  const told: string[] = [];
  const target = new MapTarget(({ name }) =>
    name === "delete" ? { type: "failed", kind: "READONLY", text: "READONLY no" } : undefined,
  );
  const workload = { ...plan.workload, mix: { put: 0, get: 1, delete: 0 } };
  await runLoad([target], { ...plan, workload }, { ...silent, onKeysLeft: (reply) => void told.push(reply) });
  expect(told).toEqual([expect.stringContaining("READONLY no")]);
});

test("the preset hits finds its keys, and the preset original misses", async () => {
  const run = async (preset: "hits" | "original"): Promise<(number | null)[]> => {
    const workload = { ...plan.workload, ...PRESETS[preset] };
    const { statistics, elapsedMs } = await runLoad([new MapTarget()], { ...plan, workload }, silent);
    const { get } = statistics.summary(elapsedMs).operations;
    return [get.found, get.count];
  };
  const [found, count] = await run("hits");
  expect(found).toBe(count);
  expect((await run("original"))[0]).toBe(0);
});

test("a pipeline sends its batch at once and waits for all of it", async () => {
  let open = 0;
  let most = 0;
  const target = new MapTarget();
  const put = target.put.bind(target);
  target.put = (key, value, done) => {
    open += 1;
    most = Math.max(most, open);
    put(key, value, (reply) => {
      open -= 1;
      done(reply);
    });
  };
  const workload = { ...plan.workload, loadedKeys: 0, mix: { put: 1, get: 0, delete: 0 } };
  await runLoad([target], { ...plan, workload, warmup: 0, iterations: 50, pipeline: 16 }, silent);
  expect(most).toBe(16);
  expect(target.operations.filter(({ name }) => name === "put")).toHaveLength(50);
});

test("errors are counted and the run goes on", async () => {
  const target = new MapTarget((_, nth) =>
    nth % 10 === 0 ? { type: "failed", kind: "BUSY", text: "BUSY" } : undefined,
  );
  const workload = { ...plan.workload, loadedKeys: 0 };
  const events = { ...silent, onKeysLeft: () => {} };
  const { statistics } = await runLoad([target], { ...plan, workload, warmup: 0 }, events);
  expect(statistics.summary(1)).toMatchObject({ errors: { BUSY: 50 }, all: { count: 450 } });
});

test("a failure to load the keys aborts the run, because the hit statistics would be wrong", async () => {
  const target = new MapTarget(() => ({ type: "failed", kind: "READONLY", text: "READONLY no" }));
  const events = { ...silent, onKeysLeft: () => {} };
  await expect(runLoad([target], plan, events)).rejects.toThrow(/SHERD_OPERATION_FAILED.*READONLY no/);
});
