import { ClientError } from "@sherd/client";
import { type Command, InvalidArgumentError, Option } from "commander";
import { type GroupId, latin1, MIB, SherdError, SLOT_COUNT, type SlotRange } from "../../core/base/index.ts";
import { RESHARD_BYTES_PER_SECOND, type SlotMove, slotCountOf } from "../../core/replication/cluster/index.ts";
import { bytesOfMoves } from "../../status/reshard-summary.ts";
import { answersDirectly, type ClusterStatus, type NodeSummary } from "../../status/status-summary.ts";
import { countOf, describeRange, describeSize, print } from "../../terminal/output.ts";
import { table } from "../../terminal/text-table.ts";
import {
  type AdminClient,
  type AdminOptions,
  type Answer,
  addAdminOptions,
  adminClient,
  nodeForMapChanges,
} from "../admin/client.ts";
import { type Outcome, runAdminCommand } from "../admin/outcome.ts";
import { parseShardCount, type ShardCount } from "../options/layout-options.ts";
import { integerIn } from "../options/options.ts";
import { warnOfFirstSplit } from "../second-shard.ts";
import { waitForCluster } from "../wait.ts";
import { isReadOnly, NO_NODE, refusalOf } from "./members.ts";
import { followMove } from "./reshard-follow.ts";
import { describeDuration } from "./reshard-text.ts";

interface MoveOptions extends AdminOptions {
  readonly rate?: number;
  readonly wait?: true;
  readonly dryRun?: true;
}

interface ReshardOptions extends MoveOptions {
  readonly shards?: ShardCount;
  readonly cancel?: true;
}

interface RebalanceOptions extends MoveOptions {
  readonly by?: string;
  readonly replicas?: true;
  readonly cancel?: true;
}

/** A plan with more moves is shortened, except in a dry run. */
const MOVES_SHOWN_MAX = 20;

function addMoveOptions(command: Command): Command {
  return addAdminOptions(command)
    .option(
      "--rate <MiB/s>",
      `limit for the data that is copied, at least 0.1 (default: ${RESHARD_BYTES_PER_SECOND / MIB})`,
      parseRate,
    )
    .option("--wait", "show the progress until all slots have moved; interrupting this does not stop the move")
    .addOption(new Option("--dry-run", "only show what would move").conflicts("wait"));
}

export function registerReshard(cluster: Command): void {
  addMoveOptions(cluster.command("reshard"))
    .description("change the number of shards without interrupting clients")
    .option(
      "--shards <number>",
      'new number of shards, or "recommended" for what suits the nodes, the data and the recent requests',
      parseShardCount,
    )
    .addOption(
      new Option("--cancel", "stop moving slots; those that have moved stay").conflicts([
        "shards",
        "rate",
        "wait",
        "dryRun",
      ]),
    )
    .action((options: ReshardOptions) => runAdminCommand(options, () => reshard(options)));
  addMoveOptions(cluster.command("move-slots").argument("<range>", "a slot or a range, such as 100-199", parseSlots))
    .description("move a range of slots to another shard")
    .requiredOption("--to <shard>", "number of that shard, as shown by `sherd status`", integerIn(1, 2 ** 32 - 1))
    .action(({ from, to }: SlotRange, options: MoveOptions & { readonly to: number }) =>
      runAdminCommand(options, () =>
        move(
          clientFor(options),
          options,
          ["MOVE-SLOTS", `${from}`, `${to}`, `${options.to}`],
          `Shard ${options.to} owns these slots already.`,
        ),
      ),
    );
  addMoveOptions(cluster.command("rebalance"))
    .description("move slots so that the shards have about the same size and load")
    .addOption(new Option("--by <measure>", "balance only the size, or only the load").choices(["bytes", "load"]))
    .addOption(
      new Option("--replicas", "move replicas instead of slots, so that the shards share few sets of nodes").conflicts([
        "by",
        "rate",
      ]),
    )
    .addOption(new Option("--cancel", "with --replicas: start no further moves").conflicts(["wait", "dryRun"]))
    .action((options: RebalanceOptions) => runAdminCommand(options, () => rebalance(options)));
}

const clientFor = (options: MoveOptions): AdminClient => adminClient(options, options.dryRun ? "reads" : "changes");

async function rebalance(options: RebalanceOptions): Promise<Outcome> {
  if (options.replicas === true) return rebalanceReplicas(options);
  if (options.cancel === true) {
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      "--cancel needs --replicas. `sherd cluster reshard --cancel` stops moving slots.",
    );
  }
  const command = ["REBALANCE", ...(options.by === undefined ? [] : ["BY", options.by])];
  return move(clientFor(options), options, command, "Moving slots would not make the shards much more even.");
}

