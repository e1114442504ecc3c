import type { Command } from "commander";
import { META_GROUP, SherdError } from "../core/base/index.ts";
import { CertificateFailure } from "../remote/diagnosis.ts";
import { soleSearchersOf } from "../status/index-summary.ts";
import { allGroupsOf, type ClusterStatus, type GroupSummary } from "../status/status-summary.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { type AdminClient, adminClient } from "./admin/client.ts";
import { CopyWatch, copyLines, describeCopy } from "./admin/copy-progress.ts";
import { buildLines } from "./admin/index-lines.ts";
import { Poll } from "./admin/poll.ts";
import { addJsonOption, printReport, type ReportOptions } from "./admin/report.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions, type ConnectionOptions } from "./options/connection.ts";
import { integerIn } from "./options/options.ts";

interface WaitOptions extends ConnectionOptions, ReportOptions {
  readonly ready?: boolean;
  readonly indexes?: boolean;
  /** The caller restarts no node afterwards, so a quorum may depend on a relay, and searches on one replica. */
  readonly allowsRelays?: boolean;
  /** Without it, the wait ends after TIMEOUT_S without progress. */
  readonly timeout?: number;
}

/** The interval between status requests. */
const POLL_MS = 500;
const NOTICE_MS = 5_000;
/** The problems that say why a copy is slow or does not start. */
const COPY_PROBLEMS: readonly string[] = ["writes-slowed", "copy-impossible"];
const TIMEOUT_S = 300;
const TIMEOUT_S_MAX = 86_400;

export function register(program: Command): void {
  addJsonOption(addConnectionOptions(program.command("wait"), "http"))
    .description("wait until every shard has a leader; exits with 1 on timeout")
    .option("--indexes", "also wait until the leaders can answer the searches of every index")
    .option(
      "--ready",
      "also wait until every node is ready and no replica is moving or building an index, so that the next node can be restarted",
    )
    .option(
      "--timeout <seconds>",
      `maximum time to wait (default: until no replica has made progress for ${TIMEOUT_S} s)`,
      integerIn(1, TIMEOUT_S_MAX),
    )
    .action((options: WaitOptions) => runSubcommand(() => waitForCluster(adminClient(options, "reads"), options)));
}

export async function waitForCluster(cluster: AdminClient, options: WaitOptions): Promise<ExitCode> {
  const { timeout = TIMEOUT_S } = options;
  const poll = new Poll({ timeoutMs: 1_000 * timeout, intervalMs: POLL_MS, noticeIntervalMs: NOTICE_MS });
  const watch = options.timeout === undefined ? new CopyWatch() : undefined;
  let waitedFor = "";
  let lastSteps = 0;
  for (;;) {
    const { status, missing } = await observe(cluster, options);
    if (missing.length === 0) {
      printReport(options, { ok: true, waitingFor: [] }, resultLines(status, options));
      return EXIT.ok;
    }
    // Only the names are printed, because the reasons contain numbers that change with every poll.
    const names = [
      ...new Set(missing.map(({ who, why, needsAction }) => (needsAction === true ? `${who} (${why})` : who))),
    ].join(", ");
    if (names !== waitedFor) process.stderr.write(`Waiting for ${names}\n`);
    waitedFor = names;
    if (status !== undefined && watch?.hasAdvanced(status) === true) poll.progressed();
    const indexes = (options.ready === true || options.indexes === true ? status?.indexes : undefined) ?? [];
    const steps = indexes.reduce((sum, { scanSteps }) => sum + scanSteps, 0);
    if (watch !== undefined && steps > lastSteps) poll.progressed();
    lastSteps = steps;
    const progress = status === undefined ? [] : [...progressLines(status), ...buildLines(indexes)];
    if (progress.length > 0) poll.notice(progress.join("\n"));
    if (!(await poll.next())) {
      process.stderr.write(
        `Timed out after ${timeout} s${watch === undefined ? "" : " without progress"}:\n${missing.map(({ who, why }) => `${who}: ${why}\n`).join("")}`,
      );
      printReport(options, { ok: false, waitingFor: missing.map(({ who, why }) => ({ name: who, reason: why })) });
      return EXIT.no;
    }
  }
}

function resultLines(status: ClusterStatus | undefined, { ready, indexes }: WaitOptions): string[] {
  const done = ready === true ? "Every node is ready." : "Every shard has a leader.";
  if (indexes === true) return [done, "Every index can be searched."];
  if (status === undefined || unindexedLeaders(status).length === 0) return [done];
  return [done, "Some indexes cannot be searched yet. `sherd wait --indexes` waits for them."];
}

