import {
  type DurationHistogram,
  ELECTION_TICKS,
  type GroupId,
  LOG_WRITE_SLOW_MS,
  type NodeId,
  TICK_MS,
} from "../../base/index.ts";
import { type DiskOperation, type Env, type PeerLinks, recordEvent } from "../../env/index.ts";
import type { RaftCore } from "../../raft/index.ts";
import { type CurrentMap, membersOf } from "../../replication/cluster/index.ts";
import type { Candidate, LeaderEligibility, LeaderHints, Leadership } from "../../replication/leadership/index.ts";
import { type DiskReport, type DiskState, encodeDiskReport, isDiskStall } from "../../replication/messages/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import { ElectionGuard } from "./election-guard.ts";
import { LeadershipBackoff } from "./leadership-backoff.ts";
import { type AgedOperation, OperationAges } from "./operation-ages.ts";
import { SyncLatency, upperMedian } from "./sync-latency.ts";

/** A needless transfer costs little, so leaderships move earlier than readiness fails. */
const STALLED_MS = 2_500;
/** After heavy writing, `Log.loadAllowanceMs` is added. */
const STUCK_MS = 5_000;
/** A disk is slow if its syncs take this long, and this many times as long as those of the other replicas. */
const SLOW_SYNC_MS = 50;
const SLOW_FACTOR = 5;
/** That must hold for this long, because the nodes notice a common slowdown at different moments. */
const SLOW_CONFIRM_MS = 5_000;
/** Reports come with the leader hints. A node that has nothing to report sends none. */
const REPORT_AGE_MS_MAX = 3_000;
/** In an election, the candidate and then a voter each wait for the WAL write in flight and for their own. */
const SYNCS_PER_ELECTION = 4;
/** Even on idle disks, a transfer's target and then a voter must sync, and the leader waits only one election timeout. */
const SYNCS_PER_TRANSFER_MIN = 2;
/** The latency may be out of date, so it must not delay an election for long. */
const ELECTION_SLOWDOWN_MAX = 16;
/** Each state is recorded in the event log at most once in this time. */
const EVENT_INTERVAL_MS = 60_000;

/** The recent reports of the other nodes. `DiskMonitor` keeps them current. */
export type DiskReports = Map<NodeId, DiskReport & { readonly heardMs: number }>;

export interface DiskHealth extends Pick<DiskReport, "state" | "syncMs"> {
  readonly oldest: AgedOperation | undefined;
  /** The median of the latencies that the nodes with the other replicas report. */
  readonly peerSyncMs: number | undefined;
  /** The time until the node takes leaderships again, provided that the disk is healthy from now on. */
  readonly backoffMs: number;
  readonly faultyPeers: readonly { readonly node: NodeId; readonly state: DiskState }[];
}

interface DiskMonitorDependencies {
  readonly self: NodeId;
  readonly env: Env;
  readonly raft: RaftCore;
  readonly log: Pick<Log, "stats" | "loadAllowanceMs">;
  readonly links: Pick<PeerLinks, "send" | "isUp">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly diskReports: DiskReports;
  readonly hints: LeaderHints;
  readonly eligibility: LeaderEligibility;
  readonly leadership: Pick<Leadership, "candidatesOf">;
}

/** Describes the state of a node's own disk, for the status and the event log. */
export function diskFindingOf({ state, oldest, syncMs = 0, peerSyncMs = 0 }: DiskHealth): string {
  if (state === "ok") return "the disk is no longer slow or stuck";
  const evidence =
    state === "slow" || oldest === undefined
      ? `WAL writes take ${Math.round(syncMs)} ms, compared with ${Math.max(1, Math.round(peerSyncMs))} ms on other nodes`
      : `a ${oldest.kind} has not completed for ${Math.floor(oldest.ageMs / 1_000)} s`;
  return `the disk is ${state === "stuck" ? "stuck" : "slow"}: ${evidence}, so other nodes lead where they can`;
}

