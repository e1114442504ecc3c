import { encodeCommand } from "@sherd/client/protocol";
import { RateLimitedLog, REQUEST_MS_MAX } from "../../base/index.ts";
import type { Network } from "../../env/index.ts";
import { type NodeView, sortedAddresses } from "../../execution/commands/index.ts";
import type { ProxyEnv, ProxySite } from "../options.ts";
import { type Address, addressText } from "../wire/index.ts";
import { Acknowledgements } from "./acknowledgements.ts";
import { type ChoiceOwner, NodeChoice } from "./node-choice.ts";
import { type Peer, type PeerOwner, Rank } from "./peer.ts";
import { Peers } from "./peers.ts";
import { SessionPool } from "./session-pool.ts";
import { SideRequest } from "./side-request.ts";

/** Retired sessions are collected for this long, so that one connection closes many. */
const CLOSE_INTERVAL_MS = 1_000;
/** A message names the problems of this many addresses. */
const ADDRESSES_SHOWN_MAX = 5;

export interface SiteListener extends Pick<PeerOwner, "report"> {
  /** The site uses another node, or none. */
  onNodeChange(site: Site, isGraceful: boolean): void;
  /** The seeds now lead to another cluster, as after a restore. */
  onReplaced(site: Site): void;
  onView(): void;
}

/** One cluster: its identity, its addresses, its state as a primary or standby, and the proxy's sessions there. */
export class Site implements ChoiceOwner, PeerOwner {
  readonly name: "primary" | "standby";
  readonly network: Pick<Network, "dial">;
  readonly report: () => string;
  readonly choice: NodeChoice = new NodeChoice(this);
  readonly peers: Peers = new Peers(this);
  readonly balanced: Set<string> = new Set();
  sessions: SessionPool = new SessionPool();
  /** The seeds, and the nodes of the latest map. */
  addresses: ReadonlyMap<string, Address>;
  /** The answer with the newest map. It is undefined until the site's cluster is known. */
  view: NodeView | undefined;
  knownVersion = -1;
  epoch = 0;
  /** The AUTH command of the client that has last opened a session, and so may close sessions. */
  sessionLogin: Uint8Array | undefined;
  readonly #seeds: ReadonlyMap<string, Address>;
  readonly #env: ProxyEnv;
  readonly #log: RateLimitedLog;
  readonly #listener: SiteListener;
  readonly #acknowledgements: Acknowledgements;
  /** The sorted addresses of the latest map, and those of the leaders by shard. */
  #nodes: readonly string[] = [];
  #leaders: ReadonlyMap<number, string | undefined> = new Map();
  readonly #configuredLogin: Uint8Array | undefined;
  /** The configured login, unless the site has refused it. */
  #ownLogin: Uint8Array | undefined;
  #clientLogin: Uint8Array | undefined;
  #closer: SideRequest | undefined;
  #sinceCloseMs = 0;

  constructor(name: Site["name"], { seeds, network, credentials }: ProxySite, env: ProxyEnv, listener: SiteListener) {
    this.name = name;
    this.network = network;
    this.report = listener.report;
    this.#seeds = new Map(seeds.map((seed) => [addressText(seed), seed]));
    this.addresses = this.#seeds;
    this.#env = env;
    this.#log = new RateLimitedLog(env);
    this.#listener = listener;
    this.#acknowledgements = new Acknowledgements(network);
    this.#configuredLogin = credentials && encodeCommand(["AUTH", credentials.user ?? "default", credentials.password]);
    this.#ownLogin = this.#configuredLogin;
  }

  get nodesKnown(): number {
    return this.#nodes.length;
  }

  get hasSeveralShards(): boolean {
    return this.sessions.hasSeveralShards;
  }

  get login(): Uint8Array | undefined {
    return this.#ownLogin ?? this.#clientLogin;
  }

