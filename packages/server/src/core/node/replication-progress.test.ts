import { expect, test } from "vitest";
import { groupId, index, replicaId, slot } from "../base/index.ts";
import type { CommandContext, Reply } from "../execution/commands/index.ts";
import type { RaftCore } from "../raft/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import {
  createProgressCommand,
  decodeProgress,
  progressQueryOf,
  type ReplicationProgress,
} from "./replication-progress.ts";

/** Queries a leader that has applied ten entries, and `done` commands of the next one. */
function heldWith(done: number): ReplicationProgress | undefined {
  const [leader, follower, behind] = [replicaId(1), replicaId(2), replicaId(3)];
  const at = (peer: typeof leader, matched: number) => ({ peer, matched: index(matched) });
  const command = createProgressCommand({
    raft: { progress: () => [at(leader, 12), at(follower, 11), at(behind, 4)] as ReturnType<RaftCore["progress"]> },
    replicaOf: () =>
      ({ id: leader, stateMachine: { applied: { index: index(10), commandsApplied: done } } }) as unknown as Replica,
  });
  return decodeProgress(command.run?.({} as CommandContext, slot(0), progressQueryOf(groupId(1)).args) as Reply);
}

test("the progress for WAIT includes an entry that is partly applied", () => {
  expect(heldWith(0)).toEqual({ applied: 10, own: 12, matched: [11, 4] });
  expect(heldWith(3)).toEqual({ applied: 11, own: 12, matched: [11, 4] });
});
