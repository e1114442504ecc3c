import type { Env, Network } from "../env/index.ts";
import type { ProxyReport } from "../execution/commands/index.ts";

/** The most hedged requests in flight. Each takes a file descriptor. */
export const HEDGES_MAX = 64;

/** The most shared connections to leaders. One user needs about three for each shard. */
export const LANES_MAX = 512;

export interface ProxyLimits {
  /** Further clients are refused. A client that has disconnected counts until its writes have completed. */
  readonly clientsMax: number;
  /** If the buffers of all clients together exceed this, the client with the largest ones is disconnected. */
  readonly bufferBytesMax: number;
  /** How long a command is repeated before it fails. */
  readonly pauseMsMax: number;
}

/** A node has the same default for `maxclients`. The buffers have room for the largest reply. */
export const PROXY_LIMITS: ProxyLimits = { clientsMax: 10_000, bufferBytesMax: 1024 ** 3, pauseMsMax: 60_000 };

export type ProxyEnv = Pick<Env, "monotonicMs" | "random32" | "log"> & {
  /** Runs the work once the current event has been handled. */
  readonly defer: (work: () => void) => void;
  /** Runs the work after about a millisecond. */
  readonly soon: (work: () => void) => void;
};

/** One cluster. */
export interface ProxySite {
  /** The RESP ports of some of its nodes. The proxy finds the others. */
  readonly seeds: readonly { readonly host: string; readonly port: number }[];
  readonly network: Pick<Network, "dial">;
  /** The user with which the proxy finds nodes. The default is that of a recent client. */
  readonly credentials?: { readonly user?: string | undefined; readonly password: string } | undefined;
}

export type ProxyOptions = { readonly [limit in keyof ProxyLimits]?: number | undefined } & {
  /** How `sherd status` shows the proxy. */
  readonly identity: Pick<ProxyReport, "id" | "host" | "listen" | "version"> & {
    readonly caSha256?: () => string | undefined;
  };
  /** The addresses that the proxy listens on by name. Sentinel clients get the name, which a certificate may list. */
  readonly namedAddresses?: ProxySite["seeds"] | undefined;
  readonly site: ProxySite;
  /** The cluster to which the proxy moves when it is promoted. */
  readonly standby?: ProxySite | undefined;
  /** Clients may act only as users that have a password, even if the cluster has others. */
  readonly requiresPassword?: boolean | undefined;
  /** With false, all commands go through the proxy's node. */
  readonly routing?: boolean | undefined;
  /** It replaces the cluster's `ordered-pipelines` for the proxy's clients. */
  readonly orderedPipelines?: "no" | "slot" | undefined;
  /** The clients for which the process has file descriptors. Lanes use those that are left. */
  readonly socketsMax?: number | undefined;
};

export interface ProxyStatus {
  /** The proxy's node has answered within the last second, and it serves. */
  readonly isReady: boolean;
  /** Why the proxy is not ready. */
  readonly problem: string | undefined;
  /** The address of the node in use. */
  readonly node: string | undefined;
  readonly site: "primary" | "standby" | undefined;
  readonly nodesKnown: number;
  readonly clients: number;
  readonly blockedClients: number;
  /** The clients whose commands are being repeated, or have had no reply for 300 ms. Blocked clients do not count. */
  readonly pausedClients: number;
  /** For how long the most unlucky of those has waited. */
  readonly longestWaitMs: number;
  /** The writes in doubt that are being cancelled. */
  readonly cancellations: number;
  readonly sessions: number;
  readonly lanes: number;
  readonly bufferedBytes: number;
  /** Undefined until a node has answered. */
  readonly clusterNeedsPassword: boolean | undefined;
}

/** Totals since the start. */
export class ProxyCounts {
  connections = 0;
  rejectedConnections = 0;
  commands = 0;
  /** Commands that got their replies on lanes, and requests that were sent on one and then went home. */
  laneCommands = 0;
  laneFallbacks = 0;
  /** Commands for one shard that were sent together with those for others, because of `ordered-pipelines yes`. */
  orderedCommands = 0;
  /** Requests that were sent with a sequence number, not counting their repetitions. */
  rounds = 0;
  /** Attempts that failed and were followed by another. */
  repeats = 0;
  /** Requests that were also sent through another node, and those of them whose result came first. */
  hedges = 0;
  hedgesWon = 0;
  /** Connections to a node that were closed at their exchange's deadline. */
  timeouts = 0;
  /** Clients that have left with a write or a pop in flight, and the time for which they had waited. */
  abandoned = 0;
  abandonedWaitMs = 0;
  /** Clients that have left after a long wait for any reply, and the monotonic time at which the last one has. */
  timedOut = 0;
  lastTimedOutMs = 0;
  nodeChanges = 0;
  siteChanges = 0;
  /** Requests whose outcome stayed unknown. */
  indeterminate = 0;
  /** Requests that failed without effect after the longest pause. */
  expired = 0;
  /** Clients that were disconnected because a node closed them, or because they may have missed something. */
  closedClients = 0;
  /** Clients that were disconnected because of `bufferBytesMax`. */
  evictedClients = 0;
}
