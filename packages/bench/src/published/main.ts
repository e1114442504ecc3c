/**
 * Measures sherd beside Valkey and etcd, stores the results, and generates from them the tables and the chart of
 * docs/run/performance.md and the table of the README. It needs valkey-server, valkey-cli and etcd on the PATH.
 *
 *   npm run bench -- published [--seconds 1.2] [--rounds 3] [--kills 7] [--out DIRECTORY [--keys 100000]]
 *   npm run bench -- published --render
 *
 * - `--out` writes the files below that directory instead of into the repository.
 * - `--render` measures nothing, and generates the pages from the stored results.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { loadavg, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { parseArgs } from "node:util";
import { machine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { RedisServers } from "../redis/servers.ts";
import { withCluster } from "../with-cluster.ts";
import { Comparison, rounded } from "./comparison.ts";
import { EtcdCluster } from "./etcd.ts";
import { etcdFailover, sherdFailover } from "./failover.ts";
import { pagesOf, RESULTS_FILE, ROOT } from "./pages.ts";
import type { FailoverResult, Results } from "./results.ts";
import { configure } from "./sherd.ts";

/** Above this load average, the machine is too busy for figures that are to be published. */
const LOAD_AVERAGE_MAX = 1;
/** The text of the performance page states this number, and the key counts that follow from it. */
const KEYS = "100000";

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "1.2" },
    rounds: { type: "string", default: "3" },
    keys: { type: "string" },
    kills: { type: "string", default: "7" },
    out: { type: "string" },
    render: { type: "boolean", default: false },
  },
});
const plan = {
  seconds: Number(values.seconds),
  rounds: wholeNumber("rounds", values.rounds, 1),
  keys: wholeNumber("keys", values.keys ?? KEYS, 1_000),
};
if (!(plan.seconds > 0)) throw new RangeError("--seconds must be a positive number");
if (values.keys !== undefined && values.out === undefined) {
  throw new RangeError(`--keys needs --out, because the published pages describe ${KEYS} keys`);
}
const kills = wholeNumber("kills", values.kills, 1);
const out = values.out ?? ROOT;

function versionOf(program: string): string {
  try {
    return /\d+\.\d+\.\d+/.exec(execFileSync(program, ["--version"], { encoding: "utf8" }))?.[0] ?? "unknown";
  } catch (error) {
    throw new Error(`${program} must be on the PATH (docs/run/bench.md)`, { cause: error });
  }
}

async function using<Servers extends { stop(): Promise<void> }, Result>(
  start: (data: string) => Promise<Servers>,
  use: (servers: Servers) => Promise<Result>,
): Promise<Result> {
  const data = mkdtempSync(join(tmpdir(), "sherd-bench-"));
  try {
    const servers = await start(data);
    try {
      return await use(servers);
    } finally {
      await servers.stop();
    }
  } finally {
    rmSync(data, { recursive: true, force: true });
  }
}

const startValkeyCluster = (data: string): Promise<RedisServers> => RedisServers.cluster("valkey", data);
const startValkeyPair = (data: string): Promise<RedisServers> => RedisServers.pair("valkey", data);
const startEtcd = (data: string): Promise<EtcdCluster> => EtcdCluster.start(data);

const measureRates = (): Promise<Comparison> =>
  using(startValkeyCluster, (valkeyCluster) =>
    using(startValkeyPair, (valkeyPair) =>
      using(startEtcd, (etcd) =>
        withCluster({}, async (sherd) => {
          const comparison = new Comparison({ sherd, valkeyCluster, valkeyPair, etcd }, plan);
          await comparison.run();
          return comparison;
        }),
      ),
    ),
  );

async function repeat(name: string, count: number, failOver: () => Promise<number>): Promise<FailoverResult> {
  process.stderr.write(`failover: ${name}\n`);
  const gaps: { gapMs: number }[] = [];
  while (gaps.length < count) gaps.push({ gapMs: rounded(await failOver()) });
  return { name, kills: gaps };
}

/** Uses new clusters, whose nodes restart quickly. */
async function measureFailovers(): Promise<FailoverResult[]> {
  const sherd = await withCluster({}, async (cluster) => {
    await configure(cluster, { "leaders-follow-traffic": "no" });
    const without = await repeat("sherd", kills, () => sherdFailover(cluster));
    await configure(cluster, { "read-leases": "yes" });
    return [without, await repeat("sherd with read leases", kills, () => sherdFailover(cluster))];
  });
  return [...sherd, await using(startEtcd, (etcd) => repeat("etcd", Math.min(kills, 3), () => etcdFailover(etcd)))];
}

/** Users run the bundle. After a compilation without bundling, `sherd` runs the slower unbundled modules. */
function requireBundle(): void {
  const build = createRequire(import.meta.url)(join(ROOT, "packages/server/bin/build.cjs")) as { folder(): string };
  if (build.folder() !== "program") throw new Error("the server's bundle is missing or out of date: run npm run build");
}

async function measure(): Promise<Results> {
  requireBundle();
  const loadAverage = rounded(loadavg()[0] as number);
  if (values.out === undefined && loadAverage > LOAD_AVERAGE_MAX) {
    throw new Error(`the load average is ${loadAverage}: wait until it is below ${LOAD_AVERAGE_MAX}, or use --out`);
  }
  const { version } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8")) as { version: string };
  const versions = { sherd: version, valkey: versionOf("valkey-server"), etcd: versionOf("etcd") };
  versionOf("valkey-cli");
  const { loads, gatheringSeconds } = await measureRates();
  const failovers = await measureFailovers();
  return { versions, machine: machine(), loadAverage, seconds: plan.seconds, loads, gatheringSeconds, failovers };
}

function write(path: string, content: string): void {
  const file = join(out, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, content);
  process.stdout.write(`wrote ${file}\n`);
}

if (!values.render) write(RESULTS_FILE, `${JSON.stringify(await measure(), undefined, 2)}\n`);
const stored = JSON.parse(readFileSync(join(out, RESULTS_FILE), "utf8")) as Results;
for (const [path, content] of pagesOf(stored)) write(path, content);
