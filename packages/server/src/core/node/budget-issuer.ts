import { type GroupId, type NodeId } from "../base/index.ts";
import type { PeerLinks } from "../env/index.ts";
import { type AdmissionLimits, BUDGET_TICKS, type WriteBudgets } from "../execution/admission/index.ts";
import type { CurrentMap } from "../replication/cluster/index.ts";
import { encodeWriteBudgets, type ShardBudget } from "../replication/messages/index.ts";
import type { ApplyRate } from "../replication/replica/index.ts";

/** A larger budget would make no difference, because a node limits its clients' commands in flight anyway. */
const WRITES_MAX = 65_536;
/** A commit or a round trip counts as at most this long. Beyond that, it is probably slow because of the writes. */
const LATENCY_MS_MAX = 300;
/** The latency counts this many times, because it varies, and because one pipeline cannot use a whole budget. */
const LATENCY_FACTOR = 1.5;
/**
 * While writes wait for the engine, the backlog is this many times as long. A batch of writes waits for several reads in a row, and if
 * those took longer than the backlog, each budget would be smaller than the last.
 */
const COLD_FACTOR = 5;
/**
 * The backlog also grows up to that length to hold this many writes. Every entry costs a sync and messages on each
 * replica, and with slow scripts a short backlog would leave only a few writes to share that cost.
 */
const BATCH_WRITES = 32;
/** A budget is repeated after this many ticks of work, and sooner if the shard's rate has changed by this factor. */
const RENEWAL_TICKS = BUDGET_TICKS / 4;
const CHANGE_FACTOR = 1.25;

interface MeasuredReplica {
  readonly group: GroupId;
  readonly leads: boolean;
  readonly unappliedBytes: number;
  readonly hasRecentMisses: boolean;
  readonly requests: { readonly applyRate: ApplyRate };
}

interface Dependencies {
  readonly self: NodeId;
  readonly links: Pick<PeerLinks, "isUp" | "send" | "healthOf">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, MeasuredReplica>;
  readonly admission: { readonly limits: AdmissionLimits };
  readonly writeBudgets: WriteBudgets;
}

/**
 * Tells each node how many writes its clients may have in flight to the shards that this node leads. Together they get
 * what the leader applies in `backlogMs`, at its measured rate. They also get what it applies while a write travels and
 * is committed, so that distant nodes and slow disks cost no throughput.
 */
export class BudgetIssuer {
  readonly #deps: Dependencies;
  /** The budget that this node's own clients got last, and the ticks of work since. */
  readonly #issued: WeakMap<MeasuredReplica, { readonly writesMax: number; ticks: number }> = new WeakMap();

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  tick(nowMs: number): void {
    const { self, links, map, replicas, writeBudgets } = this.#deps;
    writeBudgets.keepOnly(map.current.shards);
    const due: MeasuredReplica[] = [];
    // Followers measure too, so that a new leader knows its rate. A leader that makes no progress renews no budget, so
    // that the waiting writes reach it and time out.
    for (const replica of replicas.values()) {
      const hasEntries = replica.unappliedBytes > 0;
      const hasApplied = replica.requests.applyRate.tick(nowMs, hasEntries);
      // The budget ages during a long command too, so it is renewed as soon as the next write has been applied.
      const issued = hasEntries || hasApplied ? this.#issued.get(replica) : undefined;
      if (issued !== undefined) issued.ticks += 1;
      if (hasApplied && this.#isDue(replica)) due.push(replica);
    }
    if (due.length === 0) return;
    for (const replica of due) {
      const { group, writesMax } = this.#budgetOf(replica, 0);
      this.#issued.set(replica, { writesMax, ticks: 0 });
      writeBudgets.of(group).limit(writesMax);
    }
    for (const node of map.current.nodes.keys()) {
      if (node === self || !links.isUp(node)) continue;
      const roundTripMs = links.healthOf(node)?.roundTripMs ?? 0;
      links.send(node, encodeWriteBudgets(due.map((replica) => this.#budgetOf(replica, roundTripMs))));
    }
  }

  #isDue(replica: MeasuredReplica): boolean {
    if (!replica.leads) this.#issued.delete(replica);
    if (!replica.leads || !this.#deps.map.current.shards.some(({ group }) => group === replica.group)) return false;
    const issued = this.#issued.get(replica);
    if (issued === undefined) return true;
    const change = this.#budgetOf(replica, 0).writesMax / issued.writesMax;
    return issued.ticks >= RENEWAL_TICKS || change >= CHANGE_FACTOR || change <= 1 / CHANGE_FACTOR;
  }

  #budgetOf({ group, hasRecentMisses, requests: { applyRate } }: MeasuredReplica, roundTripMs: number): ShardBudget {
    const { limits } = this.#deps.admission;
    const latencyMs = Math.min(applyRate.commitMs, LATENCY_MS_MAX) + Math.min(roundTripMs, LATENCY_MS_MAX);
    const writesIn = (backlogMs: number): number => applyRate.commandsPerMs * (backlogMs + LATENCY_FACTOR * latencyMs);
    const [short, long] = [writesIn(limits.backlogMs), writesIn(limits.backlogMs * COLD_FACTOR)];
    const total = hasRecentMisses ? long : Math.max(short, Math.min(long, BATCH_WRITES));
    const writes = Math.ceil(total / applyRate.writers);
    return { group, writesMax: Math.min(Math.max(writes, limits.budgetWritesMin), WRITES_MAX) };
  }
}
