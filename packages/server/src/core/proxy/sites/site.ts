import { encodeCommand } from "@sherd/client/protocol";
import { RateLimitedLog, REQUEST_MS_MAX } from "../../base/index.ts";
import type { Network } from "../../env/index.ts";
import { type NodeView, sortedAddresses } from "../../execution/commands/index.ts";
import type { ProxyEnv, ProxySite } from "../options.ts";
import { type Address, addressText } from "../wire/index.ts";
import { type ChoiceOwner, NodeChoice, PATIENCE_MS } from "./node-choice.ts";
import { type Peer, type PeerOwner, Peers } from "./peers.ts";
import { Probe, type ProbeOwner } from "./probe.ts";
import { SessionPool } from "./session-pool.ts";
import { SideRequest } from "./side-request.ts";

/** Retired sessions are collected for this long, so that one connection closes many. */
const CLOSE_INTERVAL_MS = 1_000;
/** A message names the problems of this many addresses. */
const ADDRESSES_SHOWN_MAX = 5;

export interface SiteListener {
  /** The site uses another node, or none. */
  onNodeChange(site: Site, isGraceful: boolean): void;
  /** The seeds now lead to another cluster, as after a restore. */
  onReplaced(site: Site): void;
  onView(): void;
}

/** One cluster: its identity, its addresses, its state as a primary or standby, and the proxy's sessions there. */
export class Site implements ProbeOwner, ChoiceOwner, PeerOwner {
  readonly name: "primary" | "standby";
  readonly network: Pick<Network, "dial">;
  readonly choice: NodeChoice = new NodeChoice(this);
  readonly peers: Peers = new Peers(this);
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
  /** The sorted addresses of the latest map, and those of the leaders by shard. */
  #nodes: readonly string[] = [];
  #leaders: ReadonlyMap<number, string | undefined> = new Map();
  #ownLogin: Uint8Array | undefined;
  #clientLogin: Uint8Array | undefined;
  #closer: SideRequest | undefined;
  #sinceCloseMs = 0;
  #ageMs = 0;

  constructor(name: Site["name"], { seeds, network, credentials }: ProxySite, env: ProxyEnv, listener: SiteListener) {
    this.name = name;
    this.network = network;
    this.#seeds = new Map(seeds.map((seed) => [addressText(seed), seed]));
    this.addresses = this.#seeds;
    this.#env = env;
    this.#log = new RateLimitedLog(env);
    this.#listener = listener;
    this.#ownLogin = credentials && encodeCommand(["AUTH", credentials.user ?? "default", credentials.password]);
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

  /** Returns the shard's leader, as the site's node has last named it. */
  leaderOf(shard: number): Peer | undefined {
    const name = this.#leaders.get(shard);
    return name === undefined ? undefined : this.peers.use(name);
  }

  /** A client's command may have changed users or settings. Call this before the client gets the reply. */
  onAdministration(): void {
    this.epoch += 1;
    this.choice.current?.ask();
  }

  /** The site's node answers, so `view` is recent. */
  get isReachable(): boolean {
    const { current, silentMs } = this.choice;
    return current !== undefined && current.failure === undefined && silentMs < PATIENCE_MS;
  }

  /** Why no node serves, or undefined if one does. */
  get problem(): string | undefined {
    const { isServing, current, candidates } = this.choice;
    if (isServing) return undefined;
    const probes = candidates.size > 0 || current === undefined ? [...candidates.values()] : [current];
    const reasons = probes.slice(0, ADDRESSES_SHOWN_MAX).map((probe) => `${probe.name}: ${this.#problemOf(probe)}`);
    return `no node serves${reasons.length === 0 ? " yet" : ` (${reasons.join("; ")})`}`;
  }

  #problemOf({ failure, earlierFailure, view, silentMs }: Probe): string {
    if (failure !== undefined) return failure;
    if (view === undefined && earlierFailure !== undefined && silentMs < PATIENCE_MS) return earlierFailure;
    if (view === undefined || silentMs >= PATIENCE_MS) return "it does not answer";
    if (!this.accepts(view)) return `it belongs to the cluster ${view.clusterId}, and other addresses to another`;
    return `it reports ${view.notServing.join(", ") || "an outdated map"}`;
  }

