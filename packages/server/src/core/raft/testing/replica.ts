/** Drives one replica as a node would, with a Raft core, a disk that can be slow, and a list as the state machine. */
import { readFileSync } from "node:fs";
import {
  assert,
  type GroupId,
  groupId,
  type Index,
  index,
  type ReplicaId,
  replicaId,
  type Term,
  term,
  utf8,
} from "../../base/index.ts";
import {
  BOOTSTRAP,
  type ConfState,
  createRaftCore,
  type DropReason,
  type Entry,
  EntryKind,
  type HardState,
  type LogFinding,
  type OutMessage,
  RAFT_CORE_OPTIONS,
  type RaftCore,
  type RaftCoreOptions,
  type RaftEvents,
  type Ready,
  type Role,
} from "../index.ts";
import { short } from "./message.ts";

export const GROUP: GroupId = groupId(1);
export const wasm: Uint8Array = readFileSync(new URL("../../../../wasm/raft-core.wasm", import.meta.url));

interface Applied {
  readonly index: Index;
  readonly term: Term;
  readonly text: string;
}

/** The state machine's state. It is immutable, so a reference serves as a snapshot. */
export interface MachineState {
  readonly position: { readonly index: Index; readonly term: Term };
  readonly confState: ConfState;
  readonly applied: readonly Applied[];
}

/** The state that survives a crash. */
export interface DiskState {
  hardState: HardState;
  truncated: { readonly index: Index; readonly term: Term };
  /** The entries after `truncated`, without gaps. */
  entries: Entry[];
  machine: MachineState;
  /** The replica starts with its committed entries as a backlog. */
  lags?: boolean;
}

export const confStateOf = (voters: readonly number[], learners: readonly number[] = []): ConfState => ({
  voters: voters.map(replicaId),
  learners: learners.map(replicaId),
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
});

export function firstDisk(confState: ConfState): DiskState {
  const begins = confState.voters.length === 0 ? { index: index(0), term: term(0) } : BOOTSTRAP;
  return {
    hardState: { term: begins.term, vote: replicaId(0), commit: begins.index },
    truncated: begins,
    entries: [],
    machine: { position: begins, confState, applied: [] },
  };
}

/** The events that a replica reports to the test. `send` is called in the order in which messages may be sent. */
export interface Observer {
  send(from: Replica, message: OutMessage): void;
  note(replica: Replica, text: string): void;
}

const ROLES = ["follower", "candidate", "leader", "preCandidate"] as const;
const REASONS = ["not leader", "transferring", "full", "change pending", "unknown group", "invalid change"] as const;

export class Replica implements RaftEvents {
  readonly id: ReplicaId;
  readonly disk: DiskState;
  readonly core: RaftCore;
  readonly #observer: Observer;
  /** The writes in flight, oldest first. They become durable when `sync` completes them. */
  readonly writes: Ready[] = [];
  /** Snapshots from peers, which are kept until their Ready arrives. */
  readonly staged: Map<Index, MachineState> = new Map<Index, MachineState>();
  /** Snapshots provided to the Raft core, which are sent along with its snapshot message. */
  readonly offered: Map<Index, MachineState> = new Map<Index, MachineState>();
  machine: MachineState;
  role: Role = 0;
  leader: ReplicaId = replicaId(0);
  term: Term;
  commit: Index;
  /** If true, writes become durable immediately. */
  diskIsFast = true;
  /** If false, the test must provide the snapshots and old entries that the Raft core requests. */
  helps = true;
  /** If set, committed entries are released and collected here instead of being applied. */
  backlog: Entry[] | undefined;

  constructor(
    id: ReplicaId,
    disk: DiskState,
    observer: Observer,
    random: () => number,
    options?: Partial<RaftCoreOptions>,
  ) {
    this.id = id;
    this.disk = disk;
    this.machine = disk.machine;
    this.term = disk.hardState.term;
    this.commit = disk.hardState.commit;
    this.#observer = observer;
    this.core = createRaftCore(
      wasm,
      { ...RAFT_CORE_OPTIONS, ...options },
      {
        random,
        log: (level, text) => observer.note(this, `${level}: ${text}`),
      },
    );
    this.#open();
  }

