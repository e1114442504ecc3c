import { type Command, Option } from "commander";
import { META_GROUP } from "../../core/base/index.ts";
import { describeMismatch, type Mismatch, POSSIBLE_SPLIT_ADVICE } from "../../core/replication/cluster/index.ts";
import { allGroupsOf, type ClusterStatus, type GroupSummary } from "../../status/status-summary.ts";
import { formatNumber, print } from "../../terminal/output.ts";
import {
  type AdminClient,
  type AdminOptions,
  addAdminOptions,
  adminClient,
  isConnectionFailure,
  nodeForMapChanges,
} from "../admin/client.ts";
import { type Outcome, Refusal, runAdminCommand } from "../admin/outcome.ts";
import { Poll, polling } from "../admin/poll.ts";
import { integerIn } from "../options/options.ts";
import { divergedNodes } from "../status.ts";

interface VerifyOptions extends AdminOptions {
  readonly list?: true;
  readonly acknowledge?: true;
  readonly timeout: number;
}

/** How long a request is repeated. A node can hold one for 10 s, so this allows for at least two. */
const ELECTION_MS_MAX = 15_000;
const ELECTION_ERROR = /^(?:CLUSTERDOWN|INDETERMINATE|LOADING|TRYAGAIN) /;
const TIMEOUT_SECONDS_DEFAULT = 60;
const TIMEOUT_SECONDS_MAX = 86_400;

export function registerVerify(cluster: Command): void {
  addAdminOptions(cluster.command("verify"))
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
    .action((options: VerifyOptions) => runAdminCommand(options, () => verify(options)));
}

async function verify(options: VerifyOptions): Promise<Outcome> {
  const client = adminClient(options, options.acknowledge === true ? "changes" : "reads");
  // The status shows a split even if the cluster map cannot list it, or no longer does.
  const diverged = divergedNodes(await client.status());
  for (const name of diverged)
    print(
      `SPLIT: a replica on ${name} has writes that its group lacks. Save both sides, and choose one (docs/run/verify.md).`,
    );
  const results = options.list === true || options.acknowledge === true ? undefined : await check(client, options);
  const isComplete = results === undefined || results.gaps.length === 0;
  const mismatches = JSON.parse(await send(client, options, "LIST")) as readonly Mismatch[];
  const fields = { check: results?.report, diverged, mismatches, acknowledged: false };
  if (mismatches.length === 0) {
    if (diverged.length > 0) return { ok: false, ...fields };
    print(isComplete ? "No mismatches." : "No mismatches among the rows that were compared.");
    return { ok: isComplete, ...fields };
  }
  for (const mismatch of mismatches) {
    print(`MISMATCH ${mismatch.id} at ${new Date(mismatch.atMs).toISOString()}: ${describeMismatch(mismatch)}.`);
    for (const row of mismatch.rows) print(`  ${row}`);
    if (mismatch.file !== undefined) print(`  The nodes' versions are in ${mismatch.file} in their data directories.`);
    if (mismatch.mayBeSplit === true) print(`  Keep those directories, and ${POSSIBLE_SPLIT_ADVICE}.`);
  }
  if (options.acknowledge !== true) {
    print(
      "Clients and backups may have read wrong values (docs/run/verify.md). `sherd cluster verify --acknowledge` clears this list.",
    );
    return { ok: false, ...fields };
  }
  await send(client, options, "ACKNOWLEDGE", ...mismatches.map(({ id }) => `${id}`));
  return { ok: diverged.length === 0, ...fields, acknowledged: true, lines: ["Acknowledged."] };
}

async function check(client: AdminClient, options: VerifyOptions): Promise<CheckResults> {
  const results = new CheckResults(Number(await send(client, options, "START")));
  for await (const poll of polling({ timeoutMs: 1_000 * options.timeout })) {
    const before = results.progress;
    results.update(await client.status());
    if (results.hasEnded) break;
    if (results.progress !== before) poll.progressed();
    poll.notice(`verify: ${results.progress}`);
  }
  print(`Checked ${results.progress}.`, ...results.gaps.map((gap) => `INCOMPLETE: ${gap}.`));
  return results;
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

  get report(): object {
    const groups = this.#shards.map((shard) => ({
      group: shard.group,
      leader: shard.leader,
      ended: hasEnded(shard),
      rows: shard.check?.rows ?? 0,
      missed: shard.check?.missed ?? [],
    }));
    return { complete: this.gaps.length === 0, groups };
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

/**
 * Sends a subcommand of SHERD.VERIFY to the leader of the meta group, and returns the reply as text. If the leader fails
 * or changes, the subcommand is sent again. That is safe: a second START only begins a later check, and ACKNOWLEDGE names
 * its mismatches.
 */
async function send(client: AdminClient, { timeout }: VerifyOptions, ...args: readonly string[]): Promise<string> {
  const poll = new Poll({ timeoutMs: Math.min(ELECTION_MS_MAX, 1_000 * timeout) });
  for (;;) {
    const status = await client.status();
    // During an election, any node will do: it holds the command until there is a leader.
    const node = nodeForMapChanges(status);
    if (node === undefined) throw new Refusal("No node of the cluster answers. See `sherd status`.");
    try {
      const answer = await client.callForText(node, ["SHERD.VERIFY", ...args]);
      if ("text" in answer) return answer.text;
      if (!ELECTION_ERROR.test(answer.refusal) || !(await poll.next()))
        throw new Refusal(`SHERD.VERIFY ${args[0]} has failed on ${node.name}: ${answer.refusal}`);
    } catch (error) {
      if (!isConnectionFailure(error) || !(await poll.next())) throw error;
    }
    poll.notice("verify: waiting for a leader of the cluster map");
  }
}
