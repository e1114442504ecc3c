import { META_GROUP } from "sherd/core/base";
import type { Anomaly, Circumstances } from "./incident.ts";
import type { Need } from "./needs.ts";

/** Why a request can be refused: because of faults, or because of what it is or does. */
export type Exposure =
  | "faults"
  | "level"
  | "size"
  | "ceiling"
  | "session"
  | "script length"
  | "script hash"
  | "search"
  | "snapshot";

/** `refused`: the request had no effect and never will. `unknown`: it may take effect at any later time, or never. */
export type Outcome = "refused" | "unknown";

export interface Row {
  /** A pattern of the error's whole text, or an anomaly. */
  readonly matches: RegExp | Anomaly;
  /** The row is only for the clients of nodes, or only for those of proxies. */
  readonly clientOf?: "node" | "proxy";
  /** What must be true of the client's own request. */
  readonly when?: (circumstances: Circumstances) => boolean;
  /** Only requests with this exposure can get the error. */
  readonly exposure: Exposure;
  /** Replaces the groups that the request needed. */
  readonly groups?: readonly number[];
  /** Any one of these is enough. */
  readonly needs: readonly [Need, ...Need[]];
  readonly outcome: Outcome;
}

type Table = Readonly<Record<string, Row>>;

/** A group must serve again once a quorum has worked for this long. */
const RECOVERY_MS = 5_000;
/** Nodes learn of each other's state within this time. */
const GOSSIP_MS = 1_000;
const EVER = Number.POSITIVE_INFINITY;

const need = (kinds: Need["kinds"], at: Need["at"], withinMs = 0): Need => ({ kinds, at, withinMs });

const OUTAGE = [
  need("failure", "quorum", RECOVERY_MS),
  need(["leader overloaded"], "leader", RECOVERY_MS),
  need(["former leader lags"], "group"),
  need(["message lost", "clock drifting"], "group", RECOVERY_MS),
] as const;
const PROXY_OUTAGE = [...OUTAGE, need("failure", "proxy", RECOVERY_MS)] as const;
const WRONG_CLOCK = need(["clock wrong", "clock drifting"], "anywhere", RECOVERY_MS);
const FULL_DISK = need(["disk full", "reports a full disk"], "irreplaceable leader", RECOVERY_MS);
const CEILING = need(["ceiling exceeded"], "leader", GOSSIP_MS);
const OLD_LEVEL = need(["level not raised"], "group", GOSSIP_MS);
const HANDOVER = need(["slots handed over"], "anywhere", RECOVERY_MS);
const EARLIER_HANDOVER = need(["slots handed over"], "anywhere", EVER);
const SMALL_PIPELINES = need(["small pipeline limit"], "anywhere");
const SMALL_SESSIONS = need(["small session limits", "small reply limits"], "anywhere");
const SMALL_ROOM = need(["small room for replies"], "anywhere");
const MISSED_MESSAGES = [need("failure", "group", RECOVERY_MS), need(["message lost"], "group", RECOVERY_MS)] as const;

const LEVEL_WAIT = "the newest level is not in force yet";
/** The commands of the workloads that have an effect, but cannot be numbered. */
const UNREPEATABLE: ReadonlySet<string | undefined> = new Set(["config", "ft.dropindex dd", "sherd.expiry"]);

const refusal = (matches: RegExp, exposure: Exposure, ...needs: Row["needs"]): Row => ({
  matches,
  exposure,
  needs,
  outcome: "refused",
});
/** A proxy must hide this error from its clients. */
const hidden = (row: Row): Row => ({ ...row, clientOf: "node" });
const inDoubt = (why: string, ...needs: Row["needs"]): Row => ({
  matches: new RegExp(`^INDETERMINATE .*${why}`),
  clientOf: "proxy",
  exposure: "faults",
  needs,
  outcome: "unknown",
});
const anomaly = (matches: Anomaly, outcome: Outcome, ...needs: Row["needs"]): Row => ({
  matches,
  exposure: "faults",
  needs,
  outcome,
});
const afterPause = (row: Row): Row => ({ ...row, clientOf: "proxy", when: (it) => it.hasPauseEnded === true });

