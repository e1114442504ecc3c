/** Starts a cluster of a given shape, and measures its loads. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { withCluster } from "../with-cluster.ts";
import { fillSessions, LOAD_NAMES, LOADS, type LoadName, type Ports } from "./loads.ts";
import type { LoadResult, LoadResults, Sample, Shape } from "./results.ts";
import { type Target, underLoad, warmUp } from "./sampling.ts";

export interface Plan {
  /** The length of a sample on up to six nodes. More nodes get longer samples, because each has less of the CPU. */
  readonly seconds: number;
  readonly rounds: number;
  readonly loads: readonly LoadName[];
}

/** These limits keep a run of all shapes within about ten minutes. */
const SHAPE_WARM_UP_SAMPLES_MAX = 12;
const LOAD_WARM_UP_SAMPLES_MAX = 6;
/** A check must keep its nodes busy. A single application server would take turns with its node. */
const CHECK_APPLICATIONS_PER_NODE = 4;
const LOADS_OF: Readonly<Record<Shape["kind"], readonly LoadName[]>> = {
  sherd: LOAD_NAMES.filter((name) => name !== "scripts"),
  check: ["cluster", "scripts"],
};

export function parseShape(name: string): Shape {
  const [, nodes, shards] = /^([1-9]\d?)x([1-9]\d{0,2})$/.exec(name) ?? [];
  if (nodes !== undefined) return { kind: "sherd", nodes: Number(nodes), shards: Number(shards) };
  const [, count] = /^check-([1-9]\d?)$/.exec(name) ?? [];
  if (count !== undefined) return { kind: "check", nodes: Number(count), shards: Number(count) };
  throw new RangeError(`--only takes NODESxSHARDS or check-NODES, not "${name}". NODES is below 100`);
}

function withTarget<Result>({ kind, nodes, shards }: Shape, use: (target: Target) => Promise<Result>): Promise<Result> {
  const applications = kind === "check" ? CHECK_APPLICATIONS_PER_NODE : 1;
  return withCluster({ nodes, shards, ...(kind === "check" && { replicas: 1 }) }, (cluster) =>
    use({ nodes: Array.from({ length: applications }, () => cluster.file.nodes).flat(), processIds: cluster.pids }),
  );
}

/** Confines the nodes and this process to one core, so that they compete for it as the nodes of a large shape do. */
async function onOneCore<Result>({ processIds }: Target, use: () => Promise<Result>): Promise<Result> {
  const allowed = /Cpus_allowed_list:\s*(\S+)/.exec(readFileSync("/proc/self/status", "utf8"))?.[1];
  if (allowed === undefined) throw new Error("/proc/self/status does not list the cores that this process may use");
  const confineTo = (cores: string): void => {
    for (const id of [process.pid, ...processIds]) execFileSync("taskset", ["-apc", cores, String(id)]);
  };
  try {
    confineTo(String(Number.parseInt(allowed, 10)));
    return await use();
  } finally {
    confineTo(allowed);
  }
}

async function measureLoad(shape: Shape, target: Target, name: LoadName, plan: Plan): Promise<LoadResult> {
  const seconds = plan.seconds * Math.max(1, Math.sqrt(shape.nodes / 6));
  const { result, errors } = await underLoad(target, LOADS[name], async (sample) => {
    const rounds = async (): Promise<Sample[]> => {
      const samples: Sample[] = [];
      while (samples.length < plan.rounds) samples.push(await sample(seconds));
      return samples;
    };
    await warmUp(() => sample(seconds / 2), LOAD_WARM_UP_SAMPLES_MAX);
    const samples = await rounds();
    return shape.kind === "check" ? { samples, confined: await onOneCore(target, rounds) } : { samples };
  });
  return { ...result, errors };
}

export const measureShape = (
  shape: Shape,
  plan: Plan,
  report: (name: LoadName, result: LoadResult) => void,
): Promise<LoadResults> =>
  withTarget(shape, async (target) => {
    await fillSessions(target.nodes[0] as Ports);
    // Each new kind of load makes V8 compile parts of a node again, so all kinds run before any is measured.
    const kinds: readonly LoadName[] = shape.kind === "sherd" ? ["hot", "sessions"] : LOADS_OF[shape.kind];
    const seconds = plan.seconds * Math.max(1, shape.nodes / 4);
    for (const name of kinds) {
      await underLoad(target, LOADS[name], (sample) => warmUp(() => sample(seconds), SHAPE_WARM_UP_SAMPLES_MAX));
    }
    const results: LoadResults = {};
    for (const name of plan.loads.filter((load) => LOADS_OF[shape.kind].includes(load))) {
      const result = await measureLoad(shape, target, name, plan);
      results[name] = result;
      report(name, result);
    }
    return results;
  });
