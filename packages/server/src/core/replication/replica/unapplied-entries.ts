/** Reads the entries that a replica has stored but not applied from the WAL. */
import { assert, EMPTY_BYTES, type Index, index } from "../../base/index.ts";
import { forcedTermOf } from "../../execution/state-machine/index.ts";
import { type Entry, EntryKind, type GroupStart } from "../../raft/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import type { FailureTracker } from "./failure-tracker.ts";
import type { LogHistory } from "./log-history.ts";
import type { RecoveredReplica } from "./recover.ts";
import type { ReplicaView } from "./types.ts";

/** One read of the WAL returns about this much, so that decoding it takes only a part of a time slice. */
export const READ_BYTES_MAX: number = 1024 * 1024;

interface StartingReplica extends Pick<ReplicaView, "keyspace" | "stateMachine"> {
  readonly history: LogHistory;
  readonly failures: FailureTracker;
  onCommitted(entries: readonly Entry[]): void;
}

/**
 * Turns the configuration changes from before a recovery from a lost quorum into empty entries, because they would undo
 * it. Every entry that is read from the WAL in order to be applied must pass through this function.
 */
export function withoutUndoneChanges(keyspace: Keyspace, entries: readonly Entry[]): readonly Entry[] {
  const forced = forcedTermOf(keyspace);
  if (forced === 0) return entries;
  return entries.map((entry) =>
    entry.kind === EntryKind.normal || entry.term >= forced
      ? entry
      : { ...entry, kind: EntryKind.normal, data: EMPTY_BYTES },
  );
}

/** Reads the entries in (applied, last] with blocking reads, and yields the result of each read. */
export function* unappliedEntriesOf(
  log: Pick<Log, "readNow">,
  keyspace: Keyspace,
  applied: Index,
  last: Index,
): Generator<readonly Entry[]> {
  for (let from = applied + 1; from <= last; ) {
    const entries = log.readNow(keyspace.group, index(from), index(last + 1), READ_BYTES_MAX);
    assert(entries.length > 0, "the entries of a starting replica are durable");
    from += entries.length;
    yield withoutUndoneChanges(keyspace, entries);
  }
}

/**
 * Shows a new replica its unapplied entries, and queues the committed ones. Returns the start for the Raft core, which
 * gets only the others.
 */
export function loadLog(log: Pick<Log, "readNow">, replica: StartingReplica, recovered: RecoveredReplica): GroupStart {
  const { history, failures, keyspace } = replica;
  const { commit } = recovered.hardState;
  const uncommitted: Entry[] = [];
  let lastReleasedChange: Index | undefined;
  history.load(keyspace, replica.stateMachine.applied);
  for (const entries of unappliedEntriesOf(log, keyspace, recovered.applied, recovered.last)) {
    for (const entry of entries) {
      history.append(entry);
      failures.onAppended(entry);
      if (entry.index > commit) uncommitted.push(entry);
      if (entry.index <= commit && entry.kind !== EntryKind.normal) lastReleasedChange = entry.index;
    }
    // Each call may queue a command for the Raft core, which does not run before all replicas have started.
    const committed = entries.filter((entry) => entry.index <= commit);
    if (committed.length > 0) replica.onCommitted(committed);
  }
  history.committed = commit;
  return { ...recovered, entries: uncommitted, lastReleasedChange };
}
