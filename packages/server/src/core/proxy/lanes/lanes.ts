import { encodeCommand } from "@sherd/client/protocol";
import type { RateLimitedLog } from "../../base/index.ts";
import type { ConnectionState, NodeView } from "../../execution/commands/index.ts";
import type { ProxyEnv } from "../options.ts";
import type { Peer, Site } from "../sites/index.ts";
import { IDLE_MS, retryDelayMs } from "../timing.ts";
import { errorKindOf, type Frame, isError, jsonOf, lineOf, newToken } from "../wire/index.ts";
import type { LaneIdentity } from "./identity.ts";
import { Lane } from "./lane.ts";

/**
 * A node makes a connection's reads and writes wait for each other, and admits scripts more slowly than other writes, so
 * each has lanes of its own. Writes that may be long count as scripts.
 */
export const LaneKind = { reads: 0, writes: 1, scripts: 2 } as const;
export type LaneKind = (typeof LaneKind)[keyof typeof LaneKind];
const KINDS = 3;

/** A request that has more commands or bytes is *deep*. Such requests have lanes of their own, so that they delay no small ones. */
const SMALL_COMMANDS_MAX = 16;
const SMALL_BYTES_MAX = 16 * 1024;
const LANES_PER_BUNDLE_MAX = 4;

/** The interchangeable lanes of one identity, shard, kind and depth. */
interface Bundle {
  readonly leader: Peer;
  lanes: Lane[];
  failures: number;
  retryAtMs: number;
}

/** The lanes of one identity. */
interface Group {
  readonly identity: LaneIdentity;
  readonly bundles: Map<number, Bundle>;
  /** One handshake runs at a time, so that a changed password causes one failed login rather than one for each lane. */
  isGreeting: boolean;
  /** The version of the map with which a node has refused the user. Only a change of users can help then. */
  refusedVersion: number | undefined;
  idleMs: number;
}

/** Opens and closes the proxy's lanes, all of which lead to one cluster. */
export class Lanes {
  readonly #env: ProxyEnv;
  readonly #log: RateLimitedLog;
  readonly #viaOptions: readonly string[];
  readonly #groups: Map<string, Group> = new Map();
  /** It includes the lanes to former leaders, until their requests have ended. */
  readonly #all: Set<Lane> = new Set();
  readonly #retired: WeakSet<Lane> = new WeakSet();
  /** It stands for the cluster, because a site gets a new pool when its cluster is replaced. */
  #sessions: Site["sessions"] | undefined;
  #sizeMax = 0;

  constructor(env: ProxyEnv, log: RateLimitedLog, requiresPassword: boolean) {
    this.#env = env;
    this.#log = log;
    this.#viaOptions = requiresPassword ? ["PASSWORD"] : [];
  }

  get size(): number {
    return this.#all.size;
  }

  /**
   * Returns a lane that can take the request now. If there is none, it may open one for later requests. `leader` must
   * have a view.
   */
  find(
    site: Site,
    identity: LaneIdentity,
    leader: Peer,
    { shard, kind, commands, bytes }: { shard: number; kind: LaneKind; commands: number; bytes: number },
  ): Lane | undefined {
    const group = this.#groupOf(site, identity);
    if (group === undefined) return undefined;
    const isDeep = commands > SMALL_COMMANDS_MAX || bytes > SMALL_BYTES_MAX;
    const bundle = this.#bundleOf(group, 2 * (shard * KINDS + kind) + Number(isDeep), leader);
    let best: Lane | undefined;
    let isAnyStalled = false;
    // Small requests fill one lane after the other, which saves the most system calls. Deep ones spread.
    for (const lane of bundle.lanes) {
      if (!lane.isUsable) isAnyStalled ||= !lane.isClosed;
      else if (lane.hasRoomFor(commands, bytes) && (best === undefined || (isDeep && lane.load < best.load)))
        best = lane;
    }
    if (!isAnyStalled && (best === undefined || (isDeep && best.load > 0))) this.#open(site, group, bundle, shard);
    return best;
  }

