import { expect, test } from "vitest";
import { ByteReader, groupId, LEVEL_NEWEST, nodeId } from "../../base/index.ts";
import { NEW_DIRECTORY } from "../cluster/index.ts";
import type { Hints } from "../messages/index.ts";
import { decodeHints } from "../messages/index.ts";
import { LeaderHints, type LeaderHintsDependencies } from "./hints.ts";

test.each([
  ["a learner that waits for its copy", { matched: 0, next: 1 }, [], 500],
  ["a voter that the log no longer serves", { matched: 98, next: 99 }, [], 500],
  ["a voter that needs the first entry", { matched: 99, next: 100 }, [], 99],
  ["a voter that has not answered this leader", { matched: 0, next: 800 }, [], 0],
  ["a learner that is being copied", { matched: 0, next: 1 }, [{ peer: 3, from: 301 }], 300],
])("the entries that are kept for an absent voter and %s", (_, other, copying, retainedAfter) => {
  const stateMachine = { level: LEVEL_NEWEST, keyspace: { keys: 0 } };
  const state = { group: 1, id: 1, term: 1, applied: 900, serves: true, leads: true };
  const replica = { ...state, stateMachine, transfers: { pins: { copying } }, release() {} };
  const sent: unknown[] = [];
  const send = (_to: unknown, bytes: Uint8Array) => sent.push(...decodeHints(new ByteReader(bytes.subarray(1))).groups);
  const absent = { peer: 2, matched: 500, next: 501 };
  const deps = {
    env: { wallMs: () => 0 },
    links: { isUp: () => true, send },
    raft: { progress: () => [absent, { peer: 3, ...other }] },
    log: { first: () => 100, last: () => 900 },
    map: { current: { version: 1, nodes: new Map([["follower", {}]]) } },
    replicas: new Map([[1, replica]]),
    clock: { offsetToReport() {} },
    upgrade: { levels: { ...NEW_DIRECTORY, newest: LEVEL_NEWEST, inForce: LEVEL_NEWEST }, hashSeeds: [1, 2] },
    eligibility: {},
    executionLoad: {},
  };
  new LeaderHints(deps as unknown as LeaderHintsDependencies, () => {}).send();
  expect(sent).toMatchObject([{ minMatchIndex: retainedAfter }]);
  expect(replica).toMatchObject({ retainedAfter, minMatchIndex: other.matched });
});

test("a peer's lag ends with its first hints that report none, and when its link breaks", () => {
  const [peer, group] = [nodeId("1".repeat(40)), groupId(1)];
  const deps = {
    env: { monotonicMs: () => 0 },
    replicas: new Map(),
    clock: { heard() {}, forget() {} },
    quiescence: { heard() {}, forget() {} },
  };
  const hints = new LeaderHints(deps as unknown as LeaderHintsDependencies, () => {});
  const plain = { mapVersion: 1, isIneligible: false, groups: [], wallMs: 0, voteOnlyGroups: [] } as unknown as Hints;
  for (const end of [() => hints.receive(peer, plain), () => hints.linkDown(peer)]) {
    hints.receive(peer, { ...plain, applyLagsMs: new Map([[group, 3_000]]) });
    expect(hints.applyLagMsOf(peer, group)).toBe(3_000);
    end();
    expect(hints.applyLagMsOf(peer, group)).toBe(0);
  }
});
