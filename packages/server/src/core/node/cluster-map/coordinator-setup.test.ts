import { expect, test } from "vitest";
import { groupId, META_GROUP } from "../../base/index.ts";
import { FakeNode } from "../../service/connection/testing/fake-node.ts";
import { CoordinatorSetup, type CoordinatorSetupDependencies } from "./coordinator-setup.ts";

test.each([
  [4, 2, false],
  [4, 4, true],
  [4, 8, false],
  [8, 4, true],
])("with the meta group at level %d and a shard at level %d, a coordinator is added: %s", (meta, shard, isAdded) => {
  const { map } = new FakeNode({ shards: 1, nodes: [{ clusterPort: 1 }] });
  const edits: unknown[] = [];
  const setup = new CoordinatorSetup({
    map: { current: { ...map, coordinator: undefined } },
    replicas: new Map([[META_GROUP, { leads: true, stateMachine: { level: meta }, requests: { canSubmit: true } }]]),
    hints: { isUp: () => true, send() {}, reportedLevelOf: (group: number) => (group === groupId(1) ? shard : 1) },
    upgrade: { areAllCreatedAt: () => false },
    mapChanges: { proposeEdit: (edit: unknown) => edits.push(edit) },
  } as unknown as CoordinatorSetupDependencies);
  setup.check();
  expect(edits).toHaveLength(isAdded ? 1 : 0);
});
