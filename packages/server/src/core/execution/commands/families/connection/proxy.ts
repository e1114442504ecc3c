/** The commands with which `sherd proxy` uses a node, and the JSON in their replies (docs/inside/proxy.md). */

import { type ErrorReply, errorReply } from "../../machinery/replies/errors.ts";
import { defineCommand } from "../../machinery/spec/define.ts";
import type { CommandSpec } from "../../types.ts";

/** The reply to SHERD.VIEW. Later releases may add fields, but must keep these. */
export interface NodeView {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly mapVersion: number;
  /** The node has been in contact with the cluster since it started, so its map is recent. */
  readonly isMapCurrent: boolean;
  /** Why `/servingz` fails. It is empty if the node serves. */
  readonly notServing: readonly string[];
  /** The numbers of shards that the node leads, and of those for which it reaches no leader. */
  readonly shardsLed: number;
  readonly shardsWithoutLeader: number;
  readonly isReadOnly: boolean;
  readonly isStandby: boolean;
  readonly wasStandby: boolean;
  readonly isDemoted: boolean;
  readonly needsPassword: boolean;
  /** The node presents itself as a single Redis master. */
  readonly isSingleMaster: boolean;
  /** The cluster's `ordered-pipelines` is `yes`. */
  readonly isOrdered: boolean;
  /** It is left out for a connection that has not authenticated, and for one that knows this version of the map. */
  readonly topology?: Topology | undefined;
  /** The peers that have announced a long command, and may be silent without having failed. */
  readonly busyNodes: readonly string[];
  /** For each connection that was asked about: WAITS_FOR_NODE, or else the bytes that it has received. */
  readonly connections?: readonly number[] | undefined;
  /** The cluster's `ordered-pipelines` is `slot`. */
  readonly isOrderedBySlot: boolean;
  /** The node has a replica of some shard. */
  readonly hasReplicas: boolean;
  /** The node's room for connections. With `little`, it refuses lanes. */
  readonly room: "ample" | "little" | "none";
  /** It is left out during CLIENT PAUSE, and unless that command reaches all nodes. */
  readonly lanes?: LanesView | undefined;
  /** A proxy of 0.10.0 sends the options BOUNDED and SILENT of SHERD.ROUND only if this is true. */
  readonly hasRoundOptions: boolean;
  /** The node accepts a `ProxyReport` as the third argument. Only nodes that are too old for the proxy lack this field. */
  readonly takesReports: true;
}

/** What a proxy tells a node about itself with SHERD.VIEW, as JSON. Later releases may add fields, but must keep these. */
export interface ProxyReport {
  /** It is random, and changes with each start. */
  readonly id: string;
  /** The name of the proxy's host, and the addresses for clients as they are configured. */
  readonly host: string;
  readonly listen: string;
  readonly version: string;
  readonly uptimeMs: number;
  readonly clients: number;
  /** The clients that have stopped waiting for a reply since the start, and how long ago the last one has. */
  readonly timedOut: number;
  readonly timedOutAgoMs?: number | undefined;
  /** The SHA-256 of the CA file with which it verifies the nodes. */
  readonly caSha256?: string | undefined;
  /** It has a standby's URL, but reaches no node of the site that it does not use. */
  readonly missesOtherSite?: true;
}

const REPORT_CHARACTERS_MAX = 64;

/** Returns a text as a report may have it: short, and in printable ASCII. */
export function reportText(text: string): string {
  const short = text.length > REPORT_CHARACTERS_MAX ? `${text.slice(0, REPORT_CHARACTERS_MAX - 3)}...` : text;
  return short.replace(/[^ -~]/g, "?");
}

export interface LanesView {
  /** The leaders that the node reaches, as places in `sortedAddresses`. It is empty before authentication. */
  readonly leaders: readonly (readonly [shard: number, node: number])[];
  /** A client of this node uses MONITOR, and would miss the commands that go to other nodes. */
  readonly isMonitored: boolean;
  /** The node's setting `timeout`. */
  readonly timeoutSeconds: number;
}

/** A lane refuses a read whose reply is larger. */
export const LANE_REPLY_BYTES_MAX: number = 256 * 1024;

/** A lane's refusals, besides the MOVED of a follower. Proxies tell them apart by their texts, which must not change. */
export const LANE_REFUSALS: Readonly<Record<"otherShards" | "locked" | "largeReply", ErrorReply>> = {
  otherShards: errorReply("MOVED", "The request needs other shards than that of its lane"),
  locked: errorReply("MOVED", "A lane does not wait for a lock"),
  largeReply: errorReply("MOVED", "The reply is too large for a lane"),
};

/** The node is working on a command of the connection, or holds one. */
export const WAITS_FOR_NODE = -1;
/** The names of this many connections fit into one argument of a client that has not authenticated. */
export const VIEW_CONNECTIONS_MAX = 400;

export interface Topology {
  /** The RESP ports of all nodes. */
  readonly addresses: readonly { readonly host: string; readonly port: number }[];
  /** The owners of all slots, in ascending order. */
  readonly slots: readonly (readonly [from: number, to: number, shard: number])[];
}

/** Nodes list the addresses in no particular order, and the topology may come from another node than the leaders. */
export const sortedAddresses = (addresses: Topology["addresses"]): Topology["addresses"] =>
  [...addresses].sort((left, right) => {
    if (left.host === right.host) return left.port - right.port;
    return left.host < right.host ? -1 : 1;
  });

