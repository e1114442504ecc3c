/**
 * Counts the acknowledged writes that Valkey with Sentinel and sherd lose when their leader's process, host or network
 * fails. Each run has new servers, in network namespaces of its own.
 *
 *   npm run bench -- lost-writes [--runs 3] [--parallel 3] [--only SYSTEM,...] [--faults FAULT,...] [--publish lost-writes]
 */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { parseArgs, promisify } from "node:util";
import { closedLoop, NEW_NAMESPACES } from "@sherd/testkit";
import { machineLine } from "../machine.ts";
import { wholeNumber } from "../options.ts";
import { ROOT, store } from "../pages/files.ts";
import { conditionsOfRun, requirePublishable } from "../pages/output.ts";
import { render } from "../pages/render.ts";
import { versionOf } from "../published/programs.ts";
import { FAULTS, type FaultName } from "./faults.ts";
import { type Outcome } from "./load.ts";
import { SYSTEMS, type SystemName } from "./systems.ts";
import { fullTable, type Results, summaryOf } from "./tables.ts";

interface Case {
  readonly system: SystemName;
  readonly fault: FaultName;
}
type Run = Case & Outcome;

const RUN_PROGRAM = fileURLToPath(new URL("run.js", import.meta.url));
const unshare = (...command: string[]): Promise<{ stdout: string }> =>
  promisify(execFile)("unshare", [...NEW_NAMESPACES, ...command]);

const { values } = parseArgs({
  options: {
    runs: { type: "string", default: "3" },
    parallel: { type: "string", default: "3" },
    only: { type: "string" },
    faults: { type: "string" },
    publish: { type: "string" },
  },
});

function chosen<Name extends string>(option: "only" | "faults", known: Readonly<Record<Name, unknown>>): Name[] {
  const [given, names] = [values[option]?.split(","), Object.keys(known)];
  const unknown = given?.find((name) => !names.includes(name));
  if (unknown !== undefined) throw new RangeError(`--${option} takes ${names.join(", ")}, not ${unknown}`);
  return (given ?? names) as Name[];
}

/** A failed run keeps its directory, which has the servers' logs. */
async function measure({ system, fault }: Case): Promise<Run> {
  const directory = mkdtempSync(join(tmpdir(), "sherd-bench-"));
  const { stdout } = await unshare(process.execPath, RUN_PROGRAM, system, fault, directory);
  rmSync(directory, { recursive: true });
  process.stderr.write(`${system}, ${fault}: ${stdout}\n`);
  return { system, fault, ...(JSON.parse(stdout) as Outcome) };
}

const runsEach = wholeNumber("runs", values.runs, 1);
const parallel = wholeNumber("parallel", values.parallel, 1);
const [systems, faults] = [chosen("only", SYSTEMS), chosen("faults", FAULTS)];
requirePublishable("lost-writes", values.publish);
if (values.faults !== undefined && values.publish !== undefined)
  throw new RangeError("--faults cannot be used with --publish, because the pages show all faults");
const valkey = `Valkey ${versionOf("valkey-server")}`;
await unshare("sh", "-c", "ip link && tc qdisc && nft list tables").catch((cause: unknown) => {
  throw new Error("this benchmark needs root, iproute2 and nftables", { cause });
});

// The systems take turns, so that a busy moment of the host affects them alike.
const round = faults.flatMap((fault) => systems.map((system): Case => ({ system, fault })));
const waiting = Array.from({ length: runsEach }, () => round).flat();
const runs: Run[] = [];
await closedLoop(
  parallel,
  () => waiting.length === 0,
  async () => runs.push(await measure(waiting.shift() as Case)),
);

const conditions = conditionsOfRun("lost-writes", [valkey]);
const summariesOf = (system: SystemName): object =>
  Object.fromEntries(
    faults.map((fault) => [fault, summaryOf(runs.filter((run) => run.system === system && run.fault === fault))]),
  );
const results: Results = Object.fromEntries(
  systems.map((system) => [system, { ...conditions, faults: summariesOf(system) }]),
);
process.stdout.write(`${fullTable(results)}\n\n${machineLine()}`);
if (values.publish !== undefined) {
  store(ROOT, "lost-writes", results);
  render(ROOT);
}
