import { coverageProbe, type GroupId, type NodeId, TICK_MS } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import { WorkMeter } from "../../execution/admission/index.ts";
import { encodeEmptyHeartbeat, type RaftCore, Role } from "../../raft/index.ts";
import { type CurrentMap, membersOf } from "../cluster/index.ts";
import { type BusyNotice, encodeBusyNotice } from "../messages/index.ts";
import type { Replica } from "../replica/index.ts";
import { HINT_TIMEOUT_MS } from "./quiescence.ts";

export interface BusyLimits {
  /**
   * A node that has not returned to its event loop for this long tells its peers, and repeats that at this interval.
   */
  readonly noticeMs: number;
  /** The clock is read after this much work. */
  readonly clockCheckBytes: number;
}

const BUSY_LIMITS: BusyLimits = { noticeMs: 100, clockCheckBytes: 1024 * 1024 };

/** Work that is about to begin is assumed to proceed at this speed. */
const WORK_BYTES_PER_MS = 500_000;
/** Heartbeats are substituted at this interval, well within an election timeout. */
const SUBSTITUTE_TICKS = 4;
/**
 * Heartbeats are still substituted for this long after a peer is back. A long command is often followed by a pause that
 * no notice can announce, such as a garbage collection.
 */
export const RECOVERY_TICKS: number = 3_000 / TICK_MS;
/** A sign of a full link holds for this long, which allows for a delay of the next one. */
export const FULL_LINK_VALID_MS = 1_000;

export interface BusyNodesDependencies {
  readonly env: Pick<Env, "monotonicMs" | "requestIteration">;
  readonly links: Pick<PeerLinks, "sendBusy">;
  readonly raft: Pick<RaftCore, "step">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
}

/**
 * The failure detector, which tells a busy peer from a failed one. This node feeds its own Raft core with heartbeats and
 * heartbeat responses on a busy peer's behalf, so that no follower campaigns and no leader steps down. A peer is busy:
 * - during a pause that it has announced. The Raft core cannot run in the middle of a long command, so the node sends
 *   busy notices instead. The pause ends shortly after the node says that it is back, or when its link goes down.
 * - while it has a full link, where heartbeats wait behind the data in flight.
 *
 * Substituted heartbeats commit nothing and confirm no read, so a wrong verdict can only delay a failover.
 */
export class BusyNodes {
  /** Everything on this node that may run for long adds its work here. */
  readonly meter: WorkMeter;
  /** Called about every millisecond during a long command. It must not touch rows. */
  onLongWork: ((nowMs: number) => void) | undefined;
  readonly #deps: BusyNodesDependencies;
  readonly #noticeMs: number;
  readonly #blockedPeers: Map<NodeId, BusyNotice> = new Map();
  /** The last notice of each peer that is no longer blocked, and the tick until which it counts. */
  readonly #recoveringPeers: Map<NodeId, { readonly notice: BusyNotice; readonly untilTick: number }> = new Map();
  readonly #fullLinkUntilMs: Map<NodeId, number> = new Map();
  /** The time of the next notice, if the meter has reported work since the last iteration ended. */
  #noticeAtMs: number | undefined;
  #isBlocked = false;
  /** This node or a peer has been busy since the last tick. */
  #wasBusy = false;
  #ticks = 0;

