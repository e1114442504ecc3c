import { coverageProbe, type GroupId, index, MIB, type NodeId, type ReplicaId } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import { type CurrentMap, clusterSettingsOf, nodeOf } from "../../replication/cluster/index.ts";
import { encodeWriteLimit } from "../../replication/messages/index.ts";
import type { PinnedPeer, Replica } from "../../replication/replica/index.ts";
import type { Log, LogRoom } from "../../storage/wal/index.ts";
import type { Problem } from "../status/model.ts";
import { Backlog, PLANNED_SHARE } from "./backlog.ts";
import type { WriteLimiter } from "./write-limiter.ts";

const CHECK_MS = 250;
/** The time over which the WAL's growth is averaged for predictions. */
const AVERAGE_MS = 2_000;
/** Clients do not give way to a copy that has stored nothing for this long. */
const COPY_IDLE_MS_MAX = 10_000;
/** A copy that had no room is tried again after this time even if the room is the same, because it may be faster. */
const RETRY_MS = 300_000;
/** One check changes the clients' limit at most by these factors. */
const STEP = { down: 0.7, up: 1.2 } as const;
/** If the limit has risen to this multiple of the WAL's allowed growth, the clients are not using it, and it ends. */
const UNUSED_FACTOR = 3;

const ADVICE: Readonly<Record<LogRoom["limitedBy"], string>> = {
  disk: "The WAL may take half of the free disk space. Free some on this node",
  memory: "The WAL's index is limited by the memory budget. Raise memoryMib on this node",
  size: "The WAL cannot be larger. Give the receiver a faster disk or link",
};

interface Dependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "log">;
  readonly log: Log;
  readonly links: Pick<PeerLinks, "send" | "isUp">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly writeLimiter: WriteLimiter;
}

interface Peer {
  readonly replica: Replica;
  readonly peer: ReplicaId;
}

/** A copy that was stopped for lack of room. */
interface Shortage extends Peer {
  readonly neededBytes: number;
  readonly copySeconds: number;
  /** The setting `replica-copy-rate` at that time. */
  readonly rateLimit: number;
  readonly retryAtMs: number;
}

/** Returns the replicas for which the local WAL keeps the group's entries while they catch up. */
function readersOf({
  id,
  applied,
  leads,
  hasBacklog,
  transfers,
}: Replica): Record<"copying" | "following", PinnedPeer[]> {
  const own = hasBacklog ? [{ peer: id, from: index(applied + 1) }] : [];
  if (!leads) return { copying: [], following: own };
  return { copying: transfers.pins.copying, following: [...transfers.pins.following, ...own] };
}

/**
 * Sees to it that replicas catch up before this node's WAL runs out of room: the peers of its leaders, which lack entries,
 * and its own replicas that have a backlog to apply. It slows clients down if that is necessary, and stops a copy if that
 * is not enough.
 *
 * The WAL also grows by shards that other nodes lead, and clients write through any node. So all nodes get the same
 * limit for their clients, which is adjusted until the WAL grows at the allowed rate.
 */