async function rebalanceReplicas(options: RebalanceOptions): Promise<Outcome> {
  const { cancel, dryRun, wait } = options;
  const client = clientFor(options);
  const command = ["REBALANCE", "REPLICAS", ...(cancel ? ["CANCEL"] : []), ...(dryRun ? ["DRYRUN"] : [])];
  const reply = await send(client, await client.status(), command);
  if (cancel === true)
    return { ok: true, state: "cancelled", lines: ["Cancelled. The moves that have begun will be completed."] };
  const [moves = 0, before = 0, after = 0] = (reply as unknown[]).map(Number);
  const sets = `The shards are on ${countOf(before, "set")} of nodes`;
  print(
    moves === 0
      ? `Nothing to move. ${sets}.`
      : `${countOf(moves, "replica")} to move. ${sets}, and will be on ${after}.`,
  );
  const plan = { replicas: moves, nodeSetsBefore: before, nodeSetsAfter: after };
  if (wait === true)
    await waitForCluster(client, { ready: true, allowsRelays: true, timeout: Number.POSITIVE_INFINITY });
  if (moves === 0) return { ok: true, state: "unchanged", ...plan };
  if (wait === true) return { ok: true, state: "complete", ...plan };
  print(dryRun ? "Nothing was changed." : "They move in the background. `sherd wait --ready` waits for that.");
  return { ok: true, state: dryRun ? "planned" : "started", ...plan };
}

const reshardTo = (client: AdminClient, options: MoveOptions, shards: number): Promise<Outcome> =>
  move(client, options, ["RESHARD", `${shards}`], "The shards have these slots already.");

async function reshardAsRecommended(client: AdminClient, options: ReshardOptions): Promise<Outcome> {
  const { recommendedShards } = await client.status();
  if (recommendedShards === undefined) {
    const problem =
      "Nothing was changed: a recommendation needs a reply from every node, and the size of the data. Try again when `sherd status` shows both, or give a number.";
    return { ok: false, problem };
  }
  const { shards, text } = recommendedShards;
  print(`Recommended: ${countOf(shards, "shard")}. ${text}`);
  return { ...(await reshardTo(client, options, shards)), recommendedShards: shards };
}

function parseRate(text: string): number {
  const rate = /^\d{1,6}(\.\d{1,3})?$/.test(text) ? Number(text) : 0;
  if (rate < 0.1) throw new InvalidArgumentError("Expected a number of MiB per second, at least 0.1.");
  return Math.round(rate * MIB);
}

function parseSlots(text: string): SlotRange {
  const [, first, last = first] = /^(\d{1,5})(?:-(\d{1,5}))?$/.exec(text) ?? [];
  const [from, to] = [Number(first), Number(last)];
  if (from <= to && to < SLOT_COUNT) return { from, to };
  throw new InvalidArgumentError(`Expected a slot or an ascending range of slots between 0 and ${SLOT_COUNT - 1}.`);
}

async function reshard(options: ReshardOptions): Promise<Outcome> {
  const { shards, cancel, wait, rate } = options;
  if (shards === "recommended") return reshardAsRecommended(clientFor(options), options);
  if (shards !== undefined) return reshardTo(clientFor(options), options, shards);
  if (cancel === undefined && (wait === undefined || rate !== undefined)) {
    throw new SherdError("SHERD_CONFIG_INVALID", "Give --shards, --cancel, or only --wait to follow a move.");
  }
  const client = adminClient(options, cancel === true ? "changes" : "reads");
  const status = await client.status();
  if (cancel === true) await send(client, status, ["CANCEL-RESHARD"]);
  if (status.reshard === undefined) return { ok: true, state: "unchanged", lines: ["No slots are being moved."] };
  if (wait === true) return followMove(client, status);
  return { ok: true, state: "cancelled", lines: ["Cancelled. The slots that have moved stay there."] };
}

/** Sends a CLUSTER subcommand, and returns its reply. Throws a `Refusal` for an error reply. */
async function send(client: AdminClient, status: ClusterStatus, command: readonly string[]): Promise<unknown> {
  const node = nodeForMapChanges(status);
  const result = node === undefined ? NO_NODE : await callCluster(client, node, command);
  if ("reply" in result) return result.reply;
  throw refusalOf(result.refusal, status, command);
}

async function callCluster(client: AdminClient, node: NodeSummary, args: readonly string[]): Promise<Answer> {
  try {
    return await client.call(node, ["CLUSTER", ...args]);
  } catch (error) {
    if (!(error instanceof ClientError && isReadOnly(args))) throw error;
    // The client's own message would say that a write may have taken effect.
    const { host, respPort } = node.addresses;
    const detail = `${host}:${respPort}: the connection failed while the move was being planned (${error.code}).`;
    const advice = "Nothing was changed. Run the command again.";
    throw new SherdError("SHERD_UNREACHABLE", detail, { cause: error, advice });
  }
}

