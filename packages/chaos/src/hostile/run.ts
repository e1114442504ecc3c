import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { Bystanders, memoryMib, ProcessCluster, resetPeakMemory, StealTime } from "@sherd/testkit";
import { type Attack, Tally } from "./attack.ts";
import { AttackerProcess } from "./attacker-process.ts";

/** The smallest round memory budget with which a node accepts everything that is within the limits. */
export const MEMORY_MIB_DEFAULT = 3_072;
const BYSTANDERS = 12;
const QUIET_MS = 5_000;
/** Warm-up time, which is not measured. After startup, leaders are still being balanced and the JIT is compiling. */
const WARM_UP_MS = 10_000;

export interface HostileOptions {
  readonly seed: number;
  /** A multiplier for the size of the attacks. 1 is the full size. */
  readonly scale: number;
  readonly attacks: readonly Attack[];
  /** The memory budget of each node. The run fails if the resident memory of a node exceeds it. */
  readonly memoryMib?: number;
}

/** The result of one attack. The latencies are those of the bystanders' requests. */
interface HostileRow {
  readonly name: string;
  readonly what: string;
  readonly tried: number;
  readonly outcomes: Readonly<Record<string, number>>;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  /** The highest resident memory of any node. */
  readonly peakMib: number;
  /** CPU steal time during the attack, in percent. High steal time raises all latencies. */
  readonly stealPercent: number;
}

export interface HostileResult {
  readonly baseline: HostileRow;
  readonly rows: readonly HostileRow[];
  /** The checks that failed. */
  readonly failures: readonly string[];
  /** The number of bystander requests that had to be retried, by error message. */
  readonly refused: Readonly<Record<string, number>>;
  /** The number of acknowledged bystander writes. */
  readonly acknowledged: number;
}

/** Starts three nodes with bystanders on all of them, and runs the attacks in sequence against the first node. */
export async function runHostile(options: HostileOptions, print: (line: string) => void): Promise<HostileResult> {
  const { memoryMib: budgetMib = MEMORY_MIB_DEFAULT } = options;
  const cluster = new ProcessCluster(await ProcessCluster.plan(), { args: () => ["--memory-mib", String(budgetMib)] });
  const attacker = new AttackerProcess();
  try {
    await cluster.startAll();
    const nodes = cluster.file.nodes;
    const [target, other] = nodes;
    if (target === undefined || other === undefined) throw new Error("the cluster must have at least two nodes");
    const bystanders = new Bystanders(nodes, BYSTANDERS);
    const { pids } = cluster;
    const failures: string[] = [];

    const measure = async (name: string, what: string, run: () => Promise<Tally>): Promise<HostileRow> => {
      for (const pid of pids) resetPeakMemory(pid);
      bystanders.takeLatencies();
      const steal = new StealTime();
      const startedMs = performance.now();
      const tally = await run();
      const seconds = (performance.now() - startedMs) / 1000;
      for (const [at, node] of cluster.names.entries()) {
        if (!cluster.isRunning(node))
          throw new Error(`${name}: ${node} (process ${pids[at]}) exited\n${cluster.output(node)}`);
      }
      await bystanders.verify(other);
      const { p50Ms, p99Ms, maxMs } = bystanders.takeLatencies();
      const row: HostileRow = {
        name,
        what,
        tried: tally.tried,
        outcomes: Object.fromEntries(tally.outcomes),
        seconds: round(seconds),
        p50Ms,
        p99Ms,
        maxMs,
        peakMib: Math.round(Math.max(...pids.map((pid) => memoryMib(pid, "VmHWM")))),
        stealPercent: Math.round(steal.takePercent() ?? 0),
      };
      if (row.peakMib > budgetMib) tally.failures.add(`a node took ${row.peakMib} MiB, with a budget of ${budgetMib}`);
      for (const failure of tally.failures) failures.push(`${name}: ${failure}`);
      print(lineOf(row));
      return row;
    };

    await sleep(WARM_UP_MS * options.scale);
    const baseline = await measure("nothing", "the baseline, without an attack", () =>
      sleep(QUIET_MS * options.scale, new Tally()),
    );
    const rows: HostileRow[] = [];
    for (const [at, { name, what }] of options.attacks.entries()) {
      const request = { name, target, seed: options.seed + at, scale: options.scale };
      rows.push(await measure(name, what, () => attacker.attack(request)));
    }
    await bystanders.stop();
    await cluster.killAll();
    await cluster.startAll();
    for (const node of cluster.file.nodes) await bystanders.verify(node);
    failures.push(...bystanders.wrong);
    const refused = Object.fromEntries(bystanders.refused);
    return { baseline, rows, failures, refused, acknowledged: bystanders.acknowledged };
  } finally {
    attacker.end();
    await cluster.dispose();
  }
}

const lineOf = (row: HostileRow): string =>
  `${row.name}: ${row.tried} in ${row.seconds} s, bystanders' p99 ${row.p99Ms} ms, max ${row.maxMs} ms, ${row.peakMib} MiB, CPU steal ${row.stealPercent} %, ${JSON.stringify(row.outcomes)}`;

const round = (value: number): number => Math.round(value * 100) / 100;
