import { assert, type GroupId, type Index, index, type ReplicaId, type Term } from "sherd/core/base";
import type {
  ConfState,
  DropReason,
  Entry,
  GroupStart,
  LogFinding,
  OutMessage,
  RaftCore,
  RaftEvents,
  Ready,
  Role,
} from "sherd/core/raft";
import { unappliedEntriesOf } from "sherd/core/replication/replica";
import type { Store } from "sherd/core/storage/store";
import type { Log } from "sherd/core/storage/wal";

/** The events of a node's Raft core that the checkers observe. */
export interface RaftWatcher {
  onOpen(start: GroupStart): void;
  /** The Raft core is told to apply this membership entry. It responds with `onConfState`. */
  onConfChange(group: GroupId, entry: Entry): void;
  onConfState(group: GroupId, confState: ConfState): void;
  onRole(group: GroupId, role: Role, leader: ReplicaId, term: Term): void;
  onCommitted(group: GroupId, entries: readonly Entry[]): void;
  onReady(ready: Ready): void;
  onDropped(group: GroupId): void;
  /** A ReadIndex round starts, identified by `context`. */
  onRoundBegun(group: GroupId, context: number): void;
  onRoundConfirmed(group: GroupId, context: number): void;
}

/** Reports the Raft core's events to the watcher and forwards them unchanged. */
class ObservedEvents implements RaftEvents {
  readonly #events: RaftEvents;
  readonly #watcher: RaftWatcher;

  constructor(events: RaftEvents, watcher: RaftWatcher) {
    this.#events = events;
    this.#watcher = watcher;
  }

  onProposed(group: GroupId, proposalId: number, term: Term, index: Index): void {
    this.#events.onProposed(group, proposalId, term, index);
  }

  onDropped(group: GroupId, proposalId: number, reason: DropReason): void {
    this.#watcher.onDropped(group);
    this.#events.onDropped(group, proposalId, reason);
  }

  onMessage(group: GroupId, message: OutMessage): void {
    this.#events.onMessage(group, message);
  }

  onReady(ready: Ready): void {
    this.#watcher.onReady(ready);
    this.#events.onReady(ready);
  }

  onCommitted(group: GroupId, entries: readonly Entry[]): void {
    this.#watcher.onCommitted(group, entries);
    this.#events.onCommitted(group, entries);
  }

  onReadReady(group: GroupId, context: number, index: Index): void {
    this.#watcher.onRoundConfirmed(group, context);
    this.#events.onReadReady(group, context, index);
  }

  onReadDropped(group: GroupId, context: number, reason: DropReason): void {
    this.#events.onReadDropped(group, context, reason);
  }

  onRole(group: GroupId, role: Role, leader: ReplicaId, term: Term): void {
    this.#watcher.onRole(group, role, leader, term);
    this.#events.onRole(group, role, leader, term);
  }

  onEntriesNeeded(group: GroupId, peer: ReplicaId, from: Index, to: Index, bytesMax: number): void {
    this.#events.onEntriesNeeded(group, peer, from, to, bytesMax);
  }

  onLogFinding(group: GroupId, finding: LogFinding): void {
    this.#events.onLogFinding(group, finding);
  }

  onSnapshotNeeded(group: GroupId, peer: ReplicaId, atLeast: Index): void {
    this.#events.onSnapshotNeeded(group, peer, atLeast);
  }

  onConfState(group: GroupId, confState: ConfState): void {
    this.#watcher.onConfState(group, confState);
    this.#events.onConfState(group, confState);
  }
}

/**
 * Wraps `core` so that the watcher sees its events first. A replica reads the entries that were committed before its start from
 * its WAL, without such an event. They are read for the watcher too.
 */
export function observeRaft(core: RaftCore, watcher: RaftWatcher, log: Log, store: Store): RaftCore {
  return replaceMethods(core, {
    exec: (events) => core.exec(new ObservedEvents(events, watcher)),
    open(start) {
      watcher.onOpen(start);
      const keyspace = store.keyspaces.find(({ group, replica }) => group === start.group && replica === start.replica);
      assert(keyspace !== undefined, "a replica has rows before it starts");
      const delivered = index(start.last - start.entries.length);
      const committed = [...unappliedEntriesOf(log, keyspace, start.applied, delivered)].flat();
      if (committed.length > 0) watcher.onCommitted(start.group, committed);
      core.open(start);
    },
    applyConfChange(group, entry) {
      watcher.onConfChange(group, entry);
      core.applyConfChange(group, entry);
    },
    readIndex(group, context, isBackground) {
      watcher.onRoundBegun(group, context);
      core.readIndex(group, context, isBackground);
    },
  });
}

/** Returns a proxy of `target` in which the given members are overridden. */
export function replaceMethods<T extends object>(target: T, methods: Partial<T>): T {
  return new Proxy(target, {
    get(object, name) {
      if (Object.hasOwn(methods, name)) return Reflect.get(methods, name) as unknown;
      const value: unknown = Reflect.get(object, name, object);
      return typeof value === "function" ? (value as (...args: unknown[]) => unknown).bind(object) : value;
    },
  });
}
