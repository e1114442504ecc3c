import { RateLimitedLog } from "../../base/index.ts";
import type { ProxyCounts, ProxyEnv, ProxyOptions } from "../options.ts";
import { PATIENCE_MS, RETRY_MS_MAX } from "../timing.ts";
import { Overflow } from "./overflow.ts";
import type { Peer } from "./peer.ts";
import type { Probe } from "./probe.ts";
import { Site, type SiteListener } from "./site.ts";
import type { Target } from "./target.ts";

/**
 * What a new target means for the clients' connections:
 * - `graceful`: the previous node still answers.
 * - `abrupt`: it does not.
 * - `dataLost`: the new cluster may lack writes that the clients have seen.
 */
export type Change = "graceful" | "abrupt" | "dataLost";

interface SitesOwner extends Pick<SiteListener, "report"> {
  readonly onChange: (change: Change) => void;
}

/** Returns the target for the peer's node, which is one of `known` if possible. */
function targetOf(site: Site, peer: Peer, known: readonly (Target | undefined)[]): Target | undefined {
  const nodeId = peer.probe.view?.nodeId;
  if (nodeId === undefined) return undefined;
  return known.find((each) => each?.peer === peer && each.nodeId === nodeId) ?? { site, peer, nodeId };
}

const isWritable = (site: Site): boolean => site.isReachable && site.view?.isReadOnly === false;

/** The site has handed over to another, or is waiting to take over. An operator's `read-only` alone does not say so. */
const isPassive = ({ view }: Site): boolean => view !== undefined && (view.isDemoted || view.isStandby);

/** The primary site and its standby, if there is one. Follows a promotion, but never makes one. */
export class Sites implements SiteListener {
  readonly all: readonly Site[];
  /** The site in use. */
  active: Site | undefined;
  /** Undefined while no node answers, and during a switch of sites. */
  target: Target | undefined;
  /** The node through which a hedged request has just won. New connections go there, unless their client is pinned. */
  detour: Target | undefined;
  readonly overflow: Overflow;
  readonly report: () => string;
  /** Since when no node has served. It is infinite while one does. */
  downSinceMs: number;
  readonly #env: ProxyEnv;
  readonly #log: RateLimitedLog;
  readonly #counts: ProxyCounts;
  readonly #onChange: (change: Change) => void;
  #ageMs = 0;
  /** The other site has been seen as a standby since the proxy last used it, so becoming writable is a promotion. */
  #hasOtherBeenPassive = false;
  #hasSwitched = false;
  /** For how long no node of the other site has answered. */
  #otherSilentMs = 0;
  /** For how long the other site has been promoted while this one is read-only but not demoted. */
  #switchingMs = 0;
  /** The node that has last been chosen for a hedged request. */
  #spare: Target | undefined;
  /** For how long the proxy's node must still be healthy until the detour ends. A leader without a quorum steps down sooner. */
  #detourLeftMs = 0;
  /** The clients of a former detour have not been told yet. */
  #hasDetourEnded = false;

  constructor(env: ProxyEnv, { site, standby }: ProxyOptions, counts: ProxyCounts, { report, onChange }: SitesOwner) {
    this.report = report;
    this.#env = env;
    this.#log = new RateLimitedLog(env);
    this.#counts = counts;
    this.#onChange = onChange;
    this.overflow = new Overflow(() => env.random32());
    const primary = new Site("primary", site, env, this);
    this.all = standby === undefined ? [primary] : [primary, new Site("standby", standby, env, this)];
    this.active = standby === undefined ? primary : undefined;
    this.downSinceMs = env.monotonicMs();
    for (const { choice } of this.all) choice.review();
  }

  /** READONLY may mean that a switch of sites has begun, so writes are held. */
  get hasStandby(): boolean {
    return this.all.length > 1;
  }

  /** The proxy would not notice a promotion. */
  get missesOtherSite(): boolean {
    return this.#otherSilentMs > 2 * PATIENCE_MS;
  }

  /** The node for a request that may use any. */
  get route(): Target | undefined {
    return this.detour ?? this.target;
  }

