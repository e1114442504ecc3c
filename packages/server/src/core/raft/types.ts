/**
 * The interface of the Raft core (raft-rs in WebAssembly).
 *
 * The binding, `RaftCore`, appends commands to one buffer. `exec` passes the buffer to the module in one call and
 * reports the results to a `RaftEvents`.
 *
 * The bytes of entries and messages in those events are views into a copy of the module's output. That copy is never
 * written again, so the receiver may retain them. However, one view keeps the whole copy alive, with all its messages
 * and entries (small outputs share a 64 KiB buffer). The receiver must therefore copy data that outlives a write or a
 * send, such as a value in the store.
 */
import { counterStart, type GroupId, type Index, index, type ReplicaId, type Term, term } from "../base/index.ts";

/** The EntryType of raft-rs. */
export const EntryKind = { normal: 0, confChange: 1, confChangeV2: 2 } as const;
export type EntryKind = (typeof EntryKind)[keyof typeof EntryKind];

export interface HardState {
  readonly term: Term;
  /** The replica that received the vote of this term, or 0 if no vote was cast. */
  readonly vote: ReplicaId;
  readonly commit: Index;
}

export interface ConfState {
  readonly voters: readonly ReplicaId[];
  readonly learners: readonly ReplicaId[];
  /** Non-empty only in a joint configuration (Raft thesis, section 4.3). */
  readonly votersOutgoing: readonly ReplicaId[];
  readonly learnersNext: readonly ReplicaId[];
  readonly autoLeave: boolean;
}

export interface Entry {
  readonly index: Index;
  readonly term: Term;
  readonly kind: EntryKind;
  /** The payload. It is empty in the no-op entry that a new leader appends. */
  readonly data: Uint8Array;
}

/** The position at which the log of a newly bootstrapped group starts. No earlier entry ever existed. */
export const BOOTSTRAP: { readonly index: Index; readonly term: Term } = {
  get index() {
    return index(1 + counterStart("Raft index", 200, 2 ** 40));
  },
  get term() {
    return term(1 + counterStart("Raft term", 4));
  },
};

/** The recovered state with which a group is opened. */
export interface GroupStart {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly hardState: HardState;
  readonly confState: ConfState;
  /** The state machine's applied index. */
  readonly applied: Index;
  /**
   * The position just before the first entry that the log still has.
   *
   * A bootstrapped group starts at index 1, term 1 (`BOOTSTRAP`), never at 0. If the log started at 0, a new replica
   * could replay it from an empty configuration. Starting after 1 forces the leader to send a snapshot, which contains
   * the configuration. A new replica that waits for its snapshot starts with all positions at 0 and an empty
   * configuration.
   */
  readonly truncated: { readonly index: Index; readonly term: Term };
  /** The terms of the retained entries in (truncated, last], run-length encoded as the first index of each term. */
  readonly termRuns: readonly { readonly first: Index; readonly term: Term }[];
  readonly last: Index;
  /**
   * The end of the log, without gaps. It has no applied entry, and all entries after the commit index. Only these are
   * delivered as committed, so the caller must apply the earlier ones as if it had received and released them.
   */
  readonly entries: readonly Entry[];
  /** The index of the last membership change between the applied index and `entries`, if there is one. */
  readonly lastReleasedChange?: Index | undefined;
}

export const Role = { follower: 0, candidate: 1, leader: 2, preCandidate: 3 } as const;
export type Role = (typeof Role)[keyof typeof Role];

/** The reason why a proposal or read was dropped. A dropped proposal never entered the log, so it has no effect. */
export const DropReason = {
  /** This replica is not the leader or, for reads, has not yet committed an entry in its term. */
  notLeader: 0,
  /** A leadership transfer is in progress. */
  transferring: 1,
  /** The group's limit on uncommitted bytes, or the node's limit on entries in memory, has been reached. */
  full: 2,
  /** Another membership change has not been applied yet. */
  changePending: 3,
  /** The group is not open in this Raft core. */
  unknownGroup: 4,
  /** The membership change is invalid for the current configuration. */
  invalidChange: 5,
} as const;
export type DropReason = (typeof DropReason)[keyof typeof DropReason];

/** One Ready of raft-rs for one group. Each `exec` produces at most one per group. */
export interface Ready {
  readonly group: GroupId;
  /**
   * The caller must pass this number to `persisted` once this Ready's write and all earlier writes of the group are
   * durable, and then send `messagesAfterPersist`. Numbers must be reported in order, and reporting one also covers all
   * earlier ones. The numbers increase but are not consecutive.
   */
  readonly number: number;
  /**
   * Present if the term, vote or commit index changed. If only the commit index changed, `mustSync` is false and the
   * state is saved with the next write.
   */
  readonly hardState: HardState | undefined;
  /** The entries to append. They replace any existing entries from the first one's index on. */
  readonly entries: readonly Entry[];
  /**
   * The position of a snapshot to install before appending `entries`. Its rows have already been received (see
   * `SnapshotReceiver`), and its configuration is already in effect. `persisted` advances the applied index to the
   * snapshot's index.
   */
  readonly snapshot: { readonly index: Index; readonly term: Term; readonly confState: ConfState } | undefined;
  /** If false, the Ready needs no write of its own, and counts as durable as soon as all earlier ones are. */
  readonly mustSync: boolean;
  /** Messages that may be sent only after this Ready and all earlier ones are durable. */
  readonly messagesAfterPersist: readonly OutMessage[];
}

