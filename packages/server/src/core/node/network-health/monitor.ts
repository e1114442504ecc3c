import { type GroupId, type NodeId, TICK_MS } from "../../base/index.ts";
import { type Env, type PeerLinks, recordEvent } from "../../env/index.ts";
import { type CurrentMap, membersOf } from "../../replication/cluster/index.ts";
import type { LeaderEligibility } from "../../replication/leadership/index.ts";
import { encodeLinkReport, type LinkReport } from "../../replication/messages/index.ts";
import { LeadershipBackoff, upperMedian } from "../disk-health/index.ts";
import { LinkRecord, REPORT_INTERVAL_MS } from "./link-record.ts";
import { ProcessStalls } from "./process-stalls.ts";

/** A node is distant if its round trip to a quorum takes this long, and this many times as long as its peers'. */
const SLOW_MS = 20;
const SLOW_FACTOR = 5;
/** This factor renews a verdict at once, so that the leaders do not return whenever the peers are busy. */
const STILL_SLOW_FACTOR = 2;
/** That must hold for this many intervals, because the nodes notice a common slowdown at different moments. */
const SLOW_INTERVALS = 16;
/** A stall can delay both the sending of a ping and the reading of its reply. */
const STALLS_PER_ROUND_TRIP = 2;
/** A link that drops large packets may deliver only one report for each connection. */
const REPORT_AGE_MS_MAX = 10_000;
/** A node must lack a link that a peer has for this many intervals, which is longer than it takes to find a relay. */
const MISSING_LINK_INTERVALS = 5;
const NO_QUORUM = Number.POSITIVE_INFINITY;

type NetworkState = "ok" | "slow" | "unstable" | "partial";

export interface NetworkHealth {
  /** The reason why the node is ineligible. It lasts until the end of the backoff. */
  readonly state: NetworkState;
  /** The time until the node takes leaderships again, provided that its links are healthy from now on. */
  readonly backoffMs: number;
}

interface NetworkMonitorDependencies {
  readonly self: NodeId;
  readonly env: Env;
  readonly links: Pick<PeerLinks, "send" | "isUp" | "healthOf" | "hasBetterConnectedPeer" | "peersWithMoreLinks">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, unknown>;
  readonly eligibility: LeaderEligibility;
}

/** Describes a node's verdict on its own links, for the status and the event log. */
export function networkFindingOf(state: NetworkState): string {
  if (state === "ok") return "the links to a quorum no longer keep this node from leading";
  if (state === "partial") return "a peer reaches members that this node does not, so other nodes lead where they can";
  const finding = state === "slow" ? "been much slower than those of other nodes" : "stalled or broken repeatedly";
  return `the links to a quorum have ${finding}, so other nodes lead where they can`;
}

/** Compares this node's links with those of the nodes that share a group with it, and sets its eligibility. */
export class NetworkMonitor {
  readonly #deps: NetworkMonitorDependencies;
  readonly #bootCounter: number;
  readonly #stalls: ProcessStalls = new ProcessStalls();
  readonly #backoff: LeadershipBackoff = new LeadershipBackoff();
  readonly #records: Map<NodeId, LinkRecord> = new Map();
  /** The other members' nodes, for each group of this node that has any. */
  #groups: readonly (readonly NodeId[])[] = [];
  #peers: ReadonlySet<NodeId> = new Set();
  #state: NetworkState = "ok";
  #quorumMs: number = NO_QUORUM;
  #slowIntervals = 0;
  #missingLinkIntervals = 0;
  /** The time of the last tick. */
  #nowMs = 0;

  constructor(deps: NetworkMonitorDependencies, bootCounter: number) {
    this.#deps = deps;
    this.#bootCounter = bootCounter;
  }