  /** Returns the probe of a client's home, unless that is on a detour or a former node. */
  probeOf(home: Target | undefined): Probe | undefined {
    return home === this.target || this.overflow.use(home) !== undefined ? home?.peer.probe : undefined;
  }

  /** Returns another node of the same site that answers, like `NodeChoice.spare`. */
  alternativeTo(slow: Target, mayLackLeader: boolean): Target | undefined {
    const { target, detour } = this;
    if (target?.site !== slow.site) return undefined;
    if (slow !== target && target.peer.isHealthy) return target;
    const peer = target.site.choice.spare(mayLackLeader);
    if (peer === undefined || peer.view?.nodeId === slow.nodeId) return undefined;
    this.#spare = targetOf(target.site, peer, [detour, this.#spare]);
    return this.#spare;
  }

  onHedgeWon(winner: Target): void {
    const { target, detour } = this;
    if (winner !== target && winner !== this.#spare) return;
    this.detour = winner === target ? undefined : winner;
    this.#detourLeftMs = RETRY_MS_MAX;
    this.#hasDetourEnded ||= detour !== undefined && detour !== this.detour;
    if (detour !== undefined || this.detour === undefined) return;
    const fields = { address: winner.peer.name, slow: target?.peer.name };
    this.#log.log(
      this.#env.monotonicMs(),
      "warn",
      "detour",
      "a request had no reply, and another node has answered it",
      fields,
    );
  }

  #tickDetour(elapsedMs: number): void {
    const { detour } = this;
    if (detour !== undefined) {
      const { choice } = detour.site;
      if (choice.current?.isHealthy === true) this.#detourLeftMs -= elapsedMs;
      if (this.#detourLeftMs <= 0 || detour.peer.view === undefined) this.detour = undefined;
      else choice.keepSpare(detour.peer);
    }
    if (!this.#hasDetourEnded && this.detour === detour) return;
    this.#hasDetourEnded = false;
    this.#onChange("graceful");
  }

  /** Why the proxy cannot serve, or undefined if it can. */
  get problem(): string | undefined {
    const { active, all } = this;
    if (active === undefined && all.every(isWritable))
      return "both sites are writable, so the proxy serves neither; make the outdated one a standby, or remove its URL";
    if (active === undefined)
      return `no site is known to be the primary (${all.map((site) => `${site.name}: ${site.problem ?? "it is not promoted"}`).join("; ")})`;
    if (active.problem !== undefined || this.target !== undefined) return active.problem;
    const other = this.#other;
    const state = other?.isReachable === false ? `cannot be reached: ${other.problem}` : "is not promoted yet";
    return `the site has handed over, and the other ${state}`;
  }

  tick(elapsedMs: number, pauseMsMax: number): void {
    this.#ageMs += elapsedMs;
    for (const site of this.all) site.tick(elapsedMs, pauseMsMax);
    this.#switchingMs = this.#isSwitching ? this.#switchingMs + elapsedMs : 0;
    this.onView();
    this.#tickDetour(elapsedMs);
    if (this.overflow.tick(elapsedMs)) this.#onChange("abrupt");
    const nowMs = this.#env.monotonicMs();
    const isServing = this.target !== undefined && this.active?.choice.isServing === true;
    this.downSinceMs = isServing ? Number.POSITIVE_INFINITY : Math.min(this.downSinceMs, nowMs);
    if (nowMs - this.downSinceMs > 2 * PATIENCE_MS)
      this.#log.log(nowMs, "warn", "down", `clients are waiting, because ${this.problem}`, {});
    this.#watchOtherSite(elapsedMs, nowMs);
  }

  #watchOtherSite(elapsedMs: number, nowMs: number): void {
    const other = this.#other;
    this.#otherSilentMs = other?.isReachable === false ? this.#otherSilentMs + elapsedMs : 0;
    if (other === undefined || !this.missesOtherSite) return;
    const message = `the proxy cannot reach the other site, and would not follow its promotion: ${other.problem}`;
    this.#log.log(nowMs, "warn", "other", message, { site: other.name });
  }