export interface OutMessage {
  readonly to: ReplicaId;
  /** The MessageType of raft-rs, for limits, traces and tests. */
  readonly type: number;
  /** The encoded `eraftpb.Message`. */
  readonly bytes: Uint8Array;
  /** The same message in parts, present if it contains large entry payloads. Reading `bytes` would copy those. */
  readonly parts?: readonly Uint8Array[];
}

/** The result of comparing a leader's message with this replica's log. */
export interface LogFinding {
  /**
   * - `forgotten`: this replica has acknowledged the entries up to `index`, and no longer has them.
   * - `diverged`: the leader lacks some of the entries that this replica has committed, which end at `index`.
   * - `compare`: the same is true if `entries` differ from the durable entries that have their indexes.
   */
  readonly kind: "forgotten" | "diverged" | "compare";
  readonly leader: ReplicaId;
  readonly term: Term;
  readonly index: Index;
  readonly entries: readonly Entry[];
}

export interface RaftEvents {
  /** The proposal was appended to the log. It is not committed yet, and another leader may still overwrite it. */
  onProposed(group: GroupId, proposalId: number, term: Term, index: Index): void;
  onDropped(group: GroupId, proposalId: number, reason: DropReason): void;
  /**
   * The message may be sent immediately, unless it is a MsgSnapshot. In that case the caller must send the snapshot's
   * rows first, and call `reportSnapshot` when the peer has installed the snapshot or the transfer has failed.
   */
  onMessage(group: GroupId, message: OutMessage): void;
  onReady(ready: Ready): void;
  /** The caller must apply these entries in order, exactly once each. */
  onCommitted(group: GroupId, entries: readonly Entry[]): void;
  /**
   * A ReadIndex round was confirmed. The reads that waited for `context` may be served once `index` has been applied.
   */
  onReadReady(group: GroupId, context: number, index: Index): void;
  /** The round will never be confirmed, for example because the replica is not the leader. The reads can be retried. */
  onReadDropped(group: GroupId, context: number, reason: DropReason): void;
  /**
   * The role, leader or term changed. This event is delivered before any event that results from the change. `leader`
   * is 0 if unknown.
   */
  onRole(group: GroupId, role: Role, leader: ReplicaId, term: Term): void;
  /**
   * The Raft core needs the log entries [from, to) for a peer. The caller must call `provideEntries` with at least one
   * entry and up to about `bytesMax` bytes. At most one request per peer is in flight.
   */
  onEntriesNeeded(group: GroupId, peer: ReplicaId, from: Index, to: Index, bytesMax: number): void;
  /**
   * The entries that a peer needs are no longer in the log. The caller must create a snapshot and call
   * `provideSnapshot`. Until then the event repeats at about every heartbeat, and the caller ignores the repeats.
   */
  onSnapshotNeeded(group: GroupId, peer: ReplicaId, atLeast: Index): void;
  /** Follows every `applyConfChange`. The configuration is unchanged if the entry was invalid for it. */
  onConfState(group: GroupId, confState: ConfState): void;
  /** Comes before the Ready with any response to the message, so that the caller can stop the replica in time. */
  onLogFinding(group: GroupId, finding: LogFinding): void;
}

/** The replication progress of one peer, as the leader tracks it. */
export interface PeerProgress {
  readonly peer: ReplicaId;
  readonly matched: Index;
  readonly next: Index;
  readonly recentActive: boolean;
  readonly state: "probe" | "replicate" | "snapshot";
}

export interface RaftCoreOptions {
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly messageBytesMax: number;
  readonly inflightMessagesMax: number;
  readonly uncommittedBytesMax: number;
  /** The maximum size of the committed entries that one `exec` delivers for one group. */
  readonly committedBytesMax: number;
  /**
   * The maximum total size of the entries of all groups that are neither applied nor released. Proposals leave
   * `uncommittedBytesMax` of it, but at most a quarter, to the appends of other leaders.
   */
  readonly nodeBytesMax: number;
  /** Entry payloads of at least this size stay outside the Raft core's memory. */
  readonly externalPayloadBytesMin: number;
}

export interface RaftImports {
  /** Returns 32 random bits. The first call seeds the Raft core's generator, which only election timeouts use. */
  random(): number;
  /** Receives the warnings and errors of raft-rs. */
  log(level: "error" | "warn", text: string): void;
}

/** Counters as of the last `exec`. */
export interface RaftCounters {
  /**
   * The number of peer messages that were undecodable, misaddressed, of a type that peers never send, or inconsistent.
   * The counter wraps around.
   */
  readonly messagesMalformed: number;
  /**
   * The number of appends dropped because the entries of all groups reached `nodeBytesMax`. The counter wraps around.
   */
  readonly messagesOverBudget: number;
  /** The total size of the entries that all groups hold in memory. */
  readonly heldBytes: number;
  /** The number of entry payloads stored outside the Raft core's memory. */
  readonly externalPayloads: number;
}

