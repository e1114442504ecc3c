import { setTimeout as sleep } from "node:timers/promises";
import { RespError } from "@sherd/client";
import type { Command } from "commander";
import { firstLevelOf } from "../../core/base/index.ts";
import { type FullCompactionStatus, isCompacting } from "../../core/env/index.ts";
import { type ClusterStatus, needsUpgradeTo } from "../../daemon/status-summary.ts";
import { withTimeout } from "../../daemon/timeout.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { countOf, describeSize, formatNumber, print } from "../../terminal/output.ts";
import { runSubcommand } from "../exit.ts";
import { credentialsOf } from "../options/credentials.ts";
import { integerIn } from "../options/options.ts";
import { clientTls } from "../options/tls-options.ts";
import { addStatusOptions, clusterStatus, type StatusOptions } from "../status.ts";

interface CompactOptions extends StatusOptions {
  readonly stop?: true;
  readonly timeout: number;
}

type Member = ClusterStatus["nodes"][number];

const POLL_MS = 250;
const PROGRESS_INTERVAL_MS = 2_000;
const TIMEOUT_SECONDS_DEFAULT = 600;
const TIMEOUT_SECONDS_MAX = 86_400;

export function registerCompact(cluster: Command): void {
  addStatusOptions(cluster.command("compact"))
    .description("compress the SSTables of all nodes and drop deleted rows now; exits with 1 if that is incomplete")
    .option("--stop", "stop a compaction, which otherwise continues when this command is interrupted")
    .option(
      "--timeout <seconds>",
      "stop waiting for a node after this long without progress",
      integerIn(1, TIMEOUT_SECONDS_MAX),
      TIMEOUT_SECONDS_DEFAULT,
    )
    .action((options: CompactOptions) => runSubcommand(() => compact(options)));
}

async function compact(options: CompactOptions): Promise<ExitCode> {
  const status = await clusterStatus(options);
  if (needsUpgradeTo(firstLevelOf("compressesTables"), status)) {
    process.stderr.write("SSTables are compressed only after `sherd cluster upgrade --finish`.\n");
    return EXIT.no;
  }
  const results = status.nodes.map(async (node) => {
    // A node that fails must not hide the results of the others.
    const problems = await compactNode(node, options).catch((error: Error) => [error.message]);
    for (const problem of problems) print(`INCOMPLETE: ${node.name}: ${problem}`);
    return problems;
  });
  return (await Promise.all(results)).flat().length === 0 ? EXIT.ok : EXIT.no;
}

/** Prints the node's result, and returns its problems. */
async function compactNode({ name, state, addresses }: Member, options: CompactOptions): Promise<string[]> {
  if (state === "unreachable") return ["It cannot be reached. Run this command again when it is back."];
  const { openConnection } = await import("../../remote/resp.ts");
  const { host, respPort: port } = addresses;
  const connection = await openConnection({ host, port, tls: clientTls(options), credentials: credentialsOf(options) });
  const timeoutMs = 1_000 * options.timeout;
  const send = async (subcommand: string): Promise<FullCompactionStatus> => {
    const call = connection.call(["SHERD.COMPACT", subcommand]);
    if ((await withTimeout(timeoutMs, call)) === "late") throw new Error("It does not answer. See `sherd status`.");
    const reply = await call;
    if (reply instanceof RespError) throw reply;
    return JSON.parse(Buffer.from(reply as Uint8Array).toString()) as FullCompactionStatus;
  };
  try {
    if (options.stop === true) {
      const status = await send("STOP");
      print(
        `${name}: ${status.state === "stopped" ? `stopped after ${progressOf(status)}` : "no compaction is running"}`,
      );
      return [];
    }
    const status = await follow(name, send, timeoutMs);
    print(`${name}: ${progressOf(status)}`);
    return problemsOf(status);
  } finally {
    connection.destroy();
  }
}

/** Starts a compaction or joins the running one. Returns its last status. */
async function follow(
  name: string,
  send: (subcommand: string) => Promise<FullCompactionStatus>,
  timeoutMs: number,
): Promise<FullCompactionStatus> {
  let status = await send("START");
  let [changedMs, shownMs] = [performance.now(), performance.now()];
  while (isCompacting(status) && performance.now() - changedMs < timeoutMs) {
    if (performance.now() - shownMs >= PROGRESS_INTERVAL_MS) {
      shownMs = performance.now();
      const progress = status.tables === 0 ? "waiting for a regular compaction" : progressOf(status);
      process.stderr.write(`compact: ${name}: ${progress}${status.state === "waiting" ? ", waiting" : ""}\n`);
    }
    await sleep(POLL_MS);
    const { tablesDone } = status;
    status = await send("STATUS");
    if (status.tablesDone !== tablesDone) changedMs = performance.now();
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
