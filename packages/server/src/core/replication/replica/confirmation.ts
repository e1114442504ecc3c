import type { ReplicaId } from "../../base/index.ts";
import type { ReplicaView, TermConfirmation } from "./types.ts";

/**
 * Whether a forwarded read may skip its ReadIndex round. A round proves that a quorum was still in the leader's term
 * after the read arrived. The follower that forwards a read sends its term along. If that is the leader's term, and the
 * two replicas are a quorum, the same is already proven: a later leader needs the vote of one of them. No clock is
 * involved.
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
