import { type GroupId, groupId, META_GROUP } from "sherd/core/base";
import { EntryKind } from "sherd/core/raft";
import { addToken, admitNode, drainNode, emptyMap } from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import { replaceMethods, type Sabotage, type SimHost } from "../node/index.ts";
import { Scenario } from "../testing/scenario.ts";

const KIB = 1024;
/** A node that is away for a while needs a snapshot. */
const SMALL_LOG = { segmentBytes: 64 * KIB, frameBytesMax: 56 * KIB, retainedBytesMax: 64 * KIB, rewriteBytesMax: 0 };
const CERTIFIED = { certified: true, tokenHash: undefined, nowMs: 0 };

/** Stalls applying on node n3, as a full memtable does, until its Raft core accepts a snapshot of the group. */
class Stall {
  isStalled = false;
  hasQueuedChange = false;
  readonly sabotage: Sabotage;

  constructor(group: GroupId) {
    const isStalled = (): boolean => this.isStalled;
    this.sabotage = {
      store: (store, { process }) =>
        replaceMethods(store, {
          get full() {
            return store.full || (process.name === "n3" && isStalled());
          },
        }),
      raft: (core, { process }) =>
        process.name !== "n3"
          ? core
          : replaceMethods(core, {
              exec: (events) =>
                core.exec(
                  replaceMethods(events, {
                    onCommitted: (of, entries) => {
                      this.hasQueuedChange ||= of === group && entries.some(({ kind }) => kind !== EntryKind.normal);
                      events.onCommitted(of, entries);
                    },
                    onReady: (ready) => {
                      if (ready.group === group && ready.snapshot !== undefined) this.isStalled = false;
                      events.onReady(ready);
                    },
                  }),
                ),
            }),
    };
  }
}

function write(scenario: Scenario, at: SimHost, count: number): void {
  for (let number = 0; number < count; number += 1) {
    const operation = scenario.send(at, "set", `k${number % 10}`, false, 2 * KIB);
    scenario.waitUntil("the write is answered", () => operation.outcome !== "open");
  }
}

function separate({ cluster: { network } }: Scenario, one: SimHost, others: readonly SimHost[]): void {
  for (const { info } of others) {
    network.block(one.info.id, info.id);
    network.block(info.id, one.info.id);
    // A connection that stayed open would deliver everything later.
    network.cut(info.id, one.info.id);
  }
}

/** n4 replaces n2. n3 has queued the entry that makes n4 a learner, and misses the promotion and much else. */
function leaveBehind(scenario: Scenario, stall: Stall, group: GroupId): void {
  const [n1, n2, n3, n4] = [...scenario.cluster.hosts, ...scenario.cluster.spares] as [
    SimHost,
    SimHost,
    SimHost,
    SimHost,
  ];
  scenario.waitUntil("n3 leads nothing", () => [...n3.node!.replicas()].every(({ leads }) => !leads));
  stall.isStalled = true;
  scenario.changeMembers(n1, (draft) => admitNode(draft, n4.info, CERTIFIED));
  scenario.waitUntil("n4 is in the map", () => n1.node!.map.nodes.has(n4.info.id));
  n4.plan = emptyMap(n1.node!.map.clusterId);
  n4.start();
  scenario.changeMembers(n1, (draft) => drainNode(draft, n2.name, "removed"));
  scenario.waitUntil("a membership entry is queued", () => stall.hasQueuedChange);
  // The commit index becomes durable with the next entry.
  scenario.changeMembers(n1, (draft) => addToken(draft, { hash: "token", untilMs: 1 }, 0));
  write(scenario, n1, 2);
  separate(scenario, n3, [n1, n2, n4]);
  scenario.world.runFor(30_000, () => !n1.node!.map.nodes.has(n2.info.id));
  expect(n4.node!.replicaOf(group)!.stateMachine.applied.confState).toMatchObject({ learners: [], votersOutgoing: [] });
  write(scenario, n1, 200);
  scenario.waitUntil("the log is compacted", () => n1.node!.log.first(group) > n3.node!.log.last(group) + 1);
}

const GROUPS = { "a shard": groupId(1), "the meta group": META_GROUP };
const RESTARTS = ["without a restart", "after a restart", "with a crash during the install"] as const;
const CASES = Object.entries(GROUPS).flatMap(([name, group]) => RESTARTS.map((restart) => ({ name, group, restart })));

// The entry made n4 a learner again in the Raft core of n3, so n3 never asked n4 for its vote.
test.each(CASES)("$name: a queued membership entry is not applied on top of a snapshot, $restart", (given) => {
  const { group, restart } = given;
  const stall = new Stall(group);
  const scenario = new Scenario(4n, { sabotage: stall.sabotage, log: SMALL_LOG, spares: 1 });
  const [n1, , n3, n4] = [...scenario.cluster.hosts, ...scenario.cluster.spares] as [
    SimHost,
    SimHost,
    SimHost,
    SimHost,
  ];
  leaveBehind(scenario, stall, group);
  if (restart === "after a restart") {
    n3.process?.crash("process");
    n3.start();
  }
  scenario.cluster.network.heal();
  scenario.waitUntil("n3 accepts a snapshot", () => !stall.isStalled);
  expect(scenario.world.coverage.of("snapshot accepted while a membership entry is queued")).toBeGreaterThan(0);
  if (restart === "with a crash during the install") {
    expect(n3.node!.replicaOf(group)!.transfers.installing).toBe(true);
    n3.process?.crash("power");
    n3.start();
  }
  scenario.runFor(5_000);
  // n4 misses an entry, so only n3 can be elected once n1 is gone.
  separate(scenario, n4, [n1, n3]);
  scenario.runFor(4_000);
  scenario.changeMembers(n1, (draft) => addToken(draft, { hash: "another token", untilMs: 1 }, 0));
  write(scenario, n1, 1);
  n1.process?.crash("power");
  scenario.cluster.network.heal();
  scenario.waitUntil("n3 leads", () => n3.node!.replicaOf(group)!.leads);
});