  constructor(deps: BusyNodesDependencies, { noticeMs, clockCheckBytes }: BusyLimits = BUSY_LIMITS) {
    this.#deps = deps;
    this.#noticeMs = noticeMs;
    this.meter = new WorkMeter((comingBytes) => this.#onWork(comingBytes), clockCheckBytes);
  }

  /** The peers that are in a pause which they have announced, or are recovering from one. */
  get peers(): NodeId[] {
    return [...this.#blockedPeers.keys(), ...this.#recoveringPeers.keys()];
  }

  #onWork(comingBytes: number): void {
    const { env } = this.#deps;
    const nowMs = env.monotonicMs();
    this.onLongWork?.(nowMs);
    if (this.#noticeAtMs === undefined) {
      this.#noticeAtMs = nowMs + this.#noticeMs;
      // Work can also happen between iterations. Only `endIteration` reports that it is over, so an iteration must
      // follow.
      env.requestIteration();
    }
    if (nowMs + comingBytes / WORK_BYTES_PER_MS < this.#noticeAtMs) return;
    this.#noticeAtMs = nowMs + this.#noticeMs;
    this.#notify(true);
  }

  endIteration(): void {
    this.#noticeAtMs = undefined;
    if (this.#isBlocked) this.#notify(false);
  }

  #notify(isBlocked: boolean): void {
    this.#isBlocked = isBlocked;
    this.#wasBusy = true;
    const leads = [...this.#deps.replicas.values()].filter((replica) => replica.leads);
    this.#deps.links.sendBusy(encodeBusyNotice({ isBlocked, leads }), isBlocked);
  }

  receive(from: NodeId, notice: BusyNotice): void {
    this.#wasBusy = true;
    if (notice.isBlocked) this.#blockedPeers.set(from, notice);
    // A sender that was never blocked sends its own heartbeats.
    else if (!this.#blockedPeers.delete(from)) return;
    else this.#recoveringPeers.set(from, { notice, untilTick: this.#ticks + RECOVERY_TICKS });
    this.#substituteHeartbeats(from, notice);
  }

  /** Call for a peer's report of a full link, and for a fragment, which shows it before a report can get through. */
  onFullLink(node: NodeId): void {
    this.#fullLinkUntilMs.set(node, this.#deps.env.monotonicMs() + FULL_LINK_VALID_MS);
  }

  isBusy(node: NodeId, nowMs: number): boolean {
    if (this.#blockedPeers.has(node) || this.#recoveringPeers.has(node)) return true;
    return nowMs < (this.#fullLinkUntilMs.get(node) ?? nowMs);
  }

  linkDown(node: NodeId): void {
    this.#fullLinkUntilMs.delete(node);
    this.#blockedPeers.delete(node);
    this.#recoveringPeers.delete(node);
  }

  /** Call this before the Raft core and the requests are ticked. Returns whether a long command ran on any node. */
  tick(): boolean {
    // A command that takes many iterations blocks no heartbeats. The notice is sent so that peers pause the timeouts
    // of the requests that wait behind it.
    for (const replica of this.#deps.replicas.values()) {
      if (!replica.leadsLongCommand) continue;
      this.#notify(false);
      break;
    }
    const wasBusy = this.#wasBusy || this.#blockedPeers.size > 0;
    this.#wasBusy = false;
    this.#ticks += 1;
    if (this.#ticks % SUBSTITUTE_TICKS > 0) return wasBusy;
    for (const [node, notice] of this.#blockedPeers) this.#substituteHeartbeats(node, notice);
    for (const [node, { notice, untilTick }] of this.#recoveringPeers) {
      if (this.#ticks >= untilTick) this.#recoveringPeers.delete(node);
      else this.#substituteHeartbeats(node, notice);
    }
    return wasBusy;
  }

  /**
   * Call after each tick of a group that is not quiescent. Arriving bytes do not show that their sender hears this node,
   * so it must also have sent a recent Raft message in the group's term. A follower sends those only in response, and a
   * leader only while a quorum responds.
   */
  substituteLateHeartbeats(replica: Replica, nowMs: number): void {
    for (const [node, last] of replica.lastMessages) {
      const isDue = last.ageTicks > 0 && last.ageTicks % SUBSTITUTE_TICKS === 0 && last.term === replica.term;
      if (isDue && nowMs < (this.#fullLinkUntilMs.get(node) ?? nowMs)) this.#substitute(node, replica);
      last.ageTicks += 1;
      if (last.ageTicks * TICK_MS > HINT_TIMEOUT_MS) replica.lastMessages.delete(node);
    }
  }

  #substituteHeartbeats(node: NodeId, { leads }: BusyNotice): void {
    const { replicas } = this.#deps;
    for (const { group, term } of leads) {
      const replica = replicas.get(group);
      if (replica?.term === term) this.#substitute(node, replica);
    }
    for (const replica of replicas.values()) if (replica.role === Role.leader) this.#substitute(node, replica);
  }

  #substitute(node: NodeId, replica: Replica): void {
    const { group, id, term, role, leader, stopped } = replica;
    const { raft, map } = this.#deps;
    const from = membersOf(map.current, group).find((member) => member.node === node)?.replica;
    if (from === undefined || stopped !== undefined || (role !== Role.leader && from !== leader)) return;
    // A partition can delay a notice. A leader that has since asked for votes in a later term has stepped down.
    if (from === leader && (replica.lastMessages.get(node)?.term ?? term) > term) return;
    coverageProbe("leadership: heartbeats of a busy node substituted");
    replica.leaderSilentTicks = 0;
    raft.step(group, encodeEmptyHeartbeat(from === leader ? "heartbeat" : "response", from, id, term));
  }
}
