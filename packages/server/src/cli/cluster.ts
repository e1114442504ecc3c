import type { Command } from "commander";
import { LEVEL_NEWEST, SherdError } from "../core/base/index.ts";
import type { ClusterStatus, NodeSummary } from "../status/status-summary.ts";
import { table } from "../terminal/text-table.ts";
import { type AdminClient, type AdminOptions, addAdminOptions, adminClient } from "./admin/client.ts";
import { type Outcome, runAdminCommand } from "./admin/outcome.ts";
import { polling, pollUntil } from "./admin/poll.ts";
import { registerCompact } from "./cluster/compact.ts";
import { registerCreate } from "./cluster/create.ts";
import { registerGrow } from "./cluster/grow.ts";
import { registerMembers } from "./cluster/members.ts";
import { registerRecover } from "./cluster/recover.ts";
import { registerReplicas } from "./cluster/replicas.ts";
import { registerReshard } from "./cluster/reshard.ts";
import { registerResume } from "./cluster/resume.ts";
import { registerVerify } from "./cluster/verify.ts";

interface UpgradeOptions extends AdminOptions {
  readonly finish?: boolean;
  readonly without: readonly string[];
}

/** The upgrade has two steps. Each step waits for the nodes to exchange their state, which they do once a second. */
const FINISH_MS_MAX = 30_000;
/** After the last restart of an upgrade, leaderships move back to that node, and each group briefly has no leader. */
const ELECTION_MS_MAX = 10_000;
const LATER = "The upgrade continues in the background; `sherd cluster upgrade` shows its progress.";

export function register(program: Command): void {
  const cluster = program.command("cluster").description("create, resize and upgrade a cluster");
  registerCreate(cluster);
  registerGrow(cluster);
  addAdminOptions(cluster.command("upgrade"))
    .description("show the format level of each node, and what is needed to finish an upgrade")
    .option("--finish", "enable the newest formats; after that, no node can be downgraded")
    .option(
      "--without <name>",
      "with --finish: do not wait for this node, which is permanently lost (repeatable)",
      (name: string, names: readonly string[]) => [...names, name],
      [],
    )
    .action((options: UpgradeOptions) => runAdminCommand(options, () => upgrade(options)));
  registerMembers(cluster);
  registerReplicas(cluster);
  registerReshard(cluster);
  registerRecover(cluster);
  registerResume(cluster);
  registerVerify(cluster);
  registerCompact(cluster);
}

async function upgrade(options: UpgradeOptions): Promise<Outcome> {
  if (options.finish !== true && options.without.length > 0) {
    throw new SherdError("SHERD_CONFIG_INVALID", "--without requires --finish.");
  }
  const client = adminClient(options, options.finish === true ? "changes" : "reads");
  let status = await client.status();
  refuseNewerNodes(status);
  if (options.finish !== true || isFinished(status)) return { ok: true, ...fieldsOf(status), lines: describe(status) };
  const refusal = await pollUntil(
    { timeoutMs: ELECTION_MS_MAX },
    () => finish(client, options.without),
    (reason) => reason?.includes("has no leader") !== true,
  );
  if (refusal !== undefined) return { ok: false, problem: `Nothing was changed: ${refusal}.`, ...fieldsOf(status) };
  if (lacksQuorum(status, options.without)) {
    const recover = `sherd cluster recover --lost ${options.without.join(",")}`;
    const problem = `The data is opened, but the remaining nodes lack a quorum. To finish, run \`${recover}\`.`;
    return { ok: false, problem, ...fieldsOf(await client.status()) };
  }
  for await (const _ of polling({ timeoutMs: FINISH_MS_MAX })) {
    status = await client.status();
    // The coordinator of a cluster that has just been opened must be able to serve the operator's next command.
    if (isFinished(status) && status.coordinator?.leader !== undefined)
      return { ok: true, ...fieldsOf(status), lines: describe(status) };
  }
  const problem = `The upgrade did not finish within ${FINISH_MS_MAX / 1_000} s. ${LATER}`;
  return { ok: false, problem, ...fieldsOf(status) };
}