  get health(): NetworkHealth {
    return { state: this.#state, backoffMs: this.#backoff.remainingMs };
  }

  /** `count` is the running number of the tick. */
  tick(count: number, nowMs: number): void {
    const { links, eligibility } = this.#deps;
    this.#nowMs = nowMs;
    this.#stalls.tick(count, nowMs);
    if ((count * TICK_MS) % REPORT_INTERVAL_MS !== 0) return;
    this.#findPeers();
    for (const [node, record] of this.#records) record.update(nowMs, links.healthOf(node)?.roundTripMs);
    this.#quorumMs = this.costOfQuorum((node) => {
      const record = this.#recentRecordOf(node);
      return record?.isReliable(nowMs) === true ? record.roundTripMs : NO_QUORUM;
    });
    const found = this.#findState();
    this.#backoff.tick(nowMs, found !== "ok");
    const isBackingOff = this.#backoff.remainingMs > 0;
    // A leader must be reached by every node that forwards to it. This needs no backoff, because the comparison is exact.
    this.#missingLinkIntervals = links.hasBetterConnectedPeer() ? this.#missingLinkIntervals + 1 : 0;
    const lacksLinks = this.#missingLinkIntervals >= MISSING_LINK_INTERVALS;
    if (found !== "ok") this.#setState(found);
    else if (!isBackingOff) this.#setState(lacksLinks ? "partial" : "ok");
    eligibility.linksUnhealthy = this.#state !== "ok";
    eligibility.peersWithMoreLinks = lacksLinks ? links.peersWithMoreLinks() : [];
    for (const node of this.#peers) this.sendReport(node);
  }

  /** Also call this when a link comes up, before a large message can block it again. */
  sendReport(node: NodeId): void {
    const { links } = this.#deps;
    if (!this.#peers.has(node) || !links.isUp(node)) return;
    const record = this.#records.get(node);
    const report = {
      bootCounter: this.#bootCounter,
      stalledMs: this.#stalls.totalMs,
      quorumMs: this.#quorumMs,
      isFaulty: record?.isFaultyInbound(this.#nowMs) === true,
      isLoaded: record?.isLoaded(this.#nowMs) === true,
    };
    links.send(node, encodeLinkReport(report));
  }

  receive(from: NodeId, report: LinkReport): void {
    const nowMs = this.#deps.env.monotonicMs();
    const record = this.#records.get(from);
    if (record?.report.bootCounter === report.bootCounter) record.receive(report, nowMs);
    else if (this.#peers.has(from)) this.#records.set(from, new LinkRecord(this.#stalls, report, nowMs));
  }

  /** Call this for every message. */
  countBytes(from: NodeId, bytes: number): void {
    this.#records.get(from)?.countBytes(bytes, this.#nowMs);
  }

  /** Returns the cost of the worst link in a group's cheapest quorum, as the median over this node's groups. */
  costOfQuorum(costOf: (peer: NodeId) => number): number {
    const costs = this.#groups.map(
      (peers) => peers.map(costOf).sort((a, b) => a - b)[(peers.length - 1) >> 1] as number,
    );
    return upperMedian(costs) ?? 0;
  }

  lacksQuorumWithout(isFaulty: (peer: NodeId) => boolean): boolean {
    return this.costOfQuorum((peer) => Number(isFaulty(peer))) > 0;
  }

  /** Returns the time in which most peers reach their quorums. A silent peer counts as having none. */
  peerQuorumMs(): number {
    const reported = [...this.#peers].map((node) => this.#recentRecordOf(node)?.report.quorumMs ?? NO_QUORUM);
    return upperMedian(reported) ?? NO_QUORUM;
  }

  #setState(state: NetworkState): void {
    if (state === this.#state) return;
    this.#state = state;
    const kind = state === "ok" ? "network-recovered" : (`network-${state}` as const);
    recordEvent(this.#deps.env, { kind, text: networkFindingOf(state) });
  }

  #recentRecordOf(node: NodeId): LinkRecord | undefined {
    const record = this.#records.get(node);
    return record !== undefined && this.#nowMs - record.heardMs <= REPORT_AGE_MS_MAX ? record : undefined;
  }

  #findPeers(): void {
    const { self, map, replicas } = this.#deps;
    this.#groups = [...replicas.keys()]
      .map((group) =>
        membersOf(map.current, group)
          .map(({ node }) => node)
          .filter((node) => node !== self),
      )
      .filter((peers) => peers.length > 0);
    this.#peers = new Set(this.#groups.flat());
    for (const node of this.#records.keys()) if (!this.#peers.has(node)) this.#records.delete(node);
  }

  #findState(): NetworkState {
    const peerMs = this.peerQuorumMs();
    this.#countSlowInterval(Math.max(SLOW_MS, SLOW_FACTOR * peerMs));
    const isFaulty = (node: NodeId): boolean =>
      this.#records.get(node)?.isFaultyInbound(this.#nowMs) === true ||
      this.#recentRecordOf(node)?.report.isFaulty === true;
    if (peerMs !== NO_QUORUM && this.lacksQuorumWithout(isFaulty)) return "unstable";
    const isBehind = this.#quorumMs !== NO_QUORUM && this.#quorumMs >= Math.max(SLOW_MS, STILL_SLOW_FACTOR * peerMs);
    if (this.#state === "slow" && isBehind) return "slow";
    return this.#slowIntervals === SLOW_INTERVALS ? "slow" : "ok";
  }

  /** An interval in which this process's stalls explain the round trip counts against a verdict, but does not end one. */
  #countSlowInterval(slowMs: number): void {
    const networkMs = this.#quorumMs - STALLS_PER_ROUND_TRIP * this.#stalls.takeRecurringMs();
    if (this.#quorumMs === NO_QUORUM || this.#quorumMs < slowMs) this.#slowIntervals = 0;
    else if (this.#slowIntervals < SLOW_INTERVALS)
      this.#slowIntervals = Math.max(0, this.#slowIntervals + (networkMs >= slowMs ? 1 : -1));
  }
}
