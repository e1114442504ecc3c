import {
  assert,
  coverageProbe,
  type GroupId,
  type Index,
  index,
  NO_REPLICA,
  SherdError,
  type Term,
} from "../../base/index.ts";
import type { AppliedPosition } from "../../execution/state-machine/index.ts";
import { BOOTSTRAP, type GroupStart, type HardState } from "../../raft/index.ts";
import type { RecoveredGroup } from "../../storage/wal/index.ts";

/** The Raft state of a replica at its start. Its entries are in the WAL. */
export type RecoveredReplica = Omit<GroupStart, "entries" | "lastReleasedChange">;

/** How a group starts, given what the WAL and the store hold. */
export interface RecoveryPlan {
  readonly hardState: HardState;
  readonly truncated: AppliedPosition;
  readonly termRuns: readonly { readonly first: Index; readonly term: Term }[];
  readonly last: Index;
  /**
   * The WAL does not know the group yet, contradicts the store, or ends before it. The caller must write a reset record
   * at `truncated`.
   */
  readonly reset: boolean;
}

/**
 * Reconciles the store and the WAL after a restart. They are written at different moments, so a crash can leave either
 * one ahead. raft-rs panics if the commit index is below the applied index, or if the applied index is outside its log.
 *
 * The store is always right, because its rows were durable and whatever was applied was committed. If the WAL ends
 * before the applied index or has another term there, its entries for the group are obsolete: a snapshot was installed,
 * and the crash came before the reset record. If the WAL begins after the applied index, entries are missing, and this
 * function throws.
 */
export function recoverGroup(group: GroupId, log: RecoveredGroup | undefined, applied: AppliedPosition): RecoveryPlan {
  if (log === undefined) {
    if (applied.index > BOOTSTRAP.index) {
      throw new SherdError("SHERD_LOG_GAP", `Group ${group}: the store holds index ${applied.index}, the log nothing.`);
    }
    return fresh(applied);
  }
  if (log.truncated.index > applied.index) {
    throw new SherdError(
      "SHERD_LOG_GAP",
      `Group ${group}: the store holds index ${applied.index}, the log begins behind ${log.truncated.index}.`,
    );
  }
  const termThere = log.last < applied.index ? undefined : termAt(log, applied.index);
  if (termThere !== applied.term) return discard(log, applied);
  if (log.hardState.commit > log.last) {
    throw new SherdError(
      "SHERD_LOG_DAMAGED",
      `Group ${group}: index ${log.hardState.commit} was committed, the log ends at ${log.last}.`,
    );
  }
  return {
    hardState: { ...log.hardState, commit: Math.max(log.hardState.commit, applied.index) as Index },
    truncated: log.truncated,
    termRuns: log.termRuns,
    last: log.last,
    reset: false,
  };
}

/**
 * The position from which a vote-only replica continues: everything that was committed counts as applied. Such a
 * replica must neither serve nor lead. It can vote, because it still has its log.
 */
export function positionWithoutRows({ hardState, truncated, last, ...log }: RecoveredGroup): AppliedPosition {
  const at = index(Math.max(truncated.index, Math.min(hardState.commit, last)));
  return { index: at, term: termAt({ hardState, truncated, last, ...log }, at) };
}

function fresh(applied: AppliedPosition): RecoveryPlan {
  const hardState: HardState = { term: applied.term, vote: NO_REPLICA, commit: applied.index };
  // The WAL has to know the index of the first entry.
  return { hardState, truncated: applied, termRuns: [], last: applied.index, reset: applied.index > 0 };
}

/**
 * Restarts the group at the store's position. The term and the vote are kept, because a forgotten vote could elect two
 * leaders.
 */
function discard(log: RecoveredGroup, applied: AppliedPosition): RecoveryPlan {
  coverageProbe("restart: log reset to the store's applied index");
  const newer = applied.term > log.hardState.term;
  const hardState: HardState = {
    term: newer ? applied.term : log.hardState.term,
    vote: newer ? NO_REPLICA : log.hardState.vote,
    commit: applied.index,
  };
  const truncated = { index: applied.index, term: applied.term };
  return { hardState, truncated, termRuns: [], last: applied.index, reset: true };
}

function termAt(log: RecoveredGroup, at: Index): Term {
  if (at === log.truncated.index) return log.truncated.term;
  let found: Term | undefined;
  for (const run of log.termRuns) {
    if (run.first > at) break;
    found = run.term;
  }
  assert(found !== undefined, "every retained index lies in a run of one term");
  return found;
}
