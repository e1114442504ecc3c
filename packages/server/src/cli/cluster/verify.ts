import { setTimeout as sleep } from "node:timers/promises";
import { RespError } from "@sherd/client";
import { type Command, Option } from "commander";
import { firstLevelOf, META_GROUP } from "../../core/base/index.ts";
import { describeMismatch, type Mismatch } from "../../core/replication/cluster/index.ts";
import { allGroupsOf, type ClusterStatus, type GroupSummary, needsUpgradeTo } from "../../daemon/status-summary.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { formatNumber } from "../../terminal/output.ts";
import { runSubcommand } from "../exit.ts";
import { credentialsOf } from "../options/credentials.ts";
import { integerIn } from "../options/options.ts";
import { clientTls } from "../options/tls-options.ts";
import { addStatusOptions, clusterStatus, divergedNodes, type StatusOptions } from "../status.ts";

interface VerifyOptions extends StatusOptions {
  readonly list?: true;
  readonly acknowledge?: true;
  readonly timeout: number;
}

const POLL_MS = 250;
const PROGRESS_INTERVAL_MS = 2_000;
const TIMEOUT_SECONDS_DEFAULT = 60;
const TIMEOUT_SECONDS_MAX = 86_400;

/** The cluster cannot do what was asked, so the result is "not verified". */
class Refusal extends Error {}

export function registerVerify(cluster: Command): void {
  addStatusOptions(cluster.command("verify"))
    .description(
      "compare the replicas of all shards now; exits with 1 if there is a mismatch or the check is incomplete",
    )
    .option("--list", "only show the mismatches that have not been acknowledged")
    .addOption(new Option("--acknowledge", "show those mismatches, and remove them from the list").conflicts("list"))
    .option(
      "--timeout <seconds>",
      "give up after this long without progress",
      integerIn(1, TIMEOUT_SECONDS_MAX),
      TIMEOUT_SECONDS_DEFAULT,
    )
    .action((options: VerifyOptions) => runSubcommand(() => verify(options).catch(reportRefusal)));
}

const print = (line: string): void => void process.stdout.write(`${line}\n`);

function reportRefusal(error: unknown): ExitCode {
  if (!(error instanceof Refusal)) throw error;
  process.stderr.write(`${error.message}\n`);
  return EXIT.no;
}

async function verify(options: VerifyOptions): Promise<ExitCode> {
  // The status shows a split even if the cluster map cannot list it, or no longer does.
  const diverged = divergedNodes(await clusterStatus(options));
  for (const name of diverged)
    print(
      `SPLIT: a replica on ${name} has writes that its group lacks. Save both sides, and choose one (docs/run/verify.md).`,
    );
  const isComplete = options.list === true || options.acknowledge === true || (await check(options));
  const mismatches = JSON.parse(await send(options, "LIST")) as readonly Mismatch[];
  if (mismatches.length === 0) {
    if (diverged.length > 0) return EXIT.no;
    print(isComplete ? "No mismatches." : "No mismatches among the rows that were compared.");
    return isComplete ? EXIT.ok : EXIT.no;
  }
  for (const mismatch of mismatches) {
    print(`MISMATCH ${mismatch.id} at ${new Date(mismatch.atMs).toISOString()}: ${describeMismatch(mismatch)}.`);
    for (const row of mismatch.rows) print(`  ${row}`);
    if (mismatch.file !== undefined) print(`  The nodes' versions are in ${mismatch.file} in their data directories.`);
  }
  if (options.acknowledge !== true) {
    print(
      "Clients and backups may have read wrong values (docs/run/verify.md). `sherd cluster verify --acknowledge` clears this list.",
    );
    return EXIT.no;
  }
  await send(options, "ACKNOWLEDGE", ...mismatches.map(({ id }) => `${id}`));
  print("Acknowledged.");
  return diverged.length === 0 ? EXIT.ok : EXIT.no;
}

/** Returns whether all replicas of all shards were compared. */
async function check(options: VerifyOptions): Promise<boolean> {
  const request = Number(await send(options, "START"));
  const results = new CheckResults(request);
  let [progress, changedMs, shownMs] = ["", performance.now(), performance.now()];
  while (performance.now() - changedMs < 1_000 * options.timeout) {
    await sleep(POLL_MS);
    results.update(await clusterStatus(options));
    if (results.progress !== progress) [progress, changedMs] = [results.progress, performance.now()];
    if (results.hasEnded) break;
    if (performance.now() - shownMs < PROGRESS_INTERVAL_MS) continue;
    shownMs = performance.now();
    process.stderr.write(`verify: ${progress}\n`);
  }
  print(`Checked ${progress}.`);
  for (const gap of results.gaps) print(`INCOMPLETE: ${gap}.`);
  return results.gaps.length === 0;
}

/** Follows the checks that have begun since a request. The coordinator's group counts as a shard. */
export class CheckResults {
  readonly #request: number;
  #shards: readonly GroupSummary[] = [];

  constructor(request: number) {
    this.#request = request;
  }

  /** A shard keeps its first result, because another check may begin at any time. */
  update(status: ClusterStatus): void {
    const ended = new Map(this.#shards.filter(hasEnded).map((shard) => [shard.group, shard]));
    this.#shards = allGroupsOf(status)
      .filter(({ group }) => group !== META_GROUP)
      .map(
        (shard) =>
          ended.get(shard.group) ??
          ((shard.check?.request ?? 0) < this.#request ? { ...shard, check: undefined } : shard),
      );
  }

  get hasEnded(): boolean {
    return this.#shards.every(hasEnded);
  }

  get progress(): string {
    const rows = this.#shards.reduce((sum, shard) => sum + (shard.check?.rows ?? 0), 0);
    return `${this.#shards.filter(hasEnded).length} of ${this.#shards.length} groups, ${formatNumber(rows)} rows`;
  }

  get gaps(): string[] {
    return this.#shards.flatMap((shard) => {
      const { group, leader, check: { missed } = { missed: [] } } = shard;
      if (hasEnded(shard)) return missed.length === 0 ? [] : [`shard ${group} was not checked on ${missed.join(", ")}`];
      return [`shard ${group} ${leader === undefined ? "has no leader" : "makes no progress"}; see \`sherd status\``];
    });
  }
}

const hasEnded = (shard: GroupSummary): boolean => shard.check?.isRunning === false;

/** Sends a subcommand of SHERD.VERIFY to the leader of the meta group, and returns the reply as text. */
async function send(options: StatusOptions, ...args: readonly string[]): Promise<string> {
  const status = await clusterStatus(options);
  if (needsUpgradeTo(firstLevelOf("comparesReplicas"), status))
    throw new Refusal("Replicas are compared only after `sherd cluster upgrade --finish`.");
  const leader = status.groups.find(({ group }) => group === META_GROUP)?.leader;
  // During an election, any node will do: it holds the command until there is a leader.
  const node = status.nodes.find(({ name, state }) =>
    leader === undefined ? state !== "unreachable" : name === leader,
  );
  if (node === undefined) throw new Refusal("No node of the cluster answers. See `sherd status`.");
  const { openConnection } = await import("../../remote/resp.ts");
  const { host, respPort: port } = node.addresses;
  const connection = await openConnection({ host, port, tls: clientTls(options), credentials: credentialsOf(options) });
  const reply = await connection.call(["SHERD.VERIFY", ...args]).finally(() => connection.destroy());
  if (reply instanceof RespError)
    throw new Refusal(`SHERD.VERIFY ${args[0]} has failed on ${node.name}: ${reply.message}`);
  return reply instanceof Uint8Array ? Buffer.from(reply).toString() : JSON.stringify(reply);
}