  // --- Events of the sites

  onView(): void {
    const other = this.#other;
    if (this.active === undefined) this.active = this.#firstSite();
    else if (other !== undefined) this.#followPromotion(this.active, other);
    if ((this.target !== undefined) !== this.#mayServe) this.#retarget("graceful");
  }

  onNodeChange(site: Site, isGraceful: boolean): void {
    if (site !== this.active) return;
    if (this.target !== undefined) this.#counts.nodeChanges += 1;
    this.#retarget(isGraceful ? "graceful" : "abrupt");
  }

  onReplaced(site: Site): void {
    if (site !== this.active) this.#hasOtherBeenPassive = false;
    else {
      if (this.hasStandby) this.active = undefined;
      this.#setTarget(undefined, "dataLost");
    }
  }

  get #other(): Site | undefined {
    return this.active && this.all.find((site) => site !== this.active);
  }

  /** Once the other site may accept writes, a read from this one could be stale. */
  get #mayServe(): boolean {
    const { active } = this;
    return active?.choice.current !== undefined && !(this.hasStandby && (isPassive(active) || this.#isSwitching));
  }

  get #isSwitching(): boolean {
    const other = this.#other;
    return other !== undefined && this.active?.view?.isReadOnly === true && this.#isPromoted(other);
  }

  #retarget(change: Change): void {
    const { active: site } = this;
    const peer = this.#mayServe ? site?.choice.current : undefined;
    // If the proxy moves to the node of its detour, the connections that are there stay.
    this.#setTarget(site && peer && targetOf(site, peer, [this.detour]), change);
  }

  #setTarget(target: Target | undefined, change: Change): void {
    if (target?.site !== this.target?.site) this.overflow.clear();
    this.target = target;
    this.detour = undefined;
    this.#spare = undefined;
    this.#onChange(change);
  }

  /** At the start, the proxy waits for both sites to answer, but for an unreachable one only briefly. */
  #firstSite(): Site | undefined {
    const [primary, standby] = this.all as [Site, Site];
    if (!this.all.every(({ isReachable }) => isReachable) && this.#ageMs < 2 * PATIENCE_MS) return undefined;
    if (!isWritable(standby)) return primary.isReachable && !isPassive(primary) ? primary : undefined;
    // A writable cluster that has never been a standby may be an empty one that is about to become it.
    const hasTakenOver = standby.view?.wasStandby === true ? !isWritable(primary) : isPassive(primary);
    return hasTakenOver ? standby : undefined;
  }

  /** A lost site that returns is writable too, but has not been promoted. */
  #isPromoted(other: Site): boolean {
    const active = this.active as Site;
    if (!isWritable(other)) return false;
    if (this.#hasOtherBeenPassive || isPassive(active)) return true;
    return !this.#hasSwitched && other.view?.wasStandby === true && active.view?.wasStandby === false;
  }

  #followPromotion(active: Site, other: Site): void {
    this.#hasOtherBeenPassive ||= other.isReachable && isPassive(other);
    if (!this.#isPromoted(other)) {
      if (!isWritable(other) || !isWritable(active)) return;
      const message = "both sites are writable; the proxy stays, but other clients may write to the other site";
      return this.#log.log(this.#env.monotonicMs(), "error", "both", message, { site: active.name });
    }
    const isPlanned = active.view?.isReadOnly === true;
    // Without a demotion, other proxies need a moment to see the promotion and to stop reading from this site.
    if (isPlanned && !isPassive(active) && this.#switchingMs < PATIENCE_MS) return;
    const why = isPlanned
      ? "a planned switch"
      : "the previous site was not fenced, so writes may be lost and all clients are closed";
    this.#env.log("warn", "the proxy has moved to the promoted site", { site: other.name, why });
    this.#counts.siteChanges += 1;
    this.active = other;
    this.#hasOtherBeenPassive = false;
    this.#hasSwitched = true;
    this.#retarget(isPlanned ? "graceful" : "dataLost");
  }
}
