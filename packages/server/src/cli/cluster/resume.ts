import { type Command, InvalidArgumentError } from "commander";
import { compareLsns, entryIndexOf, type GroupId, META_GROUP, SherdError } from "../../core/base/index.ts";
import type { FailedCommand } from "../../core/replication/replica/index.ts";
import { allGroupsOf, type ClusterStatus, type GroupSummary, type NodeSummary } from "../../status/status-summary.ts";
import { print } from "../../terminal/output.ts";
import {
  type AdminClient,
  type AdminOptions,
  addAdminOptions,
  adminClient,
  isConnectionFailure,
  type TextAnswer,
} from "../admin/client.ts";
import { type Outcome, runAdminCommand } from "../admin/outcome.ts";
import { pollUntil } from "../admin/poll.ts";
import { confirm } from "../confirm.ts";
import { parseSeconds } from "./recover.ts";

interface ResumeOptions extends AdminOptions {
  readonly shard?: number;
  readonly skip?: true;
  readonly yes?: true;
  readonly timeout: number;
}

interface StoppedShard {
  readonly group: GroupId;
  /** The furthest command at which a replica has stopped, as the first of `nodes` reports it. */
  readonly failed: FailedCommand;
  readonly nodes: readonly [NodeSummary, ...NodeSummary[]];
  /** The names of the nodes with the other replicas. */
  readonly others: readonly string[];
}

const META_ADVICE =
  " Nobody can log in while the meta group is stopped. Delete failed-0-*.json in each data directory, and restart the nodes.";

export function registerResume(cluster: Command): void {
  addAdminOptions(cluster.command("resume"))
    .description("bring back a shard that has stopped at a failing command, by trying the command again or skipping it")
    .option("--shard <number>", "only this shard", parseShard)
    .option("--skip", "skip the command; if it was acknowledged, its effect is lost")
    .option("--yes", "with --skip: do not ask")
    .option("--timeout <seconds>", "how long to wait for each step", parseSeconds, 120)
    .action((options: ResumeOptions) => runAdminCommand(options, () => resume(options)));
}

function parseShard(text: string): number {
  if (!/^\d{1,9}$/.test(text))
    throw new InvalidArgumentError("Expected the number of a shard, as `sherd status` shows it.");
  return Number(text);
}

const describe = ({ command, lsn, error }: FailedCommand): string => `${command} at LSN ${lsn} (${error})`;

async function resume(options: ResumeOptions): Promise<Outcome> {
  const client = adminClient(options, "changes");
  const status = await client.status();
  const groups = allGroupsOf(status).filter(({ group }) => group === (options.shard ?? group));
  if (groups.length === 0) throw new SherdError("SHERD_CONFIG_INVALID", `The cluster has no shard ${options.shard}.`);
  const shards = groups.flatMap((group) => stoppedShardOf(status, group) ?? []);
  if (shards.length === 0) {
    const isServing = groups.every(({ leader }) => leader !== undefined);
    const scope = options.shard === undefined ? "" : ` of shard ${options.shard}`;
    print(
      `No reachable replica${scope} has stopped at a command.${isServing ? "" : " A shard has no leader: see `sherd status`."}`,
    );
    return { ok: isServing, shards: [] };
  }
  if (options.skip === true && shards.length > 1) {
    const numbers = shards.map(({ group }) => group).join(", ");
    throw new SherdError("SHERD_CONFIG_INVALID", `Shards ${numbers} have stopped, so --skip requires --shard.`);
  }
  const report = (resumedCount: number): object[] =>
    shards.map(({ group, failed, nodes }, at) => ({
      group,
      failedCommand: failed,
      nodes: nodes.map(({ name }) => name),
      resumed: at < resumedCount,
    }));
  for (const [at, shard] of shards.entries()) {
    print(
      `Shard ${shard.group} has stopped on ${shard.nodes.map(({ name }) => name).join(", ")} before ${describe(shard.failed)}.`,
    );
    const problem =
      (await (options.skip === true ? skip : retry)(client, shard, options)) ??
      (await awaitService(client, shard, options));
    if (problem !== undefined) return { ok: false, problem, shards: report(at) };
    print(`Shard ${shard.group} serves again.`);
  }
  return { ok: true, shards: report(shards.length) };
}

function stoppedShardOf(status: ClusterStatus, { group, replicas }: GroupSummary): StoppedShard | undefined {
  const [failed] = replicas
    .flatMap(({ failedCommand }) => failedCommand ?? [])
    .sort((a, b) => compareLsns(b.lsn, a.lsn));
  if (failed === undefined) return undefined;
  const stopped = replicas.filter(({ failedCommand }) => failedCommand?.lsn === failed.lsn);
  const [first, ...rest] = stopped.flatMap(({ node }) => status.nodes.find(({ name }) => name === node) ?? []);
  const others = replicas.filter((replica) => !stopped.includes(replica)).map(({ node }) => node);
  return first && { group, failed, nodes: [first, ...rest], others };
}

const send = (client: AdminClient, node: NodeSummary, step: string, shard: StoppedShard): Promise<TextAnswer> =>
  client.callForText(node, ["CLUSTER", "RESUME", step, `${shard.group}`, `${shard.failed.lsn}`]);

