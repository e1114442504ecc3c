import { groupId, index, replicaId, term } from "sherd/core/base";
import { EntryKind, type GroupStart, Role } from "sherd/core/raft";
import { MessageTag } from "sherd/core/replication/messages";
import type { Log } from "sherd/core/storage/wal";
import { expect, test } from "vitest";
import type { NodeWatcher } from "../node/index.ts";
import { Scenario } from "../testing/scenario.ts";
import { World } from "../world/index.ts";
import { Agreement } from "./agreement.ts";

const GROUP = groupId(1);
const SELF = replicaId(1);
const TERM = term(2);
const ONE_LEADER = "at most one leader per term";

test("a sole voter that crashes before its term is durable leads that term again", () => {
  const scenario = new Scenario(1n, { nodes: 1 });
  const host = scenario.leader();
  const restart = (): number => {
    host.process?.crash("power");
    host.start();
    return scenario.leaderOf(GROUP).node!.replicaOf(GROUP)!.term;
  };
  // The write that is in flight at a crash may survive it.
  const terms = Array.from({ length: 8 }, restart);
  expect(new Set(terms).size).toBeLessThan(terms.length);
});

/** A node is elected, takes a step, loses its disk, and does both again in the same term. */
function leadTwice(step: (watcher: NodeWatcher, log: Log) => void, voters = [1], votersOutgoing: number[] = []): void {
  const watcher = new Agreement(new World(1n), () => GROUP).watch("n1", () => ({
    mayHaveLostData: true,
    hasAnotherDisk: true,
  }));
  const empty: Partial<Log> = { recovered: new Map(), append: (_group, _state, _entries, done) => done() };
  const start = { group: GROUP, applied: 1, hardState: { term: 1 }, confState: { voters, votersOutgoing } };
  for (let boot = 1; boot <= 2; boot += 1) {
    const log = watcher.watchLog(empty as Log);
    watcher.onOpen(start as unknown as GroupStart);
    watcher.onRole(GROUP, Role.leader, SELF, TERM);
    step(watcher, log);
    watcher.onProcessEnd();
  }
}

test("a sole voter counts as the leader once its term is durable", () => {
  const persist = (durable: number) => (_: NodeWatcher, log: Log) =>
    log.append(GROUP, { term: term(durable), vote: SELF, commit: index(1) }, [], () => {});
  expect(() => leadTwice(persist(TERM - 1))).not.toThrow();
  expect(() => leadTwice(persist(TERM))).toThrow(ONE_LEADER);
});

test("a sole voter also counts as the leader if it uses its term before that", () => {
  const send = (ofTerm: number) => (watcher: NodeWatcher) =>
    watcher.onSent(Uint8Array.of(MessageTag.raft, GROUP, 0, 0, 0, 0x08, 3, 0x20, ofTerm), undefined);
  const commit = (ofTerm: number) => (watcher: NodeWatcher) =>
    watcher.onCommitted(GROUP, [
      { index: index(2), term: term(ofTerm), kind: EntryKind.normal, data: new Uint8Array() },
    ]);
  for (const use of [send, commit]) {
    expect(() => leadTwice(use(TERM - 1))).not.toThrow();
    expect(() => leadTwice(use(TERM))).toThrow(ONE_LEADER);
  }
});

test("a leader that needs other votes counts at once", () => {
  expect(() => leadTwice(() => {}, [1, 2])).toThrow(ONE_LEADER);
  expect(() => leadTwice(() => {}, [1], [1, 2])).toThrow(ONE_LEADER);
});
