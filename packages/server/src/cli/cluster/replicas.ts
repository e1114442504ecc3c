import type { Command } from "commander";
import { REPLICAS_PER_GROUP_MAX, SherdError } from "../../core/base/index.ts";
import { describeReplication } from "../../status/replication-summary.ts";
import type { ClusterStatus } from "../../status/status-summary.ts";
import { print } from "../../terminal/output.ts";
import { type AdminClient, type AdminOptions, addAdminOptions, adminClient } from "../admin/client.ts";
import { type Outcome, Refusal, runAdminCommand } from "../admin/outcome.ts";
import { polling } from "../admin/poll.ts";
import { confirm } from "../confirm.ts";
import { integerIn } from "../options/options.ts";
import { progressLines } from "../wait.ts";
import { changeMembership } from "./members.ts";
import { risksOfChange } from "./replicas-risks.ts";

interface ReplicasOptions extends AdminOptions {
  readonly wait?: true;
  readonly yes?: true;
}

const POLL_MS = 500;
/** A node may show an older map for a moment. If it shows another number for this long, someone has changed it. */
const STALE_MAP_MS_MAX = 10_000;

export function registerReplicas(cluster: Command): void {
  addAdminOptions(cluster.command("replicas"))
    .description("show or change the number of replicas per shard")
    .argument("[number]", `the new number, from 1 to ${REPLICAS_PER_GROUP_MAX}`, integerIn(1, REPLICAS_PER_GROUP_MAX))
    .option("--wait", "show the progress until every shard has that number")
    .option("--yes", "do not ask before a change that lowers the fault tolerance, or to an even number")
    .action((count: number | undefined, options: ReplicasOptions) =>
      runAdminCommand(options, () => (count === undefined ? show(options) : change(count, options))),
    );
}

async function show(options: ReplicasOptions): Promise<Outcome> {
  const client = adminClient(options, "reads");
  const { replication } = await client.status();
  if (options.wait === true) return follow(client, replication.replicas);
  return { ok: true, ...replication, lines: [describeReplication(replication)] };
}

async function change(replicas: number, options: ReplicasOptions): Promise<Outcome> {
  const client = adminClient(options, "changes");
  const status = await client.status();
  const replicasBefore = status.replication.replicas;
  const risks = risksOfChange(status.nodes, replicasBefore, replicas);
  for (const risk of risks) print(`WARNING: ${risk}`);
  if (risks.length > 0 && options.yes !== true && !(await confirm(`${replicas}`)))
    throw new Refusal("Nothing was changed.", { state: "declined" });
  await changeMembership(client, ["SET-REPLICAS", `${replicas}`]);
  if (options.wait === true) return { ...(await follow(client, replicas)), replicasBefore };
  if (replicas === replicasBefore)
    return { ok: true, state: "unchanged", replicas, replicasBefore, lines: [describeReplication(status.replication)] };
  const line = `The number of replicas per shard changes from ${replicasBefore} to ${replicas} in the background. \`sherd cluster replicas --wait\` waits for that.`;
  return { ok: true, state: "started", replicas, replicasBefore, lines: [line] };
}

async function follow(client: AdminClient, replicas: number): Promise<Outcome> {
  for await (const poll of polling({ timeoutMs: STALE_MAP_MS_MAX, intervalMs: POLL_MS })) {
    const status = await client.status().catch((error: unknown) => {
      // The node may be restarting. Other errors do not go away by waiting.
      if (!(error instanceof SherdError) || error.code !== "SHERD_UNREACHABLE") throw error;
      return error.detail.trimEnd();
    });
    if (typeof status !== "string") {
      const { ok, rebalancing, replication, survival } = status;
      if (replication.replicas !== replicas) continue;
      if (ok && !rebalancing && replication.pending.length === 0) {
        const lines = [describeReplication(replication), ...survival.map(({ text }) => text)];
        return { ok: true, state: "complete", ...replication, lines };
      }
    }
    poll.progressed();
    poll.notice(typeof status === "string" ? status : [describeProgress(status), ...progressLines(status)].join("\n"));
  }
  return { ok: false, state: "cancelled", problem: "Another command has changed the number of replicas meanwhile." };
}

function describeProgress({ ok, replication, rebalancing, nodes }: ClusterStatus): string {
  const down = nodes.filter(({ isRunning }) => !isRunning).map(({ name }) => name);
  return [
    describeReplication(replication),
    ...(rebalancing && replication.pending.length === 0 ? ["Replicas are being balanced."] : []),
    ...(ok ? [] : ["A group has no leader."]),
    ...(down.length > 0 ? [`Unreachable: ${down.join(", ")}.`] : []),
  ].join(" ");
}
