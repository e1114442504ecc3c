import { type RespConnection, RespError } from "@sherd/client";
import type { Command } from "commander";
import { type FullCompactionStatus, isCompacting } from "../../core/env/index.ts";
import { withTimeout } from "../../daemon/timeout.ts";
import { answersDirectly, type ClusterStatus } from "../../status/status-summary.ts";
import { countOf, describeSize, formatNumber, print } from "../../terminal/output.ts";
import { type AdminClient, type AdminOptions, addAdminOptions, adminClient } from "../admin/client.ts";
import { type Outcome, runAdminCommand } from "../admin/outcome.ts";
import { Poll } from "../admin/poll.ts";
import { integerIn } from "../options/options.ts";

interface CompactOptions extends AdminOptions {
  readonly stop?: true;
  readonly timeout: number;
}

type Member = ClusterStatus["nodes"][number];

interface NodeResult extends Partial<FullCompactionStatus> {
  readonly problems: readonly string[];
}

const TIMEOUT_SECONDS_DEFAULT = 600;
const TIMEOUT_SECONDS_MAX = 86_400;

export function registerCompact(cluster: Command): void {
  addAdminOptions(cluster.command("compact"))
    .description("compress the SSTables of all nodes and drop deleted rows now; exits with 1 if that is incomplete")
    .option("--stop", "stop a compaction, which otherwise continues when this command is interrupted")
    .option(
      "--timeout <seconds>",
      "stop waiting for a node after this long without progress",
      integerIn(1, TIMEOUT_SECONDS_MAX),
      TIMEOUT_SECONDS_DEFAULT,
    )
    .action((options: CompactOptions) => runAdminCommand(options, () => compact(options)));
}

async function compact(options: CompactOptions): Promise<Outcome> {
  const client = adminClient(options, "changes");
  const status = await client.status();
  const results = status.nodes.map(async (node) => {
    const result = await resultOf(client, node, options);
    for (const problem of result.problems) print(`INCOMPLETE: ${node.name}: ${problem}`);
    return { name: node.name, ...result };
  });
  const nodes = await Promise.all(results);
  return { ok: nodes.every(({ problems }) => problems.length === 0), nodes };
}

async function resultOf(client: AdminClient, node: Member, options: CompactOptions): Promise<NodeResult> {
  if (!answersDirectly(node)) return { problems: ["It cannot be reached. Run this command again when it is back."] };
  // A node that fails must not hide the results of the others.
  return client
    .withConnection(node, (connection) => compactNode(node.name, connection, options))
    .catch((error: Error) => ({ problems: [error.message] }));
}

/** Prints the node's result, and returns it. */
async function compactNode(name: string, connection: RespConnection, options: CompactOptions): Promise<NodeResult> {
  const timeoutMs = 1_000 * options.timeout;
  const send = async (subcommand: string): Promise<FullCompactionStatus> => {
    const call = connection.call(["SHERD.COMPACT", subcommand]);
    if ((await withTimeout(timeoutMs, call)) === "late") throw new Error("It does not answer. See `sherd status`.");
    const reply = await call;
    if (reply instanceof RespError) throw reply;
    return JSON.parse(Buffer.from(reply as Uint8Array).toString()) as FullCompactionStatus;
  };
  if (options.stop === true) {
    const status = await send("STOP");
    print(
      `${name}: ${status.state === "stopped" ? `stopped after ${progressOf(status)}` : "no compaction is running"}`,
    );
    return { ...status, problems: [] };
  }
  const status = await follow(name, send, timeoutMs);
  print(`${name}: ${progressOf(status)}`);
  return { ...status, problems: problemsOf(status) };
}

/** Starts a compaction or joins the running one. Returns its last status. */
async function follow(
  name: string,
  send: (subcommand: string) => Promise<FullCompactionStatus>,
  timeoutMs: number,
): Promise<FullCompactionStatus> {
  let status = await send("START");
  const poll = new Poll({ timeoutMs });
  while (isCompacting(status) && (await poll.next())) {
    const progress = status.tables === 0 ? "waiting for a regular compaction" : progressOf(status);
    poll.notice(`compact: ${name}: ${progress}${status.state === "waiting" ? ", waiting" : ""}`);
    const { tablesDone } = status;
    status = await send("STATUS");
    if (status.tablesDone !== tablesDone) poll.progressed();
  }
  return status;
}

const progressOf = ({ tables, tablesDone, bytesBefore, bytes }: FullCompactionStatus): string =>
  `${formatNumber(tablesDone)} of ${countOf(tables, "SSTable")}, ${describeSize(bytesBefore)} before, ${describeSize(bytes)} now`;

const STATE_PROBLEMS: Readonly<Record<FullCompactionStatus["state"], readonly string[]>> = {
  none: ["It has restarted. Run this command again."],
  running: ["It is busy with new writes, and continues in the background."],
  waiting: ["It waits for a backup, a snapshot or the repair of a replica, and then continues in the background."],
  stopped: ["The compaction was stopped."],
  ended: [],
};

function problemsOf({ state, tablesWithoutSpace, corruptTables }: FullCompactionStatus): string[] {
  const problems = [...STATE_PROBLEMS[state]];
  if (tablesWithoutSpace > 0) {
    const tables = countOf(tablesWithoutSpace, "SSTable");
    problems.push(`The disk is too full to rewrite ${tables}. Free some space, and run this command again.`);
  }
  if (corruptTables > 0) {
    const tables = countOf(corruptTables, "SSTable");
    problems.push(`Corrupt data prevents rewriting ${tables}. \`sherd cluster verify\` finds the affected replicas.`);
  }
  return problems;
}