  get hasSessionsToClose(): boolean {
    return this.choice.isServing && (this.sessions.hasRetired || this.#closer?.isDone === false);
  }

  tick(elapsedMs: number, silentMsMax: number): void {
    this.#ageMs += elapsedMs;
    this.#identify();
    this.choice.tick(elapsedMs);
    if (this.choice.silentMs > silentMsMax) this.choice.abandon();
    this.peers.tick(elapsedMs);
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
    if (this.knownVersion < 0 && this.choice.current?.login === undefined) this.choice.current?.ask(login);
  }

  close(): void {
    this.choice.current?.close();
    this.choice.endSearch();
    this.peers.close();
    this.#closer?.close();
  }

  // --- For the probes and the choice of a node

  openProbe(address: Address, earlierFailure?: string): Probe {
    return new Probe(this.network, address, this, earlierFailure);
  }

  accepts({ clusterId }: NodeView): boolean {
    return clusterId === this.view?.clusterId;
  }

  random32(): number {
    return this.#env.random32();
  }

  onView(probe: Probe, view: NodeView): void {
    this.#identify();
    const isCurrent = probe === this.choice.current;
    if (this.accepts(view)) {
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

  onLoginRefused(login: Uint8Array, error: string): void {
    if (login === this.#clientLogin) this.#clientLogin = undefined;
    if (login !== this.#ownLogin) return;
    this.#ownLogin = undefined;
    const message = "the cluster refuses the proxy's own user, so the proxy finds nodes with its clients' credentials";
    this.#env.log("warn", message, { site: this.name, error });
  }

  onChoice(previous: Probe | undefined, isGraceful: boolean): void {
    const { current } = this.choice;
    const fields = { site: this.name, address: current?.name, previous: previous?.name };
    if (previous === undefined) this.#env.log("info", "the proxy has found a node", fields);
    else if (current === undefined) this.#env.log("error", "the proxy has no node", fields);
    else {
      const change = current.name === previous.name ? "connected to its node again" : "moved to another node";
      this.#env.log("warn", `the proxy has ${change}`, { ...fields, why: this.#whyLeft(previous) });
    }
    if (current?.view?.isSingleMaster === false && current.view.isMapCurrent) {
      const message =
        "the node does not present itself as a single master, so some clients will refuse it or bypass the proxy; use the preset redis, or respPortMode: single with the default reportedRole";
      this.#log.log(this.#env.monotonicMs(), "warn", "mode", message, fields);
    }
    if (current?.view !== undefined) this.#learnLeaders(current.view);
    this.#listener.onNodeChange(this, isGraceful);
    // The choice is made between two questions, and the first answer had no credentials.
    if (this.knownVersion < 0) current?.ask();
  }

  #whyLeft({ view, silentMs, failure }: Probe): string {
    if (silentMs >= PATIENCE_MS) return "it does not answer";
    if (view !== undefined && view.notServing.length > 0) return `it reports ${view.notServing.join(", ")}`;
    return failure as string;
  }

  #learnLeaders({ mapVersion, lanes }: NodeView): void {
    const leaders = mapVersion === this.knownVersion ? lanes?.leaders : undefined;
    this.#leaders = new Map(leaders?.map(([shard, at]) => [shard, this.#nodes[at]]));
  }

  #adopt(view: NodeView): void {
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
    const probes = [...this.#seeds.keys()].map((name) => this.choice.candidates.get(name));
    const views = probes.flatMap((probe) =>
      probe?.failure === undefined && probe?.view?.isMapCurrent ? probe.view : [],
    );
    const [view] = views;
    if (view === undefined || this.accepts(view) || views.some(({ clusterId }) => clusterId !== view.clusterId)) return;
    if (this.view === undefined) {
      const isComplete = probes.every((probe) => probe?.view !== undefined || probe?.failure !== undefined);
      if (!isComplete && this.#ageMs < PATIENCE_MS) return;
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