  /** The logins that may be allowed to cancel a write. Without one, a connection has the user `default`. */
  get logins(): (Uint8Array | undefined)[] {
    return [...new Set([this.#ownLogin, this.#clientLogin, this.sessionLogin, undefined])];
  }

  /** Returns the shard's leader, as the site's node has last named it. */
  leaderOf(shard: number): Peer | undefined {
    const name = this.#leaders.get(shard);
    return name === undefined ? undefined : this.peers.use(name);
  }

  /** A client's command may have changed users or settings. Call this before the client gets the reply. */
  onAdministration(): void {
    this.epoch += 1;
    this.choice.current?.probe.ask();
  }

  /** The site's node answers, so `view` is recent. */
  get isReachable(): boolean {
    return (this.choice.current?.rank ?? Rank.unusable) > Rank.unusable;
  }

  /** Why no node serves, or undefined if one does. */
  get problem(): string | undefined {
    if (this.choice.isServing) return undefined;
    const reasons = this.peers.all.slice(0, ADDRESSES_SHOWN_MAX).map(({ name, problem }) => `${name}: ${problem}`);
    return `no node serves${reasons.length === 0 ? " yet" : ` (${reasons.join("; ")})`}`;
  }

  get hasSessionsToClose(): boolean {
    return this.choice.isServing && (this.sessions.hasRetired || this.#closer?.isDone === false);
  }

  tick(elapsedMs: number, silentMsMax: number): void {
    this.peers.tick(elapsedMs);
    this.#identify();
    this.choice.tick(elapsedMs);
    if ((this.choice.current?.silentMs ?? 0) > silentMsMax) this.choice.abandon();
    this.#acknowledgements.tick(elapsedMs);
    const { current, isServing } = this.choice;
    if (current !== undefined && isServing)
      this.#acknowledgements.sendDue(this.sessions, current.address, this.sessionLogin, this.#env.monotonicMs());
    this.#closer?.tick(elapsedMs);
    this.#sinceCloseMs += elapsedMs;
    if (this.#sinceCloseMs < CLOSE_INTERVAL_MS) return;
    this.#sinceCloseMs = 0;
    this.closeSessions(this.#env.monotonicMs());
  }

  /** Closes the retired sessions, and those that are idle for too long at `nowMs`. */
  closeSessions(nowMs: number): void {
    const { current, isServing } = this.choice;
    this.sessions.expire(nowMs);
    if (current === undefined || !isServing || !this.sessions.hasRetired || this.#closer?.isDone === false) return;
    // One attempt is enough, because a session that stays open expires by itself.
    const commands = [...(this.sessionLogin ? [this.sessionLogin] : []), ...this.sessions.takeRetired()];
    this.#closer = new SideRequest(this.network, current.address, commands, REQUEST_MS_MAX);
  }

  /** A client has authenticated with this AUTH command, so the proxy can use it too. */
  offerLogin(login: Uint8Array): void {
    this.#clientLogin = login;
    if (this.knownVersion < 0 && this.choice.current?.probe.login === undefined) this.choice.current?.probe.ask(login);
  }

  close(): void {
    this.peers.close();
    this.#closer?.close();
    this.#acknowledgements.close();
  }

  // --- For the peers and the choice of a node

  accepts({ clusterId }: NodeView): boolean {
    return clusterId === this.view?.clusterId;
  }

  random32(): number {
    return this.#env.random32();
  }

  onView(peer: Peer, view: NodeView): void {
    this.#identify();
    const { probe } = peer;
    const isCurrent = peer === this.choice.current;
    if (this.accepts(view) && (isCurrent || this.peers.isSearching)) {
      // A recovery from a lost quorum can lower the map's version, so the node in use is believed while it serves.
      if (view.mapVersion >= (this.view?.mapVersion ?? 0) || (isCurrent && this.choice.isServing)) this.#adopt(view);
      if (isCurrent) this.#learnLeaders(view);
      const { login } = this;
      // A node tells a connection that has not authenticated no addresses, and may close it.
      const needsLogin = isCurrent && view.needsPassword && view.isMapCurrent && probe.login === undefined;
      if (needsLogin && login !== undefined) probe.ask(login);
    }
    this.choice.review();
    this.#listener.onView();
  }

  onFailure(): void {
    this.#identify();
    this.choice.review();
  }

  onLoginRefused(peer: Peer, login: Uint8Array, error: string): void {
    // Another node may only have outdated users.
    if (peer !== (this.choice.current ?? peer)) return;
    if (login === this.#clientLogin) this.#clientLogin = undefined;
    if (login !== this.#ownLogin) return;
    this.#ownLogin = undefined;
    const message = "the cluster refuses the proxy's own user, so the proxy finds nodes with its clients' credentials";
    this.#env.log("warn", message, { site: this.name, error });
  }

  onChoice(previous: Peer | undefined, isGraceful: boolean): void {
    const { current } = this.choice;
    const view = current?.probe.view;
    const fields = { site: this.name, address: current?.name, previous: previous?.name };
    if (previous === undefined) this.#env.log("info", "the proxy has found a node", fields);
    else if (current === undefined) this.#env.log("error", "the proxy has no node", fields);
    else {
      const change = current === previous ? "connected to its node again" : "moved to another node";
      this.#env.log("warn", `the proxy has ${change}`, { ...fields, why: this.#whyLeft(previous) });
    }
    if (view?.isSingleMaster === false && view.isMapCurrent) {
      const message =
        "the node does not present itself as a single master, so some clients will refuse it or bypass the proxy; run `CONFIG SET resp-port-mode single`, and leave respPortMode and reportedRole unset on the nodes";
      this.#log.log(this.#env.monotonicMs(), "warn", "mode", message, fields);
    }
    if (view !== undefined) this.#learnLeaders(view);
    this.#acknowledgements.close();
    this.#listener.onNodeChange(this, isGraceful);
    // The choice is made between two questions, and the first answer had no credentials.
    if (this.knownVersion < 0) current?.probe.ask();
  }

  #whyLeft(peer: Peer): string {
    if (peer === this.choice.current) return "a connection to it was lost";
    return peer.view === undefined ? peer.problem : "another node is in a better state";
  }

  #learnLeaders({ mapVersion, lanes }: NodeView): void {
    const leaders = mapVersion === this.knownVersion ? lanes?.leaders : undefined;
    this.#leaders = new Map(leaders?.map(([shard, at]) => [shard, this.#nodes[at]]));
  }

  #adopt(view: NodeView): void {
    // A standby gets the users of its source only with its promotion.
    if (this.view?.isStandby === true && !view.isStandby) this.#ownLogin = this.#configuredLogin;
    this.view = view;
    if (view.topology === undefined) return;
    this.knownVersion = view.mapVersion;
    this.#nodes = sortedAddresses(view.topology.addresses).map(addressText);
    this.sessions.setSlots(view.topology.slots);
    this.addresses = new Map([
      ...this.#seeds,
      ...view.topology.addresses.map((one) => [addressText(one), one] as const),
    ]);
  }

  /**
   * Decides which cluster the site is. At the start, the seeds that answer must agree. Later, all seeds must lead to one
   * other cluster, so that an address that has been reused cannot capture the proxy during an outage.
   */
  #identify(): void {
    if (this.view !== undefined && this.isReachable) return;
    const seeds = [...this.#seeds.keys()].map((name) => this.peers.get(name));
    const probes = seeds.map((peer) => peer?.probe);
    const views = probes.flatMap((probe) =>
      probe?.failure === undefined && probe?.view?.isMapCurrent ? probe.view : [],
    );
    const [view] = views;
    if (view === undefined || this.accepts(view) || views.some(({ clusterId }) => clusterId !== view.clusterId)) return;
    if (this.view === undefined) {
      if (seeds.some((peer) => peer?.isPending !== false)) return;
      this.#adopt(view);
      // Without a login, the first choice would be among the seeds alone.
      if (view.needsPassword && this.#ownLogin) probes.find((probe) => probe?.view === view)?.ask(this.#ownLogin);
      return;
    }
    if (views.length < probes.length) return;
    const fields = { site: this.name, clusterId: view.clusterId, previous: this.view.clusterId };
    this.#env.log("warn", "all addresses of the URL now lead to another cluster, so the proxy uses that", fields);
    this.sessions = new SessionPool();
    this.addresses = this.#seeds;
    this.knownVersion = -1;
    this.#adopt(view);
    this.#listener.onReplaced(this);
    this.choice.abandon();
  }
}