/** The reply to SHERD.VIA. Later releases may add fields, but must keep these. */
export interface ConnectionState {
  /** It is the first field, so that the proxy can tell this reply from any other. */
  readonly token: string;
  readonly clusterId: string;
  readonly nodeId: string;
  /** The name by which SHERD.VIEW finds this connection. */
  readonly connection: string;
  readonly isDemoted: boolean;
  /** The node has closed an earlier connection with this token on purpose, as for CLIENT KILL. */
  readonly wasClosed: boolean;
  readonly needsAuthentication: boolean;
  readonly resp: 2 | 3;
  readonly isSubscribed: boolean;
  readonly isMonitor: boolean;
  readonly isTracking: boolean;
  /** Whether the connection's own `ordered-pipelines` is `yes`. It is left out if the cluster's setting applies. */
  readonly isOrdered?: boolean | undefined;
  /** The client relies on a closed connection to learn that it may have missed messages. */
  readonly closesAtGap: boolean;
  /**
   * The commands, in latin1, that give a new connection this state after AUTH. They leave out subscriptions and MONITOR.
   * It is null if even other commands would behave differently there.
   */
  readonly restore: readonly (readonly string[])[] | null;
  /** The connection's own `ordered-pipelines` is `slot`. */
  readonly isOrderedBySlot: boolean;
  /** It is left out if the connection has no user, or a state that it cannot share with others. */
  readonly lane?: LaneState | undefined;
  /** The version of the node's cluster map, which has the users and the format level. */
  readonly mapVersion: number;
}

/** What a lane needs in order to run a client's commands. */
export interface LaneState {
  readonly user: string;
  /** The commands, in latin1, that give a lane this state after AUTH. */
  readonly setup: readonly (readonly string[])[];
  /** The client's name, for SHERD.FOR. */
  readonly name: string;
}

/** ACL rules do not apply to these commands. Their handlers check what the user may do. */
const OPEN_TO_ALL = { since: "", flags: ["noscript", "loading", "stale", "fast", "no_auth"] } as const;

export const proxyCommands: Readonly<
  Record<"view" | "via" | "for" | "round" | "openSlot" | "closeSlot" | "cancelSlot" | "await", CommandSpec>
> = {
  view: defineCommand("proxy", {
    ...OPEN_TO_ALL,
    name: "sherd.view",
    syntax: "SHERD.VIEW [known-map-version [connection,... [report]]]",
    summary:
      "Returns JSON that says whether the node serves and whether its cluster is writable. After authentication, it also has the nodes' addresses and the slots. For the named connections, it says whether a command is in progress. The report describes the proxy for `sherd status`, and is ignored before authentication.",
    arity: -1,
  }),
  via: defineCommand("proxy", {
    ...OPEN_TO_ALL,
    name: "sherd.via",
    syntax: "SHERD.VIA token [ADDRESS host:port] [PASSWORD] [WRITTEN] [SHARD shard] [ORDER <NO | SLOT>] [LANE shard]",
    summary:
      "Marks the connection as a proxy's, and returns its state as JSON. ADDRESS is shown as the client's. After PASSWORD, only users with a password are accepted. After WRITTEN, WAIT asks all shards, and after SHARD that one too. ORDER replaces the cluster's `ordered-pipelines`. After LANE, a request is refused with MOVED instead of being forwarded or coordinated.",
    arity: -2,
  }),
  for: defineCommand("proxy", {
    ...OPEN_TO_ALL,
    name: "sherd.for",
    syntax: "SHERD.FOR address-and-name",
    summary:
      "Names the client of a lane's next commands, for MONITOR and SLOWLOG. It needs SHERD.VIA, and has no reply.",
    arity: 2,
  }),
  round: defineCommand("proxy", {
    ...OPEN_TO_ALL,
    name: "sherd.round",
    syntax: "SHERD.ROUND [GUARD [WATCH-LOST key | JOINED]] [BOUNDED] [SILENT]",
    summary:
      "Starts a transaction that needs no permission and ignores WATCH. With GUARD it follows MULTI, and starts a failed transaction if MULTI was refused. With WATCH-LOST, the key counts as changed. JOINED says that the transaction combines several. With BOUNDED, it fails without effect if a command that may be long exceeds the limits of a logged read. With SILENT, it fails without effect if a script publishes.",
    arity: -1,
  }),
  openSlot: defineCommand("proxy", {
    ...OPEN_TO_ALL,
    name: "sherd.openslot",
    syntax: "SHERD.OPENSLOT slot base",
    summary: "Works like SHERD.OPEN on the slot's shard, for any user who may run some write command.",
    arity: 3,
  }),
  closeSlot: defineCommand("proxy", {
    ...OPEN_TO_ALL,
    name: "sherd.closeslot",
    syntax: "SHERD.CLOSESLOT slot session base",
    summary: "Works like SHERD.CLOSE on the slot's shard, for any user who may run some write command.",
    arity: 4,
  }),
  cancelSlot: defineCommand("proxy", {
    ...OPEN_TO_ALL,
    name: "sherd.cancelslot",
    syntax: "SHERD.CANCELSLOT slot session number [marker]",
    summary:
      "Uses up the number with a write that changes nothing, for any user who may run some write command. It returns 0, or the stored reply of the write that had the number. From format level 10 on, with a marker of 8 to 64 digits and lowercase letters, it returns an error that quotes the marker instead of 0.",
    arity: -4,
  }),
  await: defineCommand("connection", {
    name: "sherd.await",
    syntax: "SHERD.AWAIT waited-ms [RESUME] command [argument ...]",
    summary:
      "Waits like the blocking command, whose permissions it needs, but takes nothing. It returns null at the timeout, `attempt` and the arguments to send with SHERD.ONCE, " +
      "or `command` and the arguments in which `$` is resolved. RESUME says that an attempt has found nothing.",
    since: "",
    arity: -3,
    flags: ["readonly", "noscript", "fast", "skip_slowlog"],
    repliesAsync: true,
  }),
};
