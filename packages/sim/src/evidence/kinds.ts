/** What the run has injected, and whether its place then counts as failed. A quorum needs no failed place. */
const FAULTS = {
  // A host. A process that exits without a fault is a violation of its own.
  down: true,
  paused: true,
  /** The operating system has kept a real process from running. */
  stalled: true,
  "disk slow": true,
  "disk hung": true,
  "disk full": true,
  /** A fault has limited the disk's size, but some room is left. */
  "disk small": false,
  /** The disk may have lost acknowledged data. This lasts, although the node may go on serving. */
  "disk damaged": false,
  "slow applying": false,
  "clock wrong": false,
  "clock drifting": false,
  // A link, in one direction
  "link cut": true,
  "link slow": true,
  "link lossy": true,
  "connection broken": true,
  /** A fault has left a connection that delivers nothing, and its nodes have not closed it yet. */
  "connection stalled": true,
  "message lost": false,
  // A group
  /** A fault has paused its leader in a long command. */
  "leader busy": true,
  "group's messages lost": true,
} as const;

/** What the run has chosen for its whole length. */
const SETTINGS = [
  /** The host's engine is as slow as a failing disk. */
  "slow engine",
  // These describe the whole cluster.
  "small session limits",
  "small reply limits",
  "small room for replies",
  "small command limits",
  "small script limit",
  "small pipeline limit",
] as const;

/** What also happens in a healthy cluster. It can explain a particular reply, but never a wait or an outage. */
const CIRCUMSTANCES = [
  // A replica
  "leading",
  "elected",
  /** An election has begun, and may not have ended yet. */
  "term raised",
  "keys locked",
  /** It has stopped, or is being replaced by a snapshot. */
  "state given up",
  // A host
  /** The meta group has not recorded the node's start yet, so the node cannot check its clients. */
  "users not loaded",
  /** The node's map has no coordinator yet, for which every group of a new cluster must raise its level. */
  "cluster forming",
  "level not raised",
  "ceiling exceeded",
  "slots moving",
  // A proxy, whose name is the host of the place. A node that it uses is at the other end of the link.
  "node in use",
  "node changed",
  // Keys
  "slots handed over",
  "watch lost",
  "write without a session",
  /** The key is the script's SHA-1. */
  "script not loaded",
  // The whole cluster
  "FLUSHALL in flight",
  "SCRIPT FLUSH in flight",
] as const;

type FaultKind = keyof typeof FAULTS;
type InjectedKind = FaultKind | (typeof SETTINGS)[number];

/** Something that is read from the server's own state. It counts only as the result of an injected cause. */
export interface Symptom {
  readonly failsItsPlace: boolean;
  readonly causes: readonly [InjectedKind, ...InjectedKind[]];
  readonly at: "its host" | "any host";
  /** It may begin this long after a fault has ended. */
  readonly onsetMs: number;
  /** It counts for this long after a fault has ended. If its cause is a setting, this time runs from its own beginning. */
  readonly lastsMs: number;
}

const ABSENCES = [
  "down",
  "paused",
  "stalled",
  "disk slow",
  "disk hung",
  "disk full",
  "link cut",
  "link slow",
  "link lossy",
  "connection broken",
  "connection stalled",
  "group's messages lost",
] as const;

const LAG: Symptom = {
  failsItsPlace: false,
  causes: ["slow applying", "slow engine", "disk slow", "disk hung", "disk full"],
  at: "its host",
  onsetMs: 2_000,
  lastsMs: 20_000,
};
const CATCHING_UP: Symptom = { failsItsPlace: true, causes: ABSENCES, at: "any host", onsetMs: 5_000, lastsMs: 30_000 };
const BROKEN: Symptom = { ...LAG, failsItsPlace: true, causes: ["disk damaged", "disk full", "disk small"] };

type SymptomKind =
  | "starting"
  | "reports a full disk"
  | "replica stopped"
  | "replica vote-only"
  | "receiving a snapshot"
  | "needs a snapshot"
  | "lags in applying"
  | "outvoted by a laggard"
  | "leader overloaded"
  | "former leader lags"
  | "slow reads under locks";

const SYMPTOMS: Readonly<Record<SymptomKind, Symptom>> = {
  // A host
  /** A new node also waits for its peers. */
  starting: CATCHING_UP,
  /** A node notices free space only at its next check. */
  "reports a full disk": { ...BROKEN, causes: ["disk full", "disk small"], lastsMs: 10_000 },
  // A replica
  "replica stopped": BROKEN,
  "replica vote-only": BROKEN,
  "receiving a snapshot": CATCHING_UP,
  "needs a snapshot": CATCHING_UP,
  /** It still stores and votes. But a group cannot serve if all its working voters lag. */
  "lags in applying": LAG,
  /** Its log is shorter than that of a laggard which may not campaign yet. */
  "outvoted by a laggard": { ...LAG, at: "any host" },
  /**
   * It leads, and is slow with the entries of its own term, or holds writes back while its search indexes catch up. A
   * leader does not hand over for that.
   */
  "leader overloaded": LAG,
  /** It has led, and must apply its backlog to learn the outcome of its proposals. Its node's writes wait for that. */
  "former leader lags": LAG,
  /** It leads and holds locks, while its node reads rows from a slow engine. */
  "slow reads under locks": { ...LAG, causes: ["slow engine"] },
};

export type CauseKind = InjectedKind | (typeof CIRCUMSTANCES)[number] | SymptomKind;

type Kind = { readonly failsItsPlace: boolean } & (
  | { readonly origin: "fault" | "setting" | "circumstance" }
  | ({ readonly origin: "symptom" } & Symptom)
);

/** Every kind, and where it comes from. Only faults and settings are injected. */
export const KINDS: Readonly<Record<CauseKind, Kind>> = Object.fromEntries<Kind>([
  ...Object.entries(FAULTS).map(([kind, failsItsPlace]) => [kind, { origin: "fault", failsItsPlace }] as const),
  ...SETTINGS.map((kind) => [kind, { origin: "setting", failsItsPlace: false }] as const),
  ...CIRCUMSTANCES.map((kind) => [kind, { origin: "circumstance", failsItsPlace: false }] as const),
  ...Object.entries(SYMPTOMS).map(([kind, symptom]) => [kind, { origin: "symptom", ...symptom }] as const),
]) as Readonly<Record<CauseKind, Kind>>;

export const failsItsPlace = (kind: CauseKind): boolean => KINDS[kind].failsItsPlace;

/** Whether the replica counts for a quorum, but cannot serve as its leader. */
export const preventsLeading = (kind: CauseKind): boolean =>
  kind === "lags in applying" || kind === "outvoted by a laggard";
