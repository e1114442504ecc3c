/** The `--wait` of the commands that move slots. It polls the cluster's status until the move has ended. */

import { type GroupId, type NodeId, SherdError, SLOT_COUNT } from "../../core/base/index.ts";
import type { SlotMove } from "../../core/replication/cluster/index.ts";
import type { ReshardSummary } from "../../status/reshard-summary.ts";
import { answersDirectly, type ClusterStatus } from "../../status/status-summary.ts";
import { countOf } from "../../terminal/output.ts";
import { type AdminClient } from "../admin/client.ts";
import { type Outcome } from "../admin/outcome.ts";
import { polling } from "../admin/poll.ts";
import { describeProgress } from "./reshard-text.ts";

const POLL_MS = 1_000;
/** Progress is printed after each handover, and otherwise at this interval. */
const PRINT_MS = 10_000;
/** Waiting ends if no node has replied for this long, or only nodes with an outdated map. */
const SILENCE_MS_MAX = 60_000;

/** An order to move slots that this process has given. */
interface GivenOrder {
  readonly moves: readonly SlotMove[];
  /** The node that replied to the order. A node replies only when its own map has the order. */
  readonly acceptedBy: NodeId | undefined;
}

/**
 * Shows the progress until the move is complete or cancelled. `before` is the status from before `order` was given.
 * Without `order`, this follows the move that is running in `before`.
 */
export async function followMove(client: AdminClient, before: ClusterStatus, order?: GivenOrder): Promise<Outcome> {
  const tracker = new MoveTracker(before, order);
  const progress = new ProgressPrinter();
  for await (const poll of polling({ timeoutMs: SILENCE_MS_MAX, intervalMs: POLL_MS })) {
    const status = await client.statusWithin(SILENCE_MS_MAX, true);
    const state = tracker.observe(status);
    if (state === "complete") {
      const shards = status.groups.filter(({ slots }) => slots.length > 0).length;
      return { ok: true, state, shards, lines: [`The move is complete. The cluster has ${countOf(shards, "shard")}.`] };
    }
    if (state === "cancelled") {
      const problem = "The move was cancelled before it was complete. `sherd status` shows where the slots are.";
      return { ok: false, state, problem };
    }
    if (status.reshard !== undefined) {
      poll.progressed();
      progress.show(status.reshard, status);
    }
  }
  const advice = "The move may still be running. `sherd status` shows the unreachable nodes and where the slots are.";
  throw new SherdError("SHERD_UNREACHABLE", "No node that is known to have the plan of the move replies.", { advice });
}

/**
 * Derives the state of a move from successive statuses. A status without a move is ambiguous: either the move has
 * ended, or only nodes whose map is older than the order have replied. A higher map version than before the order does
 * not decide this, because other changes raise the version too.
 */
export class MoveTracker {
  readonly #order: GivenOrder | undefined;
  /** The status with the newest map in which the move was running. */
  #lastRunning: ClusterStatus | undefined;

  /** The arguments are those of `followMove`. */
  constructor(before: ClusterStatus, order?: GivenOrder) {
    this.#order = order;
    this.#lastRunning = order === undefined ? before : undefined;
  }

  observe(status: ClusterStatus): "running" | "complete" | "cancelled" | "unknown" {
    const last = this.#lastRunning;
    if (status.reshard !== undefined) {
      if (last === undefined || status.mapVersion > last.mapVersion) this.#lastRunning = status;
      return "running";
    }
    const isNewerThanMove = last !== undefined && status.mapVersion > last.mapVersion;
    if (this.#order === undefined) {
      if (!isNewerThanMove) return "unknown";
      // The status does not list the moves. Each slot moves only once, so counting the changed owners is enough.
      return slotsMovedBetween(last, status) >= (last.reshard?.slotsLeft ?? 0) ? "complete" : "cancelled";
    }
    const { moves, acceptedBy } = this.#order;
    if (moves.every((move) => hasHappened(move, status))) return "complete";
    const hasAcceptorReplied = status.nodes.some((node) => node.id === acceptedBy && answersDirectly(node));
    return isNewerThanMove || (last === undefined && hasAcceptorReplied) ? "cancelled" : "unknown";
  }
}

const hasHappened = ({ from, to, destination }: SlotMove, { groups }: ClusterStatus): boolean =>
  groups.some(({ group, slots }) => group === destination && slots.some((has) => has.from <= from && has.to >= to));

function slotsMovedBetween(earlier: ClusterStatus, later: ClusterStatus): number {
  const earlierOwners = slotOwners(earlier);
  return slotOwners(later).filter((group, slot) => group !== earlierOwners[slot]).length;
}

function slotOwners({ groups }: ClusterStatus): GroupId[] {
  const owners = new Array<GroupId>(SLOT_COUNT);
  for (const { group, slots } of groups) for (const { from, to } of slots) owners.fill(group, from, to + 1);
  return owners;
}

class ProgressPrinter {
  /** The first estimate of the bytes that are left, from which the rate is measured. */
  #first: { readonly atMs: number; readonly bytes: number } | undefined;
  #printed = { atMs: 0, state: "" };

  show(reshard: ReshardSummary, { nodes }: ClusterStatus): void {
    const atMs = performance.now();
    const bytes = reshard.bytesLeft;
    if (bytes !== undefined) this.#first ??= { atMs, bytes };
    const first = this.#first;
    const rate =
      first && bytes !== undefined && bytes < first.bytes
        ? (1_000 * (first.bytes - bytes)) / (atMs - first.atMs)
        : undefined;
    const stuck = nodes.flatMap(({ problems }) => problems.filter(({ kind }) => kind === "move-stuck"));
    const state = `${reshard.slotsLeft} ${stuck.length}`;
    if (state === this.#printed.state && atMs - this.#printed.atMs < PRINT_MS) return;
    this.#printed = { atMs, state };
    process.stderr.write(`${[describeProgress(reshard, rate), ...stuck.map(({ text }) => text)].join("\n")}\n`);
  }
}