export class CatchUpPacer {
  readonly #deps: Dependencies;
  #backlogs: Map<string, Backlog> = new Map();
  readonly #shortages: Set<Shortage> = new Set();
  #tooSlow: (Peer & { readonly rate: number })[] = [];
  #checked = { atMs: Number.NEGATIVE_INFINITY, writtenBytes: 0 };
  /** The WAL's average growth. All rates are in bytes per second. */
  #averageRate = 0;
  #slowed: (Peer & { readonly rate: number; readonly ratePerNode: number }) | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  get problems(): Problem[] {
    const problems = Array.from(
      this.#shortages,
      (shortage): Problem => ({ kind: "copy-impossible", unready: false, text: this.#describe(shortage) }),
    );
    for (const slow of this.#tooSlow) {
      const text = `${this.#nameOf(slow)} cannot catch up: it advances by ${(slow.rate / MIB).toFixed(1)} MiB/s, and slowing the writes did not help. Check its node's disk and link, or replace that node`;
      problems.push({ kind: "copy-impossible", unready: false, text });
    }
    for (const replica of this.#deps.replicas.values()) {
      const { neededFreeBytes } = replica.transfers.incoming;
      if (neededFreeBytes === undefined) continue;
      const text = `${this.#nameOf({ replica, peer: replica.id })} cannot be copied: this node, which receives the copy, lacks disk space. Make room for the whole shard. The copy starts again when ${Math.ceil(neededFreeBytes / MIB)} MiB are free, or within an hour`;
      problems.push({ kind: "copy-impossible", unready: false, text });
    }
    if (this.#slowed === undefined) return problems;
    const rate = (this.#slowed.ratePerNode / MIB).toFixed(1);
    const text = `writes to this node's shards are slowed to ${rate} MiB/s for the clients of each node, so that ${this.#nameOf(this.#slowed)} can catch up`;
    return [...problems, { kind: "writes-slowed", unready: false, text }];
  }

  tick(nowMs: number): void {
    const elapsedMs = nowMs - this.#checked.atMs;
    if (elapsedMs < CHECK_MS) return;
    const { log, replicas } = this.#deps;
    const { writtenBytes } = log.stats;
    const rate = (1_000 * (writtenBytes - this.#checked.writtenBytes)) / elapsedMs;
    this.#checked = { atMs: nowMs, writtenBytes };
    this.#averageRate += (rate - this.#averageRate) * Math.min(1, elapsedMs / AVERAGE_MS);
    log.room.dataBytes = 0;
    for (const { keyspace } of replicas.values()) log.room.dataBytes += keyspace.size.bytes;
    this.#reviewShortages(nowMs);
    this.#pace(this.#findNeediest(nowMs), rate);
  }

  /** Returns the peer that allows the slowest growth of the WAL. */
  #findNeediest(nowMs: number): (Peer & { rate: number }) | undefined {
    const { log, replicas } = this.#deps;
    const before = this.#backlogs;
    this.#backlogs = new Map();
    this.#tooSlow = [];
    let neediest: (Peer & { rate: number }) | undefined;
    for (const replica of replicas.values()) {
      if (!replica.serves || !(replica.leads || replica.hasBacklog)) continue;
      const { copying, following } = readersOf(replica);
      for (const pin of [...copying, ...following]) {
        const key = `${replica.group} ${pin.peer}`;
        const backlog = before.get(key) ?? new Backlog(log.room);
        this.#backlogs.set(key, backlog);
        const rate = copying.includes(pin)
          ? this.#checkCopy(replica, pin, backlog, nowMs)
          : backlog.rateWhileFollowing(log.bytesFrom(replica.group, pin.from), this.#checked.writtenBytes, nowMs);
        if (backlog.insufficientRate !== undefined && following.includes(pin))
          this.#tooSlow.push({ replica, peer: pin.peer, rate: backlog.insufficientRate });
        if (rate < (neediest?.rate ?? Number.POSITIVE_INFINITY)) neediest = { replica, peer: pin.peer, rate };
      }
    }
    return neediest;
  }

  /** Returns the rate that the copy allows, or stops the copy. */
  #checkCopy(replica: Replica, { peer, from }: PinnedPeer, backlog: Backlog, nowMs: number): number {
    const { log, env, map } = this.#deps;
    const { group, transfers } = replica;
    const progress = transfers.progressOf(peer);
    if (progress === undefined) return Number.POSITIVE_INFINITY;
    const { remainingMs, totalBytes = 0, bytesPerSecond = 0, idleMs } = progress;
    const floor = log.room.floorBytesPerSecond;
    // A receiver that is slower than the floor would not catch up after its copy, so nobody gives way to it.
    const maySlow = bytesPerSecond >= floor;
    const canSlowMore = maySlow && this.#slowed?.ratePerNode !== floor;
    const lowestRate = canSlowMore ? Math.min(this.#averageRate, floor) : this.#averageRate;
    const isLost = from < log.first(group);
    const bytes = isLost ? log.room.backlogBytesMax : log.bytesFrom(group, from);
    const finalBytes = bytes + (lowestRate * (remainingMs ?? 0)) / 1_000;
    if (!isLost) {
      const isAtRisk = bytes > 0 && idleMs < COPY_IDLE_MS_MAX;
      if (!backlog.isHopeless(bytes, isAtRisk ? finalBytes : 0, progress.bytes / totalBytes, nowMs))
        return isAtRisk && maySlow ? backlog.rateWhileCopying(bytes, remainingMs) : Number.POSITIVE_INFINITY;
    }
    coverageProbe("snapshot: stopped for lack of room");
    const copySeconds = bytesPerSecond > 0 ? totalBytes / bytesPerSecond : 0;
    const neededBytes = finalBytes / PLANNED_SHARE;
    const rateLimit = clusterSettingsOf(map.current).replicaCopyRate;
    const shortage = { replica, peer, rateLimit, neededBytes, copySeconds, retryAtMs: nowMs + RETRY_MS };
    this.#shortages.add(shortage);
    transfers.postponed.add(peer);
    transfers.abandon(peer, "no-room");
    env.log("warn", "a copy has stopped for lack of room", { group, detail: this.#describe(shortage) });
    return Number.POSITIVE_INFINITY;
  }

  /** Allows another copy once there is more room or another rate limit, or once the clients write little enough. */
  #reviewShortages(nowMs: number): void {
    const { log, map } = this.#deps;
    for (const shortage of this.#shortages) {
      const { replica, peer, neededBytes, copySeconds, retryAtMs } = shortage;
      const fits = Math.min(neededBytes, (this.#averageRate * copySeconds) / PLANNED_SHARE) <= log.room.backlogBytesMax;
      const isWanted = replica.leads && nodeOf(map.current, replica.group, peer) !== undefined;
      const hasSameLimit = shortage.rateLimit === clusterSettingsOf(map.current).replicaCopyRate;
      if (isWanted && !fits && hasSameLimit && nowMs < retryAtMs) continue;
      this.#shortages.delete(shortage);
      replica.transfers.postponed.delete(peer);
    }
  }

  #pace(neediest: (Peer & { rate: number }) | undefined, actualRate: number): void {
    const { self, log, links, map, writeLimiter } = this.#deps;
    const before = this.#slowed;
    this.#slowed = undefined;
    if (neediest === undefined || (before === undefined && actualRate <= neediest.rate)) return;
    const { nodes } = map.current;
    const step = Math.max(STEP.down, Math.min(STEP.up, Math.sqrt(neediest.rate / actualRate)));
    const wanted = before === undefined ? neediest.rate : (before.ratePerNode / before.rate) * neediest.rate * step;
    if (wanted > UNUSED_FACTOR * neediest.rate) return;
    coverageProbe("replica: writes slowed for a lagging peer");
    const ratePerNode = Math.ceil(Math.max(wanted, log.room.floorBytesPerSecond));
    this.#slowed = { ...neediest, ratePerNode };
    writeLimiter.limit(self, ratePerNode);
    for (const node of nodes.keys())
      if (node !== self && links.isUp(node)) links.send(node, encodeWriteLimit(ratePerNode));
  }

  #nameOf({ replica: { group }, peer }: Peer): string {
    const map = this.#deps.map.current;
    const node = nodeOf(map, group, peer);
    return `the replica of shard ${group} on ${(node && map.nodes.get(node)?.name) ?? "a removed node"}`;
  }

  #describe(shortage: Shortage): string {
    const { backlogBytesMax, limitedBy } = this.#deps.log.room;
    return (
      `${this.#nameOf(shortage)} cannot be copied: the writes during the copy need about ` +
      `${Math.ceil(shortage.neededBytes / MIB)} MiB of WAL, and there is room for ${Math.floor(backlogBytesMax / MIB)} MiB. ` +
      `${ADVICE[limitedBy]}, raise replica-copy-rate if it is set, or write less. The copy then starts again by itself`
    );
  }
}