export function progressLines({ copies, nodes }: ClusterStatus): string[] {
  const kinds = [...COPY_PROBLEMS, "learner-waiting", ...(copies.length > 0 ? [] : ["catching-up"])];
  const problems = nodes.flatMap((node) =>
    node.problems.filter(({ kind }) => kinds.includes(kind)).map(({ text }) => `${node.name}: ${text}`),
  );
  return [...copyLines(copies), ...problems];
}

interface Missing {
  readonly who: string;
  readonly why: string;
  /** The reason is printed at once, because it is unlikely to go away by itself. */
  readonly needsAction?: boolean;
}

const hasStoppedEverywhere = ({ replicas }: Pick<GroupSummary, "replicas">): boolean =>
  replicas.length > 0 && replicas.every(({ failedCommand }) => failedCommand !== undefined);

async function observe(
  cluster: AdminClient,
  options: WaitOptions,
): Promise<{ status?: ClusterStatus; missing: Missing[] }> {
  let status: ClusterStatus;
  try {
    status = await cluster.status();
  } catch (error) {
    // An unreachable node may be restarting, so keep waiting. Other errors do not go away by waiting.
    if (!(error instanceof SherdError) || error.code !== "SHERD_UNREACHABLE") throw error;
    return {
      missing: [{ who: cluster.name, why: error.detail.trimEnd(), needsAction: error instanceof CertificateFailure }],
    };
  }
  const copies = options.ready === true ? status.copies : [];
  const copying = copies.map((copy) => ({ who: copy.to, why: `copy of ${copy.name}: ${describeCopy(copy)}` }));
  const indexing = [
    ...(options.indexes === true ? unindexedLeaders(status) : []),
    ...(options.ready === true && options.allowsRelays !== true ? unindexedReplicas(status) : []),
  ];
  return { status, missing: [...whatIsMissing(status, options), ...copying, ...indexing] };
}

const INDEX_REASONS: Readonly<Record<string, string>> = {
  building: "are being built",
  blocked: "wait for disk space",
};

function unindexedLeaders({ groups }: ClusterStatus): Missing[] {
  return groups.flatMap(({ group, leader, replicas }) => {
    const state = replicas.find(({ node }) => node === leader)?.indexes ?? "ready";
    if (state === "ready") return [];
    const why = `the indexes on ${leader} ${INDEX_REASONS[state] ?? "have failed"}`;
    return { who: `shard ${group}`, why, needsAction: state !== "building" };
  });
}

/** Indexes that cannot be built hold up a restart only if it could end the searches, because it may install their fix. */
function unindexedReplicas({ groups }: ClusterStatus): Missing[] {
  const isBuilding = ({ replicas }: GroupSummary): boolean => replicas.some(({ indexes }) => indexes === "building");
  const building = groups.flatMap(({ group, replicas }) =>
    replicas
      .filter(({ indexes }) => indexes === "building")
      .map(({ node }) => ({ who: node, why: `is building the indexes of shard ${group}` })),
  );
  const fragile = soleSearchersOf(groups.filter((group) => !isBuilding(group))).map(({ group, node, lacking }) => ({
    who: `shard ${group}`,
    why: `only ${node} can answer searches, so repair or restart ${lacking.join(", ")} first`,
    needsAction: true,
  }));
  return [...building, ...fragile];
}

function whatIsMissing(status: ClusterStatus, options: WaitOptions): Missing[] {
  const unready = status.nodes.filter(({ state }) => state !== "ready");
  if (options.ready === true && unready.length > 0) {
    return unready.flatMap(({ name: who, problems }) =>
      problems.filter((problem) => problem.unready).map(({ text }) => ({ who, why: text })),
    );
  }
  if (options.ready === true && status.ok && status.rebalancing) {
    return [{ who: "the rebalancing", why: "replicas are still being moved between nodes" }];
  }
  const loss = status.survival.find(({ domain }) => domain === "node");
  const relayed = loss?.groups.find(({ cause }) => cause === "network");
  if (options.ready === true && options.allowsRelays !== true && relayed !== undefined) {
    const why = `a quorum is connected only through ${relayed.dependsOn.join(", ")}; see \`sherd status\``;
    return [{ who: "the links", why, needsAction: true }];
  }
  // A stopped shard must not hold up the rolling restart that installs its fix.
  return allGroupsOf(status)
    .filter((one) => one.leader === undefined && !(options.ready === true && hasStoppedEverywhere(one)))
    .map(({ group, replicas }) => ({
      who:
        group === status.coordinator?.group
          ? "the coordinator"
          : group === META_GROUP
            ? "the cluster map"
            : `shard ${group}`,
      why: hasStoppedEverywhere({ replicas })
        ? "has stopped at a failing command; see `sherd cluster resume`"
        : "has no leader among the reachable nodes",
    }));
}
