import { type GroupId, type Index, index, META_GROUP } from "../../base/index.ts";
import { forcedTermOf } from "../../execution/state-machine/index.ts";
import { type Entry, EntryKind } from "../../raft/index.ts";
import { type ClusterMap, MetaStateMachine } from "../../replication/cluster/index.ts";
import type { ReplicaSurvey } from "../../replication/recovery/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";
import type { Log } from "../../storage/wal/index.ts";

/** The number of entries per read. It is small, because an entry can have megabytes. */
const READ_ENTRIES = 16;

type LogReader = Pick<Log, "last" | "readNow">;

/** The node must be halted and its log idle. The reads block, but nothing else runs then. */
function* entriesAfter(log: LogReader, group: GroupId, after: Index): Generator<Entry> {
  const end = log.last(group) + 1;
  for (let from = after + 1; from < end; from += READ_ENTRIES) {
    yield* log.readNow(group, index(from), index(Math.min(from + READ_ENTRIES, end)));
  }
}

function hasPendingChange(log: LogReader, { group, applied, keyspace }: Replica): boolean {
  const forced = forcedTermOf(keyspace);
  for (const { kind, term } of entriesAfter(log, group, applied)) {
    if (kind !== EntryKind.normal && term >= forced) return true;
  }
  return false;
}

export function surveyReplica(log: Log, replica: Replica, commit: Index, isHalted: boolean): ReplicaSurvey {
  const { group, stateMachine, corruption, stopped } = replica;
  const { applied } = stateMachine;
  const last = index(Math.max(log.last(group), applied.index));
  const hasRows = corruption === undefined && applied.index > 0;
  // A replica that has stopped with its rows runs again after the restart, unless it has diverged.
  const canVote = (corruption === undefined || stopped === undefined) && !replica.hasDiverged;
  return {
    group,
    replica: replica.id,
    term: replica.term,
    last: { index: last, term: log.term(group, last) ?? applied.term },
    commit,
    confState: applied.confState,
    hasPendingChange: isHalted && canVote && hasPendingChange(log, replica),
    hasRows,
    canVote,
    ...(replica.hasDiverged && { hasDiverged: true }),
    keys: replica.keys,
    logTimeMs: applied.logTimeMs,
  };
}

/**
 * Returns the map that results from the meta group's whole log, including uncommitted entries. The entries are applied
 * to a temporary state machine that starts from the rows of the last flush. The rows do not change, because a state
 * machine writes them only in `saveSystemRows`.
 */
export function mapOfWholeLog(log: LogReader, keyspace: Keyspace): ClusterMap {
  let newest: ClusterMap | undefined;
  const machine = new MetaStateMachine(keyspace, (map) => {
    newest = map;
  });
  for (const entry of entriesAfter(log, META_GROUP, machine.applied.index)) {
    if (entry.kind === EntryKind.normal && entry.data.length > 0) machine.apply(entry, undefined);
    else machine.applied.advance(entry.index, entry.term);
  }
  return newest as ClusterMap;
}