/** Determines the state of this node's disk, exchanges it with the other nodes, and acts on it. */
export class DiskMonitor {
  readonly #deps: DiskMonitorDependencies;
  readonly #operations: (() => readonly DiskOperation[]) | undefined;
  readonly #ages: OperationAges = new OperationAges();
  readonly #latency: SyncLatency = new SyncLatency();
  readonly #backoff: LeadershipBackoff = new LeadershipBackoff();
  readonly #guard: ElectionGuard;
  readonly #reports: DiskReports;
  readonly #recordedMs: Map<DiskState, number> = new Map();
  #state: DiskState = "ok";
  #recordedState: DiskState = "ok";
  #slowSinceMs: number | undefined;

  /** `operations` is `NodeOptions.diskOperations`. */
  constructor(deps: DiskMonitorDependencies, operations: (() => readonly DiskOperation[]) | undefined) {
    this.#deps = deps;
    this.#reports = deps.diskReports;
    this.#operations = operations;
    this.#guard = new ElectionGuard(deps.raft, deps.replicas);
  }

  get health(): DiskHealth {
    return {
      state: this.#state,
      oldest: this.#ages.oldest,
      syncMs: this.#judgedSyncMs,
      peerSyncMs: this.#peerSyncMs(),
      backoffMs: this.#backoff.remainingMs,
      faultyPeers: [...this.#reports].flatMap(([node, { state }]) => (state === "ok" ? [] : { node, state })),
    };
  }

  get isStalled(): boolean {
    return isDiskStall(this.#state);
  }

  /** Whether the disk of this node or of a peer is known to be stuck. */
  isStuck(node: NodeId): boolean {
    return (node === this.#deps.self ? this.#state : this.#reports.get(node)?.state) === "stuck";
  }

  /** The factor by which the election timeout must grow, so that an election can end before the next one begins. */
  get electionSlowdown(): number {
    const syncMs = Math.max(1, this.#latency.ms ?? 0, this.#peerSyncMs() ?? 0);
    return Math.min(Math.ceil((SYNCS_PER_ELECTION * syncMs) / (ELECTION_TICKS * TICK_MS)), ELECTION_SLOWDOWN_MAX);
  }

  /** Whether a WAL write of this duration would be much faster on other nodes. Undefined if none has reported. */
  arePeersFaster(syncMs: number): boolean | undefined {
    const peerSyncMs = this.#peerSyncMs();
    return peerSyncMs === undefined ? undefined : syncMs >= SLOW_FACTOR * peerSyncMs;
  }

  tick(nowMs: number, iterations: DurationHistogram): void {
    if (this.#operations === undefined) return;
    const { log, eligibility, hints, leadership } = this.#deps;
    for (const [node, { heardMs }] of this.#reports)
      if (nowMs - heardMs > REPORT_AGE_MS_MAX || !hints.isUp(node)) this.#reports.delete(node);
    this.#ages.tick(nowMs, this.#operations());
    this.#latency.tick(nowMs, log.stats.syncs, iterations);
    const before = this.#state;
    this.#state = this.#findState(nowMs);
    this.#backoff.tick(nowMs, this.#state !== "ok");
    eligibility.diskFaulty = this.#state !== "ok";
    eligibility.diskUnhealthy = this.#backoff.remainingMs > 0;
    eligibility.electionsAreSlow = SYNCS_PER_TRANSFER_MIN * (this.#latency.ms ?? 0) >= ELECTION_TICKS * TICK_MS;
    eligibility.diskStalled = this.isStalled;
    if (this.#state !== before) {
      hints.send();
      this.#broadcast();
    }
    if (this.isStalled) {
      // Even a slow or full disk is better than a stuck one.
      const acceptsIneligible = this.#state === "stuck";
      const isBetter = ({ node, health }: Candidate): boolean =>
        health !== "ineligible" || (acceptsIneligible && !isDiskStall(this.#reports.get(node)?.state));
      this.#guard.bar(nowMs, (replica) => leadership.candidatesOf(replica).some(isBetter));
      for (const { leads, requests } of this.#deps.replicas.values()) if (!leads) requests.rerouteReads();
    } else this.#guard.release();
    this.#recordState(nowMs);
  }

  sendReport(): void {
    const mayBeFallback = this.#backoff.isProlonged || this.#deps.eligibility.linksUnhealthy;
    if (this.#state !== "ok" || this.#latency.ms !== undefined || mayBeFallback) this.#broadcast();
  }

  /** Whether this node is ineligible, but still better than a leader that must give way. */
  isFallback(): boolean {
    const { diskUnhealthy, linksUnhealthy, hasOtherObstacle } = this.#deps.eligibility;
    return !hasOtherObstacle && (diskUnhealthy ? this.#backoff.isProlonged : linksUnhealthy);
  }

  receive(from: NodeId, report: DiskReport): void {
    this.#reports.set(from, { ...report, heardMs: this.#deps.env.monotonicMs() });
    // A follower wakes a quiescent leader by campaigning, which the replicas of a stalled node do not do.
    if (!isDiskStall(report.state)) return;
    for (const { group, leads } of this.#deps.replicas.values()) if (leads) this.#deps.raft.wake(group);
  }

  #broadcast(): void {
    const { self, map, links } = this.#deps;
    const report = { state: this.#state, syncMs: this.#latency.ms, isFallback: this.isFallback() };
    for (const node of map.current.nodes.keys())
      if (node !== self && links.isUp(node)) links.send(node, encodeDiskReport(report));
  }

  /** A busy thread blurs the latency. A disk becomes slow by the lower bound, and recovers by the upper one. */
  get #judgedSyncMs(): number | undefined {
    return this.#state === "slow" ? this.#latency.upperMs : this.#latency.ms;
  }

  #findState(nowMs: number): DiskState {
    const syncMs = this.#judgedSyncMs ?? 0;
    const isSlow = syncMs >= SLOW_SYNC_MS && this.arePeersFaster(syncMs) === true;
    this.#slowSinceMs = isSlow ? (this.#slowSinceMs ?? nowMs) : undefined;
    const ageMs = this.#ages.oldest?.ageMs ?? 0;
    if (ageMs >= STUCK_MS + (this.#state === "stuck" ? 0 : this.#deps.log.loadAllowanceMs)) return "stuck";
    if (ageMs >= this.#stalledFromMs()) return "stalled";
    return nowMs - (this.#slowSinceMs ?? nowMs) >= SLOW_CONFIRM_MS ? "slow" : "ok";
  }

  /** After heavy writing, a write or sync may take as long as the WAL allows, because a new leader would be no faster. */
  #stalledFromMs(): number {
    const kind = this.#ages.oldest?.kind;
    if (this.isStalled || kind === "store read" || kind === "WAL read") return STALLED_MS;
    return Math.max(STALLED_MS, LOG_WRITE_SLOW_MS + this.#deps.log.loadAllowanceMs);
  }

  #peerSyncMs(): number | undefined {
    const { map, replicas } = this.#deps;
    const nodes = new Set<NodeId>();
    for (const group of replicas.keys()) for (const { node } of membersOf(map.current, group)) nodes.add(node);
    return upperMedian([...nodes].flatMap((node) => this.#reports.get(node)?.syncMs ?? []));
  }

  #recordState(nowMs: number): void {
    const state = this.#state === "stalled" ? "slow" : this.#state;
    if (state === this.#recordedState) return;
    if (nowMs - (this.#recordedMs.get(state) ?? Number.NEGATIVE_INFINITY) < EVENT_INTERVAL_MS) return;
    this.#recordedState = state;
    this.#recordedMs.set(state, nowMs);
    recordEvent(this.#deps.env, {
      kind: state === "ok" ? "disk-recovered" : `disk-${state}`,
      text: diskFindingOf(this.health),
    });
  }
}
