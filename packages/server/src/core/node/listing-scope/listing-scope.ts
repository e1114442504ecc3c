import { ALL_SLOTS, type GroupId, type NodeId, type SlotRange, SlotSet } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { Role } from "../../raft/index.ts";
import { allShardsOf, type ClusterMap } from "../../replication/cluster/index.ts";
import type { LeaderEligibility, LeaderHints } from "../../replication/leadership/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import type { LocalMap } from "../cluster-map/local-map.ts";
import { type Asker, Listers } from "./listers.ts";
import { Promotions } from "./promotions.ts";
import { SavedSlots, type SavedSlotsDependencies } from "./saved-slots.ts";

const MINUTE_MS = 60_000;
/** A client may scan the masters of a topology for this long after it has asked for it. */
export const TOPOLOGY_VALID_MS: number = 60 * MINUTE_MS;
/** A topology names no leader whose last hint is older than this. */
const HINT_AGE_MS_MAX = MINUTE_MS;
/** The margin covers the age of hints, UPDATE_MS, and the drift of clocks. */
export const RETENTION_MS: number = TOPOLOGY_VALID_MS + 5 * MINUTE_MS;
/** Running scans keep their slots until the node has had no call of SCAN for this long. */
export const SCAN_PAUSE_MS_MAX: number = 10 * MINUTE_MS;
/** The interval at which current leaderships are renewed, and expired ones are dropped. */
const UPDATE_MS = 10_000;
/** The leaders of a new cluster reach their preferred nodes within this time. */
const BOOTSTRAP_MS = 30_000;

export interface ListingScopeDependencies extends SavedSlotsDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "monotonicMs">;
  readonly map: Pick<LocalMap, "current" | "isCurrent">;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly log: Pick<Log, "last">;
  readonly hints: Pick<LeaderHints, "leaderOf" | "hintAgeMs" | "isUp" | "send">;
  readonly eligibility: Pick<LeaderEligibility, "diskFaulty" | "diskUnhealthy">;
}

/** Slots that a topology may have shown until `atMs`. */
interface FormerSlots {
  readonly ranges: readonly SlotRange[];
  readonly atMs: number;
}

/** Returns the slots that each shard owns or is about to get. Another node may learn of a handover first. */
function slotsByShard(map: ClusterMap): Map<GroupId, SlotRange[]> {
  const slots = new Map(allShardsOf(map).map((shard) => [shard.group, [...shard.slots]]));
  for (const range of map.reshard?.target ?? []) slots.get(range.group)?.push(range);
  return slots;
}

/**
 * Tracks the slots for which a recent topology, from any node, may name this node as the master. A cluster client lists
 * the keys by scanning each master of its topology, so this node's SCAN must cover those slots wherever they are now.
 *
 * A topology combines a node's map with the leaders that it knows, and either may lag. The scope therefore has every
 * recent slot of every shard that this node has recently led, even if it never led the shard while it had that slot.
 *
 * An election must not wait for a file, so leaderships are not saved. Instead, a restarted node assumes that it has led
 * all shards of which it has replicas, and saves only the other slots.
 */
export class ListingScope {
  readonly listers: Listers;
  readonly #deps: ListingScopeDependencies;
  readonly #saved: SavedSlots;
  readonly #promotions: Promotions = new Promotions();
  /** The last time at which this node led each shard, named itself as its master, or inherited it (see `Promotions`). */
  readonly #ledMs: Map<GroupId, number> = new Map();
  #slots: ReadonlyMap<GroupId, readonly SlotRange[]>;
  /** The shards that topologies show, with their slots. */
  #listed: ReadonlyMap<GroupId, readonly SlotRange[]>;
  /** The slots that have left each shard. They expire together, which limits the records to one per shard. */
  readonly #departed: Map<GroupId, FormerSlots> = new Map();
  /** The slots of an earlier process at this node's address. */
  #inherited: FormerSlots;
  /** The shards that this node has led during the bootstrap, and that may not have had a key yet. */
  readonly #ledAtBootstrap: Set<GroupId> = new Set();
  #bootstrapEndMs: number;
  #scansBeganMs = 0;
  #lastScanMs: number = Number.NEGATIVE_INFINITY;
  #updatedMs: number;