/** This release knows no level above its own, so it cannot tell how far the upgrade to such a level has come. */
function refuseNewerNodes({ nodes }: ClusterStatus): void {
  const newer = nodes.find(({ levels }) => levels !== undefined && levels.newest > LEVEL_NEWEST);
  if (newer === undefined) return;
  throw new SherdError(
    "SHERD_OPERATION_FAILED",
    `${newer.name} supports format level ${newer.levels?.newest}, but this command knows only the levels up to ${LEVEL_NEWEST}.`,
    { advice: `Nothing was changed. Install the version of sherd that ${newer.name} runs, and run the command again.` },
  );
}

const isFinished = ({ groups, coordinator }: ClusterStatus): boolean =>
  groups.every(({ level }) => level === LEVEL_NEWEST) && coordinator !== undefined;

/** Only a cluster of an old level is finished in this state, because its data must be opened before a recovery. */
const lacksQuorum = ({ groups, coordinator }: ClusterStatus, lost: readonly string[]): boolean =>
  [...groups, ...(coordinator === undefined ? [] : [coordinator])].some(
    ({ leader, replicas }) =>
      leader === undefined && 2 * replicas.filter(({ node }) => lost.includes(node)).length >= replicas.length,
  );

/** Sends the request to one node, which informs the others. Returns the reason if the node rejects it. */
async function finish(client: AdminClient, without: readonly string[]): Promise<string | undefined> {
  const { nodes } = await client.status();
  const node = nodes.find(
    ({ levels, askedThrough }) => askedThrough === undefined && levels !== undefined && levels.newest >= LEVEL_NEWEST,
  );
  if (node === undefined) return "no reachable node runs this version of sherd: start it on all nodes";
  const answer = await client.call(node, ["CLUSTER", "FINISH-UPGRADE", ...without]);
  return "refusal" in answer ? answer.refusal : undefined;
}

const VERDICTS = {
  finished: [`Format level ${LEVEL_NEWEST} is enabled. No node can be downgraded to a release with a lower level.`],
  blocked: [`Format level ${LEVEL_NEWEST} cannot be enabled yet:`],
  finishing: [`Format level ${LEVEL_NEWEST} is being enabled. ${LATER}`],
  ready: [
    "Every node runs this version, and can still be downgraded to the previous one.",
    "`sherd cluster upgrade --finish` enables the newest formats and rules out a downgrade.",
  ],
};

function stateOf(status: ClusterStatus): keyof typeof VERDICTS {
  if (isFinished(status)) return "finished";
  if (status.nodes.some((node) => whatIsMissing(node) !== undefined)) return "blocked";
  const begun = status.nodes.some(({ levels }) => levels?.least === LEVEL_NEWEST);
  return begun || status.nodes.every(({ levels }) => levels?.marked === LEVEL_NEWEST) ? "finishing" : "ready";
}

const fieldsOf = (status: ClusterStatus) => ({
  state: stateOf(status),
  targetLevel: LEVEL_NEWEST,
  nodes: status.nodes.map(({ name, state, levels }) => ({
    name,
    state,
    supportedLevel: levels?.newest,
    directoryLevel: levels?.marked,
    problem: isFinished(status) ? undefined : whatIsMissing({ state, levels }),
  })),
});

function describe(status: ClusterStatus): string[] {
  const { state, nodes } = fieldsOf(status);
  const rows = nodes.map((node) => [
    node.name,
    node.state,
    `${node.supportedLevel ?? "?"}`,
    `${node.directoryLevel ?? "?"}`,
  ]);
  return [
    ...table([["NODE", "STATE", "SUPPORTED LEVEL", "DIRECTORY LEVEL"], ...rows]),
    "",
    ...VERDICTS[state],
    ...nodes.flatMap(({ name, problem }) => (problem === undefined ? [] : [`${name}: ${problem}`])),
  ];
}

function whatIsMissing({ state, levels }: Pick<NodeSummary, "state" | "levels">): string | undefined {
  if (state === "unreachable") return "unreachable: start it or, if it is permanently lost, finish with --without";
  if (levels !== undefined && levels.newest >= LEVEL_NEWEST) return undefined;
  return "runs an older version of sherd: restart it with this version";
}