/** Tries one replica first, so that another failure ends only one node. Returns the problem, if there is one. */
async function retry(client: AdminClient, shard: StoppedShard, options: ResumeOptions): Promise<string | undefined> {
  const [first, ...rest] = shard.nodes;
  print(`Trying the command again on ${first.name}. If it fails, that node exits and must be restarted.`);
  const answer = await unlessDown(send(client, first, "RETRY", shard));
  if (answer !== undefined && "refusal" in answer)
    return `Nothing was changed: ${answer.refusal}.${shard.group === META_GROUP ? META_ADVICE : ""}`;
  const outcome = await pollUntil({ timeoutMs: 1_000 * options.timeout }, async () => {
    const replica = (await groupNow(client, shard))?.replicas.find(({ node }) => node === first.name);
    return (
      replica?.failedCommand ?? ((replica?.applied ?? 0) >= entryIndexOf(shard.failed.lsn) ? "applied" : undefined)
    );
  });
  if (outcome === undefined)
    return `${first.name} has not applied the command within ${options.timeout} s. If the node has exited, start it again.`;
  if (outcome !== "applied" && outcome.lsn <= shard.failed.lsn)
    return `${first.name} has stopped again before ${describe(outcome)}. Install a fixed release on all nodes, or pass --skip.`;
  for (const node of rest) {
    const result = (await unlessDown(send(client, node, "RETRY", shard))) ?? { refusal: "it does not answer" };
    if ("refusal" in result) print(`${node.name} has not confirmed its retry: ${result.refusal}.`);
  }
  return undefined;
}

/** Returns the problem, if there is one. */
async function skip(client: AdminClient, shard: StoppedShard, options: ResumeOptions): Promise<string | undefined> {
  const { skippedFileOf } = await import("../../core/node/index.ts");
  const [node] = shard.nodes;
  print(
    "The command will have no effect. If it has succeeded before, a client may have been told so. That write is then",
  );
  print("lost, and later writes may get other results than their clients saw.");
  print("If the log has further copies of the command, each makes the nodes exit again and needs its own skip.");
  if (shard.others.length > 0)
    print(`The replicas on ${shard.others.join(", ")} will be discarded and rebuilt, even if they have applied it.`);
  if (options.yes !== true && !(await confirm("skip"))) return "Nothing was changed.";
  const unknown = "It is not known yet whether the command is skipped. Check `sherd status`.";
  const answer = await unlessDown(send(client, node, "SKIP", shard));
  if (answer === undefined || ("refusal" in answer && answer.refusal.startsWith("INDETERMINATE"))) return unknown;
  const decision = async (): Promise<typeof answer | undefined> => {
    const state = await unlessDown(send(client, node, "OUTCOME", shard));
    // A node that has just restarted replies with LOADING.
    return state !== undefined && ("text" in state ? state.text !== "fencing" : !state.refusal.startsWith("LOADING"))
      ? state
      : undefined;
  };
  const outcome = "refusal" in answer ? answer : await pollUntil({ timeoutMs: 1_000 * options.timeout }, decision);
  if (outcome === undefined) return unknown;
  if ("refusal" in outcome) return `The command was not skipped: ${outcome.refusal.replace(/\.$/, "")}.`;
  print(
    `The command is skipped. These nodes save it as ${skippedFileOf(shard.group, shard.failed.lsn)} in their data directories.`,
  );
  return undefined;
}

/** Waits until a leader has applied its log. Returns the problem, if there is one. */
async function awaitService(
  client: AdminClient,
  shard: StoppedShard,
  options: ResumeOptions,
): Promise<string | undefined> {
  let logEnd: number | undefined;
  const outcome = await pollUntil({ timeoutMs: 1_000 * options.timeout }, async () => {
    const { leader, replicas = [] } = (await groupNow(client, shard)) ?? {};
    const { applied = 0, lastIndex } = replicas.find(({ node }) => node === leader) ?? {};
    logEnd ??= lastIndex;
    if (logEnd !== undefined && applied >= logEnd) return "serves";
    return replicas.find(({ failedCommand }) => (failedCommand?.lsn ?? 0) > shard.failed.lsn)?.failedCommand;
  });
  if (outcome === undefined)
    return `Shard ${shard.group} does not serve after ${options.timeout} s. Check \`sherd status\`.`;
  return outcome === "serves"
    ? undefined
    : `Shard ${shard.group} has stopped at a later command: ${describe(outcome)}. Install a fixed release, or skip that command too.`;
}

async function groupNow(client: AdminClient, shard: StoppedShard): Promise<GroupSummary | undefined> {
  const status = await unlessDown(client.status());
  return status && allGroupsOf(status).find(({ group }) => group === shard.group);
}

/** Returns undefined if the node cannot be reached, which is expected when a command fails again. */
async function unlessDown<Result>(request: Promise<Result>): Promise<Result | undefined> {
  try {
    return await request;
  } catch (error) {
    if (isConnectionFailure(error)) return undefined;
    throw error;
  }
}