  constructor(deps: ListingScopeDependencies, hasRestarted: boolean) {
    const nowMs = deps.env.monotonicMs();
    this.#deps = deps;
    this.listers = new Listers(
      {
        self: deps.self,
        env: deps.env,
        retentionMs: RETENTION_MS,
        isUp: (node) => deps.hints.isUp(node),
        isListed: (group) => this.#listed.has(group),
        slotsOf: (group) => this.#listed.get(group) ?? [],
        isNew: () => deps.env.monotonicMs() < this.#bootstrapEndMs,
      },
      hasRestarted,
    );
    this.#listed = new Map(deps.map.current.shards.map(({ group, slots }) => [group, slots]));
    this.#saved = new SavedSlots(deps);
    this.#slots = slotsByShard(deps.map.current);
    this.#inherited = { ranges: this.#saved.ranges, atMs: nowMs };
    this.#updatedMs = nowMs;
    this.#bootstrapEndMs = hasRestarted ? nowMs : Number.POSITIVE_INFINITY;
    if (hasRestarted) for (const group of this.#hostedShards()) this.#ledMs.set(group, nowMs);
  }

  /**
   * Returns the master of each shard, for a topology that is sent to a client. If this node knows no leader, it names
   * itself, because no other node would know that it has to cover the shard. It returns undefined if it cannot save
   * that, and would forget it in a restart.
   */
  nameMasters(asker?: Asker): ReadonlyMap<GroupId, NodeId> | undefined {
    const { self, map, eligibility } = this.#deps;
    const masters = new Map(map.current.shards.map(({ group }) => [group, this.#recentLeaderOf(group) ?? self]));
    this.listers.onTopology(new Set(masters.values()), asker);
    const own = [...masters.keys()].filter((group) => masters.get(group) === self);
    for (const group of own) this.#record(group);
    const remote = this.#withoutHosted(new SlotSet(own.flatMap((group) => this.#slots.get(group) ?? []))).ranges();
    if (this.#saved.includes(remote)) return masters;
    // A write to a stuck disk would block the process.
    if (!eligibility.diskFaulty) this.#saved.replace(this.#slotsToSave());
    return this.#saved.includes(remote) ? masters : undefined;
  }

  /** Whether all recent topologies have one shard, and so one master. Every node can then report all keys. */
  get hasOneShard(): boolean {
    return this.#listed.size === 1 && this.#departed.size === 0;
  }

  /** Returns the slots for a command that begins now. The caller may change the set. */
  slots(): SlotSet {
    return this.#scopeSince(this.#deps.env.monotonicMs() - RETENTION_MS);
  }

  /** Like `slots`, for one call of a scan. A cursor does not tell when its scan began, so the earliest time is assumed. */
  slotsOfScan(isFirstCall: boolean): SlotSet {
    const nowMs = this.#deps.env.monotonicMs();
    if (nowMs - this.#lastScanMs > SCAN_PAUSE_MS_MAX) this.#scansBeganMs = nowMs;
    this.#lastScanMs = nowMs;
    return isFirstCall ? this.slots() : this.#scopeSince(this.#horizonMs());
  }

  onLeaderChange(group: GroupId): void {
    const { self, env, hints } = this.#deps;
    if (this.#leads(group)) this.#record(group);
    const leader = hints.leaderOf(group)?.node;
    if (leader === undefined || !this.#slots.has(group)) return;
    if (this.listers.onLeader(group, leader)) hints.send();
    if (!this.#promotions.onLeader(group, leader, env.monotonicMs())) return;
    for (const shard of this.#promotions.inheritedBy(self)) this.#record(shard);
  }

  /** Call this with each newer map before it is saved, because a restarted node knows only that map's replicas. */
  onMap(map: ClusterMap): void {
    const atMs = this.#deps.env.monotonicMs();
    const slots = slotsByShard(map);
    for (const [group, before] of this.#slots) {
      const after = slots.get(group) ?? [];
      if (before.every(({ from, to }, at) => after[at]?.from === from && after[at].to === to)) continue;
      const ranges = new SlotSet(before).add(this.#departed.get(group)?.ranges ?? []).delete(after);
      this.#departed.set(group, { ranges: ranges.ranges(), atMs });
    }
    this.#slots = slots;
    // The shards of a joining node's first map are not new.
    const added = map.shards.map(({ group }) => group).filter((one) => this.#listed.size > 0 && !this.#listed.has(one));
    this.#listed = new Map(map.shards.map((shard) => [shard.group, shard.slots]));
    this.listers.onMap(map.nodes, added);
    // A successor usually has the address of the node that it replaces, and cannot know what that node has led.
    if (map.membership?.leaving.some(({ successor }) => successor === this.#deps.self) === true)
      this.#inherited = { ranges: [ALL_SLOTS], atMs };
    if (this.#deps.map.isCurrent) this.#bootstrapEndMs = Math.min(this.#bootstrapEndMs, atMs + BOOTSTRAP_MS);
    // Once slots move, a shard can also be empty because its keys have left or have yet to arrive.
    if (map.reshard !== undefined || map.layout !== undefined) this.#bootstrapEndMs = atMs;
    // The file only grows here, because the node could still restart from the previous map.
    this.#saved.replace(this.#slotsToSave().add(this.#saved.ranges));
  }

  /** Forgets the leaderships of a new cluster that ended before the shard had keys, so that listings repeat nothing. */
  endIteration(): void {
    if (this.#ledAtBootstrap.size === 0) return;
    const { self, env, hints } = this.#deps;
    if (env.monotonicMs() >= this.#bootstrapEndMs) return this.#ledAtBootstrap.clear();
    for (const group of this.#ledAtBootstrap) {
      const leader = hints.leaderOf(group);
      if (leader === undefined) continue;
      if (leader.keys === 0) {
        if (leader.node === self || this.#isBehind(group)) continue;
        this.#ledMs.delete(group);
      }
      this.#ledAtBootstrap.delete(group);
    }
  }

  tick(nowMs: number): void {
    if (nowMs - this.#updatedMs < UPDATE_MS) return;
    this.#updatedMs = nowMs;
    const horizonMs = this.#horizonMs();
    for (const [group, atMs] of this.#ledMs) {
      if (this.#leads(group)) this.#ledMs.set(group, nowMs);
      else if (atMs < horizonMs) this.#ledMs.delete(group);
    }
    for (const [group, { atMs }] of this.#departed) if (atMs < horizonMs) this.#departed.delete(group);
    this.#promotions.forget(horizonMs, this.#slots);
    if (!this.#deps.eligibility.diskUnhealthy) this.#saved.replace(this.#slotsToSave());
  }

  #record(group: GroupId): void {
    const nowMs = this.#deps.env.monotonicMs();
    const isNew = !this.#ledMs.has(group) && (this.#slots.get(group)?.length ?? 0) > 0;
    if (isNew && nowMs < this.#bootstrapEndMs) this.#ledAtBootstrap.add(group);
    this.#ledMs.set(group, nowMs);
  }

  #leads(group: GroupId): boolean {
    return this.#deps.replicas.get(group)?.role === Role.leader;
  }

  /** Whether the local replica's count of keys may lack writes that preceded its leader's election. */
  #isBehind(group: GroupId): boolean {
    const replica = this.#deps.replicas.get(group);
    if (replica === undefined) return false;
    return replica.stateMachine.applied.term < replica.term || replica.applied < this.#deps.log.last(group);
  }

  #recentLeaderOf(group: GroupId): NodeId | undefined {
    const { hints, replicas, map } = this.#deps;
    const leader = hints.leaderOf(group)?.node;
    const isRecent = replicas.get(group)?.serves === true || hints.hintAgeMs(group) <= HINT_AGE_MS_MAX;
    return isRecent && leader !== undefined && map.current.nodes.has(leader) ? leader : undefined;
  }

  /** No running scan needs a record from before this time. */
  #horizonMs(): number {
    const nowMs = this.#deps.env.monotonicMs();
    return (nowMs - this.#lastScanMs > SCAN_PAUSE_MS_MAX ? nowMs : this.#scansBeganMs) - RETENTION_MS;
  }

  /** Until a node has a current map, it cannot know which slots its shards have got while it was down. */
  #scopeSince(sinceMs: number): SlotSet {
    return this.#deps.map.isCurrent ? this.#recordedSince(sinceMs) : new SlotSet([ALL_SLOTS]);
  }

  #recordedSince(sinceMs: number): SlotSet {
    const slots = new SlotSet(this.#inherited.atMs >= sinceMs ? this.#inherited.ranges : []);
    for (const [group, atMs] of this.#ledMs) {
      if (atMs < sinceMs) continue;
      slots.add(this.#slots.get(group) ?? []);
      const departed = this.#departed.get(group);
      if (departed !== undefined && departed.atMs >= sinceMs) slots.add(departed.ranges);
    }
    return slots;
  }

  #hostedShards(): GroupId[] {
    const { self, map } = this.#deps;
    return allShardsOf(map.current)
      .filter(({ replicas }) => replicas.some(({ node }) => node === self))
      .map(({ group }) => group);
  }

  #slotsToSave(): SlotSet {
    const slots = this.#recordedSince(this.#horizonMs());
    // This node can become the leader of these shards at any moment.
    for (const group of this.#hostedShards()) slots.add(this.#departed.get(group)?.ranges ?? []);
    return this.#withoutHosted(slots);
  }

  /** Removes the slots that a restarted node covers without the file. */
  #withoutHosted(slots: SlotSet): SlotSet {
    for (const group of this.#hostedShards()) slots.delete(this.#slots.get(group) ?? []);
    return slots;
  }
}
