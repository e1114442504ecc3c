import { setTimeout as sleep } from "node:timers/promises";
import type { Command } from "commander";
import { LEVEL_1, LEVEL_NEWEST, SherdError } from "../core/base/index.ts";
import type { ClusterStatus, NodeSummary } from "../daemon/status-summary.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { table } from "../terminal/text-table.ts";
import { registerCompact } from "./cluster/compact.ts";
import { registerCreate } from "./cluster/create.ts";
import { registerGrow } from "./cluster/grow.ts";
import { registerMembers, sendClusterCommand } from "./cluster/members.ts";
import { registerRecover } from "./cluster/recover.ts";
import { registerReshard } from "./cluster/reshard.ts";
import { registerResume } from "./cluster/resume.ts";
import { registerVerify } from "./cluster/verify.ts";
import { runSubcommand } from "./exit.ts";
import { addStatusOptions, clusterStatus, type StatusOptions } from "./status.ts";

interface UpgradeOptions extends StatusOptions {
  readonly finish?: boolean;
  readonly without: readonly string[];
}

/** The interval between status requests. */
const POLL_MS = 200;
/** The upgrade has two steps. Each step waits for the nodes to exchange their state, which they do once a second. */
const FINISH_MS_MAX = 30_000;
/** After the last restart of an upgrade, leaderships move back to that node, and each group briefly has no leader. */
const ELECTION_MS_MAX = 10_000;
const LATER = "The upgrade continues in the background; `sherd cluster upgrade` shows its progress.";

export function register(program: Command): void {
  const cluster = program.command("cluster").description("create, resize and upgrade a cluster");
  registerCreate(cluster);
  registerGrow(cluster);
  addStatusOptions(cluster.command("upgrade"))
    .description("show the format level of each node, and what is needed to finish an upgrade")
    .option("--finish", "enable the newest formats; after that, no node can be downgraded")
    .option(
      "--without <name>",
      "with --finish: do not wait for this node, which is permanently lost (repeatable)",
      (name: string, names: readonly string[]) => [...names, name],
      [],
    )
    .action((options: UpgradeOptions) => runSubcommand(() => upgrade(options)));
  registerMembers(cluster);
  registerReshard(cluster);
  registerRecover(cluster);
  registerResume(cluster);
  registerVerify(cluster);
  registerCompact(cluster);
}

async function upgrade(options: UpgradeOptions): Promise<ExitCode> {
  if (options.finish !== true && options.without.length > 0) {
    throw new SherdError("SHERD_CONFIG_INVALID", "--without requires --finish.");
  }
  const status = await clusterStatus(options);
  if (options.finish !== true || isFinished(status)) {
    process.stdout.write(describe(status));
    return EXIT.ok;
  }
  const refusal = await finish(status, options);
  if (refusal !== undefined) {
    process.stderr.write(`Nothing was changed: ${refusal}.\n`);
    return EXIT.no;
  }
  const untilMs = performance.now() + FINISH_MS_MAX;
  while (performance.now() < untilMs) {
    const now = await clusterStatus(options);
    // The new coordinator must be able to serve the operator's next command.
    if (isFinished(now) && now.coordinator?.leader !== undefined) {
      process.stdout.write(describe(now));
      return EXIT.ok;
    }
    await sleep(POLL_MS);
  }
  process.stderr.write(`The upgrade did not finish within ${FINISH_MS_MAX / 1_000} s. ${LATER}\n`);
  return EXIT.no;
}

const isFinished = ({ groups, coordinator }: ClusterStatus): boolean =>
  groups.every(({ level }) => level === LEVEL_NEWEST) && coordinator !== undefined;

/** Sends the request to one node, which informs the others. Returns the reason if the node rejects it. */
async function finish({ nodes }: ClusterStatus, options: UpgradeOptions): Promise<string | undefined> {
  const node = nodes.find(({ levels }) => levels !== undefined && levels.newest >= LEVEL_NEWEST);
  if (node === undefined) return "no reachable node runs this version of sherd: start it on all nodes";
  const untilMs = performance.now() + ELECTION_MS_MAX;
  for (;;) {
    const reply = await sendClusterCommand(node, options, ["FINISH-UPGRADE", ...options.without]);
    if (!("refusal" in reply)) return undefined;
    if (!reply.refusal.includes("has no leader") || performance.now() >= untilMs) return reply.refusal;
    await sleep(POLL_MS);
  }
}

function describe(status: ClusterStatus): string {
  const rows = status.nodes.map(({ name, state, levels }) => {
    if (state === "unreachable") return [name, state, "?", "?"];
    return [name, state, `${levels?.newest ?? LEVEL_1}`, `${levels?.marked ?? LEVEL_1}`];
  });
  return [
    ...table([["NODE", "STATE", "SUPPORTED LEVEL", "DIRECTORY LEVEL"], ...rows]),
    "",
    ...verdict(status),
    "",
  ].join("\n");
}

function verdict(status: ClusterStatus): string[] {
  if (isFinished(status)) return [`Format level ${LEVEL_NEWEST} is enabled. No node can be downgraded.`];
  const missing = status.nodes.flatMap(({ name, ...node }) => {
    const why = whatIsMissing(node);
    return why === undefined ? [] : [`${name}: ${why}`];
  });
  if (missing.length > 0) return [`Format level ${LEVEL_NEWEST} cannot be enabled yet:`, ...missing];
  const begun = status.nodes.some(({ levels }) => levels?.least === LEVEL_NEWEST);
  if (begun || status.nodes.every(({ levels }) => levels?.marked === LEVEL_NEWEST)) {
    return [`Format level ${LEVEL_NEWEST} is being enabled. ${LATER}`];
  }
  return [
    "Every node runs this version, and can still be downgraded to the previous one.",
    "`sherd cluster upgrade --finish` enables the newest formats and rules out a downgrade.",
  ];
}

function whatIsMissing({ state, levels }: Pick<NodeSummary, "state" | "levels">): string | undefined {
  if (state === "unreachable") return "unreachable: start it or, if it is permanently lost, finish with --without";
  if ((levels?.newest ?? LEVEL_1) >= LEVEL_NEWEST) return undefined;
  return "runs an older version of sherd: restart it with this version";
}