async function move(
  client: AdminClient,
  options: MoveOptions,
  command: readonly string[],
  nothingToDo: string,
): Promise<Outcome> {
  const { rate, dryRun, wait } = options;
  const status = await client.status(true);
  const order = [...command, ...(rate === undefined ? [] : ["RATE", `${rate}`])];
  // A dry run validates the order and tells which slots would move. Those are measured before the order is given,
  // because their owners change afterwards.
  const planned = await sendOrder(client, status, [...order, "DRYRUN"]);
  if (planned.length > 0) warnOfFirstSplit(status);
  const slotBytes = await measureSlots(client, status, planned);
  const moves = dryRun ? planned : await sendOrder(client, status, order);
  const limit = rate ?? status.reshard?.bytesPerSecond ?? RESHARD_BYTES_PER_SECOND;
  const bytes = sumOver(moves, slotBytes) ?? bytesOfMoves(moves, status.groups);
  const plan = { moves, slots: slotCountOf(moves), bytes, bytesPerSecond: limit };
  if (moves.length === 0) {
    print(`Nothing to move. ${nothingToDo}`);
    // A move that has handed over its last slots still has to delete their old copies.
    if (wait === true && status.reshard !== undefined) return { ...(await followMove(client, status)), ...plan };
    return { ok: true, state: "unchanged", ...plan };
  }
  print(...describePlan(moves, status, bytes, limit, dryRun ? moves.length : MOVES_SHOWN_MAX));
  const acceptedBy = nodeForMapChanges(status)?.id;
  if (wait === true) return { ...(await followMove(client, status, { moves, acceptedBy })), ...plan };
  print(
    dryRun ? "Nothing was changed." : "They move in the background. `sherd cluster reshard --wait` shows the progress.",
  );
  return { ok: true, state: dryRun ? "planned" : "started", ...plan };
}

/** Sends an order to move slots, and returns its moves. */
async function sendOrder(client: AdminClient, status: ClusterStatus, order: readonly string[]): Promise<SlotMove[]> {
  const reply = (await send(client, status, order)) as unknown[][];
  return reply.map((fields) => {
    const [from, to, source, destination] = fields.map(Number) as [number, number, GroupId, GroupId];
    return { from, to, source, destination };
  });
}

/**
 * Returns the size of each slot from the first to the last that `moves` contain. The result is empty if the cluster
 * refuses, for example while a shard has no leader.
 */
async function measureSlots(
  client: AdminClient,
  { nodes }: ClusterStatus,
  moves: readonly SlotMove[],
): Promise<Map<number, number>> {
  const slotBytes = new Map<number, number>();
  const node = nodes.find(answersDirectly);
  if (node === undefined || moves.length === 0) return slotBytes;
  const first = Math.min(...moves.map(({ from }) => from));
  const last = Math.max(...moves.map(({ to }) => to));
  const result = await callCluster(client, node, ["SLOT-STATS", "SLOTSRANGE", `${first}`, `${last}`]);
  for (const [slot, metrics] of "reply" in result ? (result.reply as [number, unknown[]][]) : []) {
    const at = metrics.findIndex((name) => name instanceof Uint8Array && latin1(name) === "disk-bytes");
    slotBytes.set(slot, Number(metrics[at + 1]));
  }
  return slotBytes;
}

/** Returns undefined if a slot was not measured. A rebalance may move other slots than its dry run. */
function sumOver(moves: readonly SlotMove[], slotBytes: ReadonlyMap<number, number>): number | undefined {
  let sum = 0;
  for (const { from, to } of moves) {
    for (let slot = from; slot <= to; slot += 1) {
      const bytes = slotBytes.get(slot);
      if (bytes === undefined) return undefined;
      sum += bytes;
    }
  }
  return sum;
}

function describePlan(
  moves: readonly SlotMove[],
  { groups }: ClusterStatus,
  bytes: number | undefined,
  rate: number,
  shownMax: number,
): string[] {
  const nameOf = (shard: GroupId): string =>
    groups.some(({ group }) => group === shard) ? `${shard}` : `${shard} (new)`;
  const rows = moves.slice(0, shownMax).map((one) => [describeRange(one), `${one.source}`, nameOf(one.destination)]);
  const slots = slotCountOf(moves);
  const cost =
    bytes === undefined
      ? ""
      : `, about ${describeSize(bytes)}: at least ${describeDuration(bytes / rate)} at the limit of ${describeSize(rate)}/s`;
  return [
    ...table([["SLOTS", "FROM SHARD", "TO SHARD"], ...rows]),
    ...(moves.length > shownMax ? [`and ${moves.length - shownMax} more ranges`] : []),
    "",
    `${countOf(slots, "slot")} to move${cost}.`,
  ];
}