  #open(): void {
    const { disk } = this;
    const last = disk.truncated.index + disk.entries.length;
    const runs: { first: Index; term: Term }[] = [];
    for (const entry of disk.entries) {
      if (runs.at(-1)?.term !== entry.term) runs.push({ first: entry.index, term: entry.term });
    }
    const applied = disk.machine.position.index;
    const delivered = disk.lags === true ? Math.max(disk.hardState.commit, applied) : applied;
    if (disk.lags === true)
      this.backlog = disk.entries.filter((entry) => entry.index > applied && entry.index <= delivered);
    this.core.open({
      group: GROUP,
      replica: this.id,
      hardState: { ...disk.hardState, commit: index(Math.max(disk.hardState.commit, applied)) },
      confState: disk.machine.confState,
      applied,
      truncated: disk.truncated,
      termRuns: runs,
      last: index(last),
      entries: disk.entries.filter((entry) => entry.index > delivered),
      lastReleasedChange: this.backlog?.findLast(({ kind }) => kind !== EntryKind.normal)?.index,
    });
  }

  get last(): Index {
    return index(this.disk.truncated.index + this.disk.entries.length);
  }

  /** Runs the Raft core until it has no more output. */
  run(): void {
    let more = true;
    while (more) {
      more = this.core.exec(this);
      while (this.diskIsFast ? this.writes.length > 0 : this.writes[0]?.mustSync === false) {
        this.sync(1);
        more = true;
      }
    }
  }

  /** Completes the oldest `count` writes. Returns false if no write was pending. */
  sync(count: number = this.writes.length): boolean {
    const done = this.writes.splice(0, count);
    for (const ready of done) this.#write(ready);
    for (const ready of done) {
      this.core.persisted(GROUP, ready.number);
      for (const message of ready.messagesAfterPersist) this.#observer.send(this, message);
    }
    return done.length > 0;
  }

  /** Makes the state machine's state durable, as a flush of the store does. */
  flush(): void {
    this.disk.machine = this.machine;
  }

  /** Discards the log up to `to`. */
  truncate(to: Index): void {
    const { disk } = this;
    assert(to <= disk.machine.position.index, "only flushed entries may be dropped");
    const dropped = disk.entries.filter((entry) => entry.index <= to);
    const last = dropped.at(-1);
    if (last === undefined) return;
    disk.truncated = { index: last.index, term: last.term };
    disk.entries = disk.entries.slice(dropped.length);
    this.core.truncated(GROUP, to);
  }

  #write(ready: Ready): void {
    const { disk } = this;
    if (ready.snapshot !== undefined) {
      const state = this.staged.get(ready.snapshot.index);
      assert(state !== undefined, "a snapshot that is installed was staged");
      disk.machine = state;
      disk.truncated = { index: ready.snapshot.index, term: ready.snapshot.term };
      disk.entries = [];
      this.machine = state;
    }
    const first = ready.entries[0];
    if (first !== undefined) {
      disk.entries = disk.entries.filter((entry) => entry.index < first.index);
      assert(this.last + 1 === first.index, "the log has no gap");
      disk.entries.push(...ready.entries);
    }
    if (ready.hardState !== undefined) disk.hardState = ready.hardState;
  }

  #apply(entry: Entry): void {
    const { machine } = this;
    assert(entry.index === machine.position.index + 1, "entries are applied in order, once");
    const position = { index: entry.index, term: entry.term };
    const applied =
      entry.kind === EntryKind.normal && entry.data.length > 0
        ? [...machine.applied, { ...position, text: utf8(entry.data) }]
        : machine.applied;
    this.machine = { ...machine, position, applied };
    if (entry.kind !== EntryKind.normal) this.core.applyConfChange(GROUP, entry);
    this.core.applied(GROUP, entry.index);
  }

  onCommitted(_group: GroupId, entries: readonly Entry[]): void {
    if (this.backlog === undefined) for (const entry of entries) this.#apply(entry);
    else this.core.release(GROUP, (entries.at(-1) as Entry).index);
    this.backlog?.push(...entries);
    this.#observer.note(this, `commits ${entries.map(describeEntry).join(", ")}`);
  }

  applyBacklog(): void {
    for (const entry of this.backlog ?? []) this.#apply(entry);
    this.backlog = undefined;
  }

  onConfState(_group: GroupId, confState: ConfState): void {
    this.machine = { ...this.machine, confState };
    this.#observer.note(this, `members ${describeConfState(confState)}`);
  }

  onLogFinding(_group: GroupId, { kind, leader, term, index }: LogFinding): void {
    if (kind !== "compare") this.#observer.note(this, `has ${kind}: index ${index}, leader ${leader}, term ${term}`);
  }

  onReady(ready: Ready): void {
    if (ready.hardState !== undefined) this.commit = ready.hardState.commit;
    this.writes.push(ready);
    if (!ready.mustSync) return;
    const parts: string[] = [];
    if (ready.hardState !== undefined) parts.push(`term ${ready.hardState.term} vote ${ready.hardState.vote}`);
    if (ready.snapshot !== undefined) parts.push(`snapshot at ${ready.snapshot.index}`);
    if (ready.entries.length > 0) parts.push(ready.entries.map(describeEntry).join(", "));
    this.#observer.note(this, `writes ${parts.join("; ")}`);
  }

  onMessage(_group: GroupId, message: OutMessage): void {
    this.#observer.send(this, message);
  }

  onProposed(_group: GroupId, proposalId: number, at: Term, position: Index): void {
    this.#observer.note(this, `proposal ${proposalId} at ${position} (term ${at})`);
  }

  onDropped(_group: GroupId, proposalId: number, reason: DropReason): void {
    this.#observer.note(this, `proposal ${proposalId} dropped: ${REASONS[reason]}`);
  }

  onReadReady(_group: GroupId, context: number, position: Index): void {
    this.#observer.note(this, `read ${context} at ${position}`);
  }

  onReadDropped(_group: GroupId, context: number, reason: DropReason): void {
    this.#observer.note(this, `read ${context} dropped: ${REASONS[reason]}`);
  }

  onRole(_group: GroupId, role: Role, leader: ReplicaId, at: Term): void {
    this.role = role;
    this.leader = leader;
    this.term = at;
    this.#observer.note(this, `is ${ROLES[role]}, term ${at}, leader ${leader === 0 ? "unknown" : leader}`);
  }

  onEntriesNeeded(_group: GroupId, peer: ReplicaId, from: Index, to: Index): void {
    this.#observer.note(this, `wants entries ${from} to ${to - 1} for ${peer}`);
    if (this.helps) this.provideEntries(peer, from, to);
  }

  provideEntries(peer: ReplicaId, from: Index, to: Index): void {
    const wanted = this.disk.entries.filter((entry) => entry.index >= from && entry.index < to);
    this.core.provideEntries(GROUP, peer, wanted[0]?.index === from ? wanted : []);
  }

  onSnapshotNeeded(_group: GroupId, peer: ReplicaId, atLeast: Index): void {
    this.#observer.note(this, `wants a snapshot at ${atLeast} or later for ${peer}`);
    if (this.helps) this.provideSnapshot(peer);
  }

  provideSnapshot(peer: ReplicaId): void {
    const { position, confState } = this.machine;
    this.offered.set(position.index, this.machine);
    this.core.provideSnapshot(GROUP, peer, position.index, position.term, confState);
  }
}

export function describeEntry(entry: Entry): string {
  if (entry.kind !== EntryKind.normal) return `${entry.index} change`;
  return entry.data.length === 0 ? `${entry.index} empty` : `${entry.index} "${short(entry.data)}"`;
}

export function describeConfState(state: ConfState): string {
  const parts = [`voters ${state.voters.join(" ")}`];
  if (state.votersOutgoing.length > 0) parts.push(`outgoing ${state.votersOutgoing.join(" ")}`);
  if (state.learners.length > 0) parts.push(`learners ${state.learners.join(" ")}`);
  if (state.learnersNext.length > 0) parts.push(`learners next ${state.learnersNext.join(" ")}`);
  if (state.autoLeave) parts.push("leaves by itself");
  return parts.join(", ");
}
