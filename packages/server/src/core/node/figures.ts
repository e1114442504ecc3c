import {
  DATABASES,
  type DurationHistogram,
  type GroupId,
  type NodeId,
  type ReplicaId,
  type Slot,
} from "../base/index.ts";
import type { ClusterMap } from "../cluster/index.ts";
import type { CommandSpec } from "../command/index.ts";
import { databasesOf, type LeaderHint } from "../leadership/index.ts";
import type { Log } from "../log/index.ts";
import { KeyspaceCounts } from "../machine/index.ts";
import type { DatabaseHint } from "../messages/index.ts";
import type { RaftCore } from "../raft/index.ts";
import type { Replica, Request } from "../replica/index.ts";
import type { Store } from "../store/index.ts";
import { holdingCommand, type ReplicasHolding, replicasHoldingOf, replicationOf } from "./replicas-holding.ts";
import type { NodeFigures } from "./types.ts";

interface FiguresSite {
  readonly raft: RaftCore;
  readonly log: Log;
  readonly store: Store;
  readonly map: ClusterMap;
  shardOf(slot: Slot): GroupId | undefined;
  replicaOf(group: GroupId): Replica | undefined;
  leaderOf(group: GroupId): LeaderHint | undefined;
  replicas(): Iterable<Replica>;
  nodeOf(group: GroupId, replica: ReplicaId): NodeId | undefined;
  execute(request: Request): void;
}

/** Looked up when somebody asks (INFO, ROLE, WAIT, LATENCY), never on the way of a request. */
export class Figures implements NodeFigures {
  /** What asks a leader how far its replicas are. */
  readonly holding: CommandSpec;
  readonly keyspace: KeyspaceCounts = new KeyspaceCounts();
  readonly #site: FiguresSite;
  readonly #passes: DurationHistogram;
  #slowMoments: readonly (readonly [event: string, durations: DurationHistogram])[] | undefined;

  constructor(site: FiguresSite, passes: DurationHistogram) {
    this.#site = site;
    this.#passes = passes;
    this.holding = holdingCommand(site);
  }

  get keyCounts(): { keys: number; expiring: number } {
    let keys = 0;
    let expiring = 0;
    for (const { group } of this.#site.map.shards) {
      const replica = this.#site.replicaOf(group);
      if (replica?.leads !== true) continue;
      keys += replica.machine.keyspace.keys;
      expiring += replica.machine.keyspace.expiringKeys;
    }
    return { keys, expiring };
  }

  keysByDatabase(everywhere: boolean): { keys: number; expiring: number }[] {
    const all = Array.from({ length: DATABASES }, () => ({ keys: 0, expiring: 0 }));
    for (const { group } of this.#site.map.shards) {
      const replica = this.#site.replicaOf(group);
      if (replica?.leads !== true && !everywhere) continue;
      for (const { database, keys, expiring } of replica?.serves === true ? databasesOf(replica) : this.#heard(group)) {
        const sum = all[database] as (typeof all)[number];
        sum.keys += keys;
        sum.expiring += expiring;
      }
    }
    return all;
  }

  /** A leader of release 0.2.0 or older tells only its number of keys. They count in database 0, without TTLs. */
  #heard(group: GroupId): readonly DatabaseHint[] {
    const hint = this.#site.leaderOf(group);
    return hint?.databases ?? [{ database: 0, keys: hint?.keys ?? 0, expiring: 0 }];
  }

  get averageEndMs(): number | undefined {
    return this.#site.store.averageEndMs;
  }

  get replication(): { applied: number; others: Map<NodeId, number> } {
    return replicationOf(this.#site.replicas(), this.#site);
  }

  /** Asked for twenty times a second. */
  get slowMoments(): readonly (readonly [event: string, durations: DurationHistogram])[] {
    this.#slowMoments ??= [
      ["pass", this.#passes],
      ["log-write", this.#site.log.stats.syncs],
      ["flush", this.#site.store.stats.engineWrites],
    ];
    return this.#slowMoments;
  }

  replicasHolding(group: GroupId, complete: (held: ReplicasHolding | undefined) => void): void {
    const slot = this.#site.map.shards.find((shard) => shard.group === group)?.slots[0]?.from;
    if (slot === undefined) return complete(undefined);
    this.#site.execute({
      spec: this.holding,
      args: [],
      slot: slot as Slot,
      redirect: false,
      stale: false,
      complete: (reply) => complete(replicasHoldingOf(reply)),
    });
  }
}