  /** `sizeMax` may change at any time, because lanes use only file descriptors that clients do not need. */
  tick(elapsedMs: number, sizeMax: number): void {
    this.#sizeMax = sizeMax;
    for (const lane of this.#all) {
      lane.tick(elapsedMs);
      const isUnwanted = lane.idleMs >= IDLE_MS || this.#retired.has(lane) || this.#all.size > sizeMax;
      if (isUnwanted && lane.load === 0) lane.close();
      if (lane.isClosed) this.#all.delete(lane);
    }
    for (const [key, group] of this.#groups) {
      group.idleMs += elapsedMs;
      if (group.idleMs >= IDLE_MS) this.#groups.delete(key);
    }
  }

  /** Closes all lanes, unless they lead to this site's cluster. Their requests in flight end without replies. */
  keepOnly(site: Site | undefined): void {
    if (site?.sessions === this.#sessions) return;
    const lanes = [...this.#all];
    this.#sessions = site?.sessions;
    this.#groups.clear();
    this.#all.clear();
    for (const lane of lanes) lane.close();
  }

  #groupOf({ sessions }: Site, identity: LaneIdentity): Group | undefined {
    this.#sessions ??= sessions;
    if (sessions !== this.#sessions) return undefined;
    let group = this.#groups.get(identity.key);
    if (group === undefined) {
      if (this.#groups.size >= this.#sizeMax) return undefined;
      group = { identity, bundles: new Map(), isGreeting: false, refusedVersion: undefined, idleMs: 0 };
      this.#groups.set(identity.key, group);
    }
    group.idleMs = 0;
    return group;
  }

  #bundleOf({ bundles }: Group, key: number, leader: Peer): Bundle {
    const known = bundles.get(key);
    if (known?.leader === leader) return known;
    for (const lane of known?.lanes ?? []) this.#retired.add(lane);
    const bundle = { leader, lanes: [], failures: 0, retryAtMs: 0 };
    bundles.set(key, bundle);
    return bundle;
  }

  #open(site: Site, group: Group, bundle: Bundle, shard: number): void {
    const env = this.#env;
    const view = bundle.leader.view as NodeView;
    if (group.isGreeting || group.refusedVersion === view.mapVersion || view.room !== "ample") return;
    if (this.#all.size >= this.#sizeMax || env.monotonicMs() < bundle.retryAtMs) return;
    bundle.lanes = bundle.lanes.filter(({ isClosed }) => !isClosed);
    if (bundle.lanes.length === LANES_PER_BUNDLE_MAX) return;
    const lane = new Lane(site, bundle.leader, env.defer);
    const via = encodeCommand(["SHERD.VIA", newToken(env), ...this.#viaOptions, "LANE", `${shard}`]);
    const greeting = [...group.identity.commands, via];
    for (const command of greeting) lane.send(command);
    lane.end(greeting.length, { onRequestEnd: ({ replies }) => this.#onGreeted(lane, replies, view, group, bundle) });
    group.isGreeting = true;
    bundle.lanes.push(lane);
    this.#all.add(lane);
  }

  #onGreeted(lane: Lane, replies: readonly Frame[], view: NodeView, group: Group, bundle: Bundle): void {
    const { user, commands } = group.identity;
    const error = replies.find(isError);
    const last = replies[commands.length];
    const state = last && jsonOf<ConnectionState>(last);
    const isLeader = state?.clusterId === view.clusterId && state.nodeId === view.nodeId && !state.isDemoted;
    group.isGreeting = false;
    if (error === undefined && isLeader && state.lane?.user === user) {
      lane.greeted = state;
      bundle.failures = 0;
      return;
    }
    bundle.failures += 1;
    lane.close();
    const nowMs = this.#env.monotonicMs();
    bundle.retryAtMs = nowMs + retryDelayMs(bundle.failures);
    if (error === undefined) return;
    if (errorKindOf(error) === "WRONGPASS") group.refusedVersion = view.mapVersion;
    const message = "a leader refuses a shared connection, so the user's commands take a slower path";
    this.#log.log(nowMs, "warn", "lane", message, { address: lane.leader.name, user, error: lineOf(error) });
  }
}
