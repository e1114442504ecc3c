import { groupId, index, replicaId } from "sherd/core/base";
import { type ConfState, EntryKind } from "sherd/core/raft";
import { expect, test } from "vitest";
import { Coverage } from "../world/index.ts";
import { ConfigurationHistory, NodeConfigurations } from "./configurations.ts";

const GROUP = groupId(1);
const BROKEN = /the Raft core and the store have the same configuration/;

const voters = (...ids: number[]): ConfState => ({
  voters: ids.map(replicaId),
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
});

/** A node that started at index 5, of a group that has a membership entry at index 10. */
function started(): NodeConfigurations {
  const history = new ConfigurationHistory();
  history.committed(GROUP, { index: index(10), kind: EntryKind.confChangeV2 });
  history.check(GROUP, { index: index(1), confState: voters(1, 2, 3) }, "n2");
  history.check(GROUP, { index: index(12), confState: voters(1, 2, 4) }, "n2");
  const node = new NodeConfigurations("n1", history, new Coverage());
  node.opened(GROUP, index(5), voters(3, 2, 1));
  return node;
}

test("the core may be ahead of the store while a snapshot is installed, but a queued entry must not change it", () => {
  const node = started();
  const stored = { index: index(9), confState: voters(1, 2, 3) };
  node.restored(GROUP, index(20), voters(1, 2, 4));
  node.check(GROUP, stored, false);
  node.changing(GROUP, index(10));
  node.changed(GROUP, voters(1, 2));
  expect(() => node.check(GROUP, stored, false)).toThrow(BROKEN);
});

test("rejects a replica that skips a membership entry, unless it is corrupt", () => {
  const node = started();
  const stored = { index: index(11), confState: voters(1, 2, 3) };
  expect(() => node.check(GROUP, stored, false)).toThrow(BROKEN);
  node.check(GROUP, stored, true);
  expect(() => node.check(GROUP, { ...stored, confState: voters(1, 2, 4) }, true)).toThrow(BROKEN);
});