const OF_NODES: Table = {
  outage: hidden(refusal(/^(CLUSTERDOWN|TRYAGAIN) /, "faults", ...OUTAGE)),
  "coordinator cut off from a shard": hidden(
    refusal(/^CLUSTERDOWN The request needs shard \d+/, "faults", need("failure", "leaders", RECOVERY_MS)),
  ),
  // A node leaves the repetition of a write in a client's session to that client, also after a leadership transfer.
  // It replies as soon as it has lost the old leader, which may be before the new one is elected.
  "new leader during a session's write": hidden({
    ...refusal(/^INDETERMINATE /, "session", need(["elected", "term raised"], "group")),
    when: ({ command }) => command === "sherd.once",
    outcome: "unknown",
  }),
  "new leader during a session's refusal": hidden({
    ...refusal(/^CLUSTERDOWN The leader could not take/, "session", need(["elected", "term raised"], "group")),
    when: ({ command }) => command === "sherd.once",
  }),
  "outage during a write": hidden({ ...refusal(/^INDETERMINATE /, "faults", ...OUTAGE), outcome: "unknown" }),
  "users not loaded": hidden({ ...refusal(/^LOADING /, "faults", ...OUTAGE), groups: [META_GROUP] }),
  "cluster forming": hidden(refusal(/^LOADING /, "faults", need("failure", "forming", RECOVERY_MS))),
  "map outdated": hidden({
    ...refusal(/^CLUSTERDOWN (Slots have moved|This node has not received the cluster map)/, "faults", ...OUTAGE),
    groups: [META_GROUP],
  }),
  "level not committed": refusal(new RegExp(`^ERR SHERD_LEVEL_NOT_YET: ${LEVEL_WAIT}`), "faults", ...OUTAGE),
  "wrong time": hidden(refusal(/^CLUSTERDOWN .*clocks/, "faults", WRONG_CLOCK)),
  "level being raised": hidden(refusal(/^(CLUSTERDOWN|TRYAGAIN) .*format level/, "faults", OLD_LEVEL)),
  "slots are moving": hidden(
    refusal(/^TRYAGAIN (Slots are moving|Some of the slots)/, "faults", need(["slots moving"], "anywhere"), HANDOVER),
  ),
  // The shard has forgotten the pipeline, or the node takes the refusal of a later write for a possible effect.
  "escalated write overtaken": hidden(
    refusal(/^TRYAGAIN The command had to wait/, "faults", SMALL_PIPELINES, OLD_LEVEL, FULL_DISK, CEILING),
  ),
  "memory for replies in use": hidden(
    refusal(/^TRYAGAIN the node's memory for large/, "faults", need(["small reply limits"], "anywhere")),
  ),
  "full disk": refusal(/^MISCONF /, "faults", FULL_DISK),
  ceiling: refusal(/^OOM /, "ceiling", CEILING),
  "level not raised": refusal(new RegExp(`^ERR SHERD_LEVEL_NOT_YET: (?!${LEVEL_WAIT})`), "level", OLD_LEVEL),
  "command too large": refusal(
    /^ERR SHERD_(TRANSACTION_TOO_COSTLY|VALUES_TOO_LARGE)/,
    "size",
    need(["small command limits"], "anywhere"),
  ),
  "script too long": refusal(
    /^ERR .*instructions, and nothing was done/,
    "script length",
    need(["small script limit"], "anywhere"),
  ),
  "script missing": refusal(
    /^NOSCRIPT /,
    "script hash",
    need(["script not loaded"], "key"),
    need(["SCRIPT FLUSH in flight"], "anywhere", EVER),
  ),
  "session lost or full": hidden(refusal(/^SESSION(UNKNOWN|FULL|LIMIT) /, "session", SMALL_SESSIONS)),
  "session left behind by a move": hidden({
    ...refusal(/^SESSIONUNKNOWN /, "session", EARLIER_HANDOVER),
    when: ({ hasSessionMoved }) => hasSessionMoved === true,
  }),
  "reply not kept": hidden({
    ...refusal(/^SESSIONACKED .*too large to be kept/, "session", need(["small reply limits"], "anywhere")),
    outcome: "unknown",
  }),
  "no room for the reply": hidden(refusal(/^SESSIONFULL the shard has no room/, "session", SMALL_ROOM)),
  "reply abandoned": hidden({
    ...refusal(/^SESSIONACKED .*while its session was idle/, "session", SMALL_ROOM),
    outcome: "unknown",
  }),
  "snapshot lost": refusal(
    /^SNAPSHOTLOST /,
    "snapshot",
    need(["down", "disk full", "reports a full disk", "state given up"], "group", EVER),
  ),
  "node cut off": hidden({
    ...anomaly("disconnect", "unknown", need("failure", "shards", RECOVERY_MS)),
    when: ({ closesWhenCutOff }) => closesWhenCutOff === true,
  }),
  "subscriber may have missed messages": {
    ...anomaly("disconnect", "unknown", ...MISSED_MESSAGES),
    when: ({ isSubscribed }) => isSubscribed === true,
  },
};

const OF_SEARCHES: Table = {
  "search timed out": refusal(/^Timeout limit /, "search", ...OUTAGE),
  "reply too large": refusal(/^ERR the reply exceeds/, "search", need(["small reply limits"], "anywhere")),
  "index failed": refusal(/^ERR the index has failed on the leader/, "search", need(["disk damaged"], "leader")),
  "cursor lost": {
    ...refusal(/^Cursor not found/, "search", need(["node changed", "down"], "proxy", RECOVERY_MS)),
    clientOf: "proxy",
  },
};

const UNSESSIONED = "its session was refused with";

const OF_PROXIES: Table = {
  "pause limit reached": afterPause(refusal(/^(CLUSTERDOWN|TRYAGAIN|LOADING) /, "faults", ...PROXY_OUTAGE)),
  "pause limit reached during a write": afterPause(inDoubt("", ...PROXY_OUTAGE)),
  "pause limit reached, client closed": afterPause(anomaly("disconnect", "unknown", ...PROXY_OUTAGE)),
  "subscriber's connection lost": {
    ...anomaly("disconnect", "unknown", need("failure", "proxy", RECOVERY_MS), need(["node changed"], "proxy")),
    clientOf: "proxy",
    when: ({ isSubscribed }) => isSubscribed === true,
  },
  "command cannot be repeated": { ...inDoubt("", ...PROXY_OUTAGE), when: ({ command }) => UNREPEATABLE.has(command) },
  "read lost with its round": {
    ...refusal(/^CLUSTERDOWN The reply was lost with those of the writes/, "faults", ...PROXY_OUTAGE),
    clientOf: "proxy",
  },
  // A node refuses the repetition of a write for these reasons without asking its session.
  "write in doubt met a full disk": inDoubt("the node replies MISCONF ", FULL_DISK),
  "write in doubt met the ceiling": inDoubt("the node replies OOM ", CEILING),
  "write in doubt met an old level": inDoubt("the node replies ERR SHERD_LEVEL_NOT_YET:", OLD_LEVEL),
  "write in doubt met moved keys": inDoubt("the node replies CROSSSLOT ", HANDOVER),
  "small session limits reached": inDoubt("the node replies SESSION(UNKNOWN|ACKED) ", SMALL_SESSIONS),
  "reply abandoned by a proxy": inDoubt("the node replies SESSIONACKED .*while its session was idle", SMALL_ROOM),
  "no session left": inDoubt(`${UNSESSIONED} SESSIONLIMIT `, SMALL_SESSIONS),
  "slot has moved": {
    ...inDoubt("the node replies SESSIONUNKNOWN ", EARLIER_HANDOVER),
    when: ({ hasSessionMoved }) => hasSessionMoved === true,
  },
};

const OF_HISTORIES: Table = {
  "watch ended": anomaly("aborted EXEC", "refused", need(["slots handed over", "watch lost"], "key")),
  // A new leader cannot tell whether an absent key has existed in between.
  "new leader during a watch": {
    ...anomaly("aborted EXEC", "refused", need(["elected"], "group")),
    when: ({ wasAbsent }) => wasAbsent === true,
  },
  // EXEC reads an absent key again, and takes an error for a change.
  "outage during a watch": {
    ...anomaly("aborted EXEC", "refused", ...OUTAGE),
    when: ({ wasAbsent }) => wasAbsent === true,
  },
  // A PUBLISH is acknowledged without a node that is silent, and a script's message takes another link to that node.
  "PUBLISH delayed": anomaly("PUBLISH overtaken", "unknown", need("failure", "publisher", RECOVERY_MS)),
  "write flushed": anomaly("lost write", "unknown", need(["FLUSHALL in flight"], "anywhere")),
  // Nothing can stop a write without a number on its way.
  "write without a session": anomaly("lost order", "unknown", need(["write without a session"], "key")),
};

const OF_REAL_CLIENTS: Table = {
  "node unreachable": hidden(anomaly("connection failure", "unknown", need("failure", "node", RECOVERY_MS))),
  "client gave up": hidden(anomaly("timeout", "unknown", ...OUTAGE)),
  // A job queue runs a job again if it could not record the job's end.
  "job repeated": hidden(anomaly("repeated job", "unknown", ...OUTAGE)),
  "job's lock lost": hidden(anomaly("lost lock", "unknown", ...OUTAGE)),
};

/** All that may ever be excused, by the name under which a summary counts it. */
export const EXCUSES: Table = { ...OF_NODES, ...OF_SEARCHES, ...OF_PROXIES, ...OF_HISTORIES, ...OF_REAL_CLIENTS };
