import { type GroupId, META_GROUP, NO_REPLICA, type NodeId } from "../../base/index.ts";
import type { PeerLinks } from "../../env/index.ts";
import { type CurrentMap, clusterSettingsOf, nodeOf, preferredLeader } from "../cluster/index.ts";
import { encodeReturnNotice, type ReturnNotice } from "../messages/index.ts";
import type { Replica } from "../replica/index.ts";
import type { CatchUp } from "./catch-up.ts";
import type { LeaderHints } from "./hints.ts";
import type { LeaderEligibility } from "./leader-eligibility.ts";
import type { Traffic } from "./traffic.ts";

/** The return lasts long enough to see which groups the node's clients use. */
const RETURN_MS_MIN = 3_000;
/** After this time, a replica's lag delays only its own turn, because it must not keep all leaders away. */
const LAG_WAIT_MS_MAX = 20_000;
/** After this time, the node accepts all leaderships, whatever has happened. */
const RETURN_MS_MAX = 60_000;
/** The pause after a transfer lets its load show. With many groups it is shorter, so that all pauses fit their total. */
const PAUSE_MS_MAX = 500;
const ALL_PAUSES_MS_MAX = 10_000;
/** A leader may have reasons to stay, so a group gets a limited number of turns, of a limited length. */
const TURN_MS_MAX = 1_000;
const TURNS_MAX = 2;
/** Notices may be lost, so they are repeated at this interval. */
const REPEAT_MS = 400;

export interface LeaderReturnDependencies {
  readonly self: NodeId;
  readonly links: Pick<PeerLinks, "isUp" | "send">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: Pick<LeaderHints, "isSteady">;
  readonly eligibility: Pick<LeaderEligibility, "isIneligible">;
  readonly catchUp: Pick<CatchUp, "isCaughtUp" | "entriesBehind">;
  readonly traffic: Pick<Traffic, "demandOf">;
}

interface Turn {
  readonly replica: Replica;
  readonly leader: NodeId;
  readonly endMs: number;
}

/**
 * Brings the leaderships back to a restarted node, whose caches are empty and whose code is not compiled yet. The node
 * tells its peers to hold the leaderships back, and invites one group at a time while its replicas keep up. The group's
 * leader still decides whether to transfer (see `Leadership`).
 */
export class LeaderReturn {
  readonly #deps: LeaderReturnDependencies;
  #isOver = false;
  /** When the node first knew a leader. The time limits count from then. */
  #startMs: number | undefined;
  #turn: Turn | undefined;
  #nextTurnMs = 0;
  #repeatMs = 0;
  readonly #turnsTaken: Map<GroupId, number> = new Map();
  /** The number of turns that each leader's node has left unused. */
  readonly #refusals: Map<NodeId, number> = new Map();

  constructor(deps: LeaderReturnDependencies) {
    this.#deps = deps;
  }

  tick(nowMs: number): void {
    if (this.#isOver) return;
    const { map, replicas } = this.#deps;
    if (this.#startMs === undefined && [...replicas.values()].some(({ leader }) => leader !== NO_REPLICA))
      this.#startMs = nowMs;
    const elapsedMs = nowMs - (this.#startMs ?? nowMs);
    if (this.#turn !== undefined) this.#checkTurn(this.#turn, nowMs);
    if (elapsedMs >= RETURN_MS_MAX) this.#isOver = true;
    else if (this.#turn === undefined && nowMs >= this.#nextTurnMs) this.#advance(elapsedMs, nowMs);
    if (!this.#isOver && nowMs < this.#repeatMs) return;
    this.#repeatMs = nowMs + REPEAT_MS;
    for (const node of map.current.nodes.keys()) this.#notify(node);
  }

  noticeFor(node: NodeId): ReturnNotice {
    if (this.#isOver) return "all";
    return this.#turn?.leader === node ? this.#turn.replica.group : "none";
  }

  /** Whether every replica that has a leader applies its entries in time. */
  #keepsUp(): boolean {
    return [...this.#deps.replicas.values()]
      .filter(({ serves, leader }) => serves && leader !== NO_REPLICA)
      .every((replica) => !this.lags(replica));
  }

  /** Whether the replica has a backlog. As a leader, it would have to apply that before it could answer. */
  lags(replica: Replica): boolean {
    const { catchUp } = this.#deps;
    return !catchUp.isCaughtUp(replica) || catchUp.entriesBehind(replica) > 0;
  }

  #notify(node: NodeId): void {
    const { self, links } = this.#deps;
    if (node !== self && links.isUp(node)) links.send(node, encodeReturnNotice(this.noticeFor(node)));
  }

  #checkTurn({ replica, leader, endMs }: Turn, nowMs: number): void {
    const { replicas, catchUp } = this.#deps;
    if (nowMs < endMs && !(replica.leads && catchUp.isCaughtUp(replica))) return;
    if (replica.leads) this.#nextTurnMs = nowMs + Math.min(PAUSE_MS_MAX, ALL_PAUSES_MS_MAX / replicas.size);
    else this.#refusals.set(leader, (this.#refusals.get(leader) ?? 0) + 1);
    this.#turn = undefined;
    this.#notify(leader);
  }

  #advance(elapsedMs: number, nowMs: number): void {
    const { replicas, eligibility } = this.#deps;
    const awaited = [...replicas.values()].filter((replica) => this.#awaits(replica));
    this.#isOver = awaited.length === 0 && elapsedMs >= RETURN_MS_MIN;
    if (eligibility.isIneligible || (elapsedMs < LAG_WAIT_MS_MAX && !this.#keepsUp())) return;
    const next = this.#choose(awaited.filter((replica) => !this.lags(replica)));
    if (next === undefined) return;
    this.#turn = { replica: next.replica, leader: next.leader, endMs: nowMs + TURN_MS_MAX };
    this.#turnsTaken.set(next.replica.group, this.#turnsOf(next.replica) + 1);
    this.#notify(next.leader);
  }

  /** Whether the group's leadership may be due to this node, by the map or by the traffic. The meta group's never is. */
  #awaits(replica: Replica): boolean {
    if (replica.group === META_GROUP) return false;
    if (!replica.serves || replica.leads || this.#turnsOf(replica) >= TURNS_MAX) return false;
    const { map, traffic } = this.#deps;
    if (this.#isPreferred(replica)) return true;
    return traffic.demandOf(replica.group).keepsLeader && clusterSettingsOf(map.current).leadersFollowTraffic;
  }

  /** An unused turn delays all later ones, so the groups whose leaders are most likely to transfer come first. */
  #choose(awaited: readonly Replica[]): Omit<Turn, "endMs"> | undefined {
    const { map, hints } = this.#deps;
    const choices = awaited.flatMap((replica) => {
      const leader = nodeOf(map.current, replica.group, replica.leader);
      if (leader === undefined || !hints.isSteady(leader) || replica.indexes?.isReady === false) return [];
      const rank = this.#turnsOf(replica) + (this.#isPreferred(replica) ? 0 : TURNS_MAX);
      return { replica, leader, rank, refusals: this.#refusals.get(leader) ?? 0 };
    });
    return choices.sort((a, b) => a.rank - b.rank || a.refusals - b.refusals)[0];
  }

  #isPreferred({ group, id }: Replica): boolean {
    return preferredLeader(this.#deps.map.current, group)?.replica === id;
  }

  #turnsOf({ group }: Replica): number {
    return this.#turnsTaken.get(group) ?? 0;
  }
}
