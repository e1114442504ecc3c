/**
 * What can be wrong, and whether its place then counts as failed. A quorum needs no failed place. The other kinds can
 * explain the error of a single request, but no outage.
 */
const FAILS_ITS_PLACE = {
  // A host
  down: true,
  starting: true,
  paused: true,
  /** The operating system has kept a real process from running. */
  stalled: true,
  "disk slow": true,
  "disk hung": true,
  "disk full": true,
  /** The disk may have lost acknowledged data. This lasts, although the node may go on serving. */
  "disk damaged": false,
  /** The meta group has not recorded the node's start yet, so the node cannot check its clients. */
  "users not loaded": false,
  "clock wrong": false,
  "clock drifting": false,
  // A link, in one direction
  "link cut": true,
  "link slow": true,
  "link lossy": true,
  "connection broken": true,
  /** A fault has left a connection that delivers nothing, and its node has not closed it yet. */
  "connection stalled": true,
  "message lost": false,
  // A replica
  "replica stopped": true,
  "replica vote-only": true,
  "receiving a snapshot": true,
  "needs a snapshot": true,
  /** It still stores and votes. But a group cannot serve if all its working voters lag. */
  "lags in applying": false,
  /** Its log is shorter than that of a laggard which may not campaign yet. */
  "outvoted by a laggard": false,
  /**
   * It leads, and is slow with the entries of its own term, or holds writes back while its search indexes catch up. A
   * leader does not hand over for that.
   */
  "leader overloaded": false,
  /** It has led, and must apply its backlog to learn the outcome of its proposals. Its node's writes wait for that. */
  "former leader lags": false,
  /** It leads and holds locks, while its node reads rows from an engine that is as slow as a failing disk. */
  "slow reads under locks": false,
  // A group
  "leader busy": true,
  "group's messages lost": true,
  // The remaining kinds are no faults, but `excuses/` needs them too. These describe a replica.
  leading: false,
  elected: false,
  /** An election has begun, and may not have ended yet. */
  "term raised": false,
  "keys locked": false,
  // These describe a host.
  "level not raised": false,
  "no coordinator": false,
  "ceiling exceeded": false,
  "slots moving": false,
  // These describe a proxy, whose name is the host of the place. A node that it uses is at the other end of the link.
  "node in use": false,
  "node changed": false,
  // These describe keys.
  "slots handed over": false,
  "watch lost": false,
  "write without a session": false,
  /** The key is the script's SHA-1. */
  "script not loaded": false,
  // These describe the whole cluster.
  "FLUSHALL in flight": false,
  "SCRIPT FLUSH in flight": false,
  "small session limits": false,
  "small reply limits": false,
  "small room for replies": false,
  "small command limits": false,
  "small script limit": false,
  "small pipeline limit": false,
} as const;

export type CauseKind = keyof typeof FAILS_ITS_PLACE;

export const failsItsPlace = (kind: CauseKind): boolean => FAILS_ITS_PLACE[kind];

/** Whether the replica counts for a quorum, but cannot serve as its leader. */
export const preventsLeading = (kind: CauseKind): boolean =>
  kind === "lags in applying" || kind === "outvoted by a laggard";
