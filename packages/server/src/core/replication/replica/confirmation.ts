import type { ReplicaId } from "../../base/index.ts";
import type { ReplicaView, TermConfirmation } from "./types.ts";

/**
 * Whether the sender of a forwarded read has said all that a ReadIndex round would ask. That is so if the sender's
 * replica was in the leader's term after the read arrived, and the two are a quorum. A leader of a later term needs the
 * vote of one of them, so none existed when the read arrived. No clock is involved.
 *
 * The quorum must come from the leader's Raft configuration, because a sender may not know that it has been removed.
 * The configuration and the commit index are current only once the leader has applied an entry of its own term.
 */
export function confirmsLeader(
  sender: TermConfirmation,
  { id, term, stateMachine: { applied } }: Pick<ReplicaView, "id" | "term" | "stateMachine">,
): boolean {
  if (sender.term !== term || applied.term !== term) return false;
  const { voters, votersOutgoing } = applied.confState;
  return (
    areMajority(id, sender.replica, voters) &&
    (votersOutgoing.length === 0 || areMajority(id, sender.replica, votersOutgoing))
  );
}

function areMajority(one: ReplicaId, other: ReplicaId, voters: readonly ReplicaId[]): boolean {
  let count = 0;
  for (const voter of voters) if (voter === one || voter === other) count += 1;
  return count * 2 > voters.length;
}