/** Methods queue commands, which take effect in order at the next `exec`. */
export interface RaftCore {
  open(start: GroupStart): void;
  close(group: GroupId): void;
  /**
   * Advances the group's logical clock. After `quiesceAfterTicks` ticks with no activity except heartbeats, the group
   * becomes quiescent: it is no longer ticked, so it neither sends nor expects heartbeats. Any other activity resets
   * the count. Returns false if the group is quiescent.
   */
  tick(group: GroupId, quiesceAfterTicks?: number): boolean;
  /** Resets the count of idle ticks, which wakes a quiescent group. */
  wake(group: GroupId): void;
  /**
   * Proposes an entry. If this replica is not the leader, `onDropped` follows; proposals are never forwarded. `data`
   * must not be empty, and the caller must never modify it.
   */
  propose(group: GroupId, proposalId: number, data: Uint8Array): void;
  /**
   * Proposes an `eraftpb.ConfChangeV2` made by `encodeConfChange` or `leaveJoint`. The caller does not have to propose
   * leaving an auto-leave joint configuration. The current leader does that, and so does any later leader.
   */
  proposeConfChange(group: GroupId, proposalId: number, change: Uint8Array): void;
  /**
   * Starts a ReadIndex round. `context` must be unique within the group for the lifetime of this Raft core. A background
   * round does not wake a quiescent group, so its messages are not repeated unless the caller calls `wake`.
   */
  readIndex(group: GroupId, context: number, isBackground: boolean): void;
  /**
   * Delivers a message from a peer. A message that is malformed or not of an allowed type is dropped and counted, and
   * never causes a panic. MsgSnapshot is dropped too, because it must go through `stepSnapshot`.
   */
  step(group: GroupId, message: Uint8Array): void;
  /**
   * Delivers a peer's MsgSnapshot, whose rows must already have been received. `receivedIndex` is their applied index.
   * The message is dropped and counted if it has another index or type. The Raft core resets its in-memory log for a
   * snapshot, so the caller must be able to install the snapshot when the Ready arrives.
   */
  stepSnapshot(group: GroupId, receivedIndex: Index, message: Uint8Array): void;
  /**
   * Reports that the writes of a Ready are durable. Call it before sending the Ready's messages. With `canWait`, the
   * report does not make a running `exec` ask for another call.
   */
  persisted(group: GroupId, readyNumber: number, canWait?: boolean): void;
  /** Reports the applied index, which must not exceed the entries that have been delivered and are durable. */
  applied(group: GroupId, index: Index): void;
  /**
   * Frees the entries up to `index` although they are not applied. They must have been delivered as committed. The
   * caller reads them from the WAL when it needs them, and `onEntriesNeeded` may then ask for them too.
   */
  release(group: GroupId, index: Index): void;
  /**
   * Applies a committed membership entry, after which `onConfState` follows. Call it before `applied` reaches the
   * entry's index. A leader that is no longer a voter steps down.
   */
  applyConfChange(group: GroupId, entry: Entry): void;
  /** Reports that the log has discarded all entries up to `index`. */
  truncated(group: GroupId, index: Index): void;
  transferLeader(group: GroupId, to: ReplicaId): void;
  /**
   * Forgets the leader, as `become_follower(term, none)` does. Call it only if the leader's process has certainly
   * exited.
   */
  forgetLeader(group: GroupId): void;
  /** Starts an election. It has no effect on a learner or a leader, or while this replica's log is not durable. */
  campaign(group: GroupId): void;
  /**
   * A vote-only replica votes and stores entries but never campaigns, even if a leader transfers leadership to it. If
   * it is the leader, it remains so for at most one election timeout, which leaves time for a leadership transfer.
   */
  setVoteOnly(group: GroupId, isVoteOnly: boolean): void;
  reportUnreachable(group: GroupId, peer: ReplicaId): void;
  reportSnapshot(group: GroupId, peer: ReplicaId, arrived: boolean): void;
  /** Replies to `onEntriesNeeded`. An empty list means that the log has since discarded the entries. */
  provideEntries(group: GroupId, peer: ReplicaId, entries: readonly Entry[]): void;
  provideSnapshot(group: GroupId, peer: ReplicaId, index: Index, term: Term, confState: ConfState): void;
  /**
   * Runs all queued commands, then takes one Ready from each group that has one. Commands that event handlers queue run
   * in the next call.
   *
   * Returns true if the caller must call again, because more output is pending or a handler queued a command. `applied`
   * does not count as such a command, since it can wait for the next event-loop iteration. A trap is thrown as an
   * `InvariantViolation`, and the process must then exit.
   */
  exec(events: RaftEvents): boolean;
  /** Returns the progress of the peers as of the last `exec`, or an empty list if this replica is not the leader. */
  progress(group: GroupId): PeerProgress[];
  /** The size of the WebAssembly memory in use. It never shrinks. */
  readonly memoryBytes: number;
  readonly counters: RaftCounters;
}
