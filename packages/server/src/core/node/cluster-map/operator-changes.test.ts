import { expect, test } from "vitest";
import { groupId, REQUEST_MS_MAX } from "../../base/index.ts";
import { errorReply, integer, type Reply } from "../../execution/commands/index.ts";
import {
  admitEffect,
  anyMayTakeEffect,
  DONE,
  type Ending,
  LOST,
  pairsOf,
  refused,
  UNKNOWN,
} from "../../execution/commands/testing/attempts.ts";
import type { ClusterMap } from "../../replication/cluster/index.ts";
import { OperatorChanges } from "./operator-changes.ts";

const NO_LEADER = errorReply("CLUSTERDOWN", "The shard has no leader");

test.each([
  { when: "before", version: NO_LEADER, kind: "CLUSTERDOWN" },
  { when: "after", version: integer(1), kind: "INDETERMINATE" },
])("a change gets $kind if the meta group loses its leader $when the proposal", ({ version, kind }) => {
  const map = { current: { version: 1, coordinator: groupId(9) } as ClusterMap };
  const changes = new OperatorChanges({ monotonicMs: () => 0 }, map, {
    askVersion: (complete) => complete(version),
    propose: (_, on) => {
      on.retried();
      on.complete(NO_LEADER);
    },
    proposeEdit: (_, on) => {
      on.retried();
      on.complete(NO_LEADER);
    },
    wantMap: () => {},
  });
  const replies: Reply[] = [];
  changes.recordBackup(1, (reply) => replies.push(reply));
  expect(replies).toMatchObject([{ kind }]);
});

const CONFLICT = refused("CONFLICT", "1");
/** The proposal was sent twice, and conflicts with its own first copy. */
const OWN_CONFLICT: Ending = { ...CONFLICT, name: "own conflict", mayTakeEffect: true };

test.each(pairsOf([DONE, UNKNOWN, LOST, CONFLICT, OWN_CONFLICT, refused("ERR"), refused("MISCONF")]))(
  "a change that is impossible after two attempts: %s",
  (_, ...endings) => {
    const map = { current: { version: 1, coordinator: groupId(9) } as ClusterMap };
    let [nowMs, attempts] = [0, 0];
    const changes = new OperatorChanges({ monotonicMs: () => nowMs }, map, {
      askVersion: (complete) => complete(integer(1)),
      propose: () => expect.unreachable(),
      proposeEdit(_edit, { complete, retried }) {
        const ending = endings[attempts++]!;
        if (ending === OWN_CONFLICT) retried();
        if (typeof ending.reply !== "string") complete(ending.reply);
      },
      wantMap: () => {},
    });
    const replies: Reply[] = [];
    changes.edit(
      () => (attempts === 2 ? "impossible" : { expected: 1, lastBackupAtMs: 1 }),
      (reply) => replies.push(reply),
    );
    nowMs = REQUEST_MS_MAX;
    changes.retry();
    expect(admitEffect(replies)).toEqual([anyMayTakeEffect(endings.slice(0, attempts))]);
  },
);
