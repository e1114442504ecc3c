import { expect, test } from "vitest";
import type { Sabotage, SimHost } from "./node/index.ts";
import { replaceMethods } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

/** The tag of Raft messages in `core/replication/messages`. */
const RAFT_MESSAGE = 1;
/** An idle group is quiescent after this time. */
const QUIESCE_MS = 8_000;

/** A cluster that has been idle for a while. */
class IdleScenario extends Scenario {
  readonly #sent: { count: number };

  constructor(seed: bigint, sabotage: Sabotage = {}) {
    const sent = { count: 0 };
    super(seed, {
      sabotage: {
        ...sabotage,
        links: (links) =>
          replaceMethods(links, {
            send(to, message, queuedBytesMax) {
              if (message[0] === RAFT_MESSAGE) sent.count += 1;
              links.send(to, message, queuedBytesMax);
            },
          }),
      },
    });
    this.#sent = sent;
    this.runFor(QUIESCE_MS);
  }

  /** Runs for `ms`, and returns the number of Raft messages between nodes. */
  messagesIn(ms: number): number {
    const before = this.#sent.count;
    this.runFor(ms);
    return this.#sent.count - before;
  }

  write(to: SimHost): void {
    const write = this.send(to, "set", "k");
    this.waitUntil("the write is answered", () => write.outcome !== "open");
    expect(write.outcome).toBe("done");
  }
}

test("an idle group sends nothing, serves at once, and becomes quiescent again", () => {
  const scenario = new IdleScenario(1n);
  const leader = scenario.leader();
  expect(scenario.messagesIn(30_000)).toBe(0);
  const atMs = scenario.world.nowMs;
  scenario.write(leader);
  expect(scenario.world.nowMs - atMs).toBeLessThan(50);
  scenario.runFor(QUIESCE_MS);
  expect(scenario.messagesIn(30_000)).toBe(0);
  expect(scenario.leader()).toBe(leader);
});

test("a leader sends an uncommitted entry again, however long its appends were lost", () => {
  const scenario = new IdleScenario(1n);
  const [leader, { lostInGroup }] = [scenario.leader(), scenario.cluster.network];
  const replica = leader.node!.replicaOf(scenario.group)!;
  const committed = replica.committed;
  lostInGroup.set(scenario.group, "appends");
  scenario.send(leader, "set", "k");
  scenario.runFor(QUIESCE_MS);
  expect(replica).toMatchObject({ leads: true, committed });
  lostInGroup.clear();
  scenario.runFor(1_000);
  expect(replica.committed).toBeGreaterThan(committed);
});

const losses: Readonly<Record<string, (scenario: Scenario, leader: SimHost) => void>> = {
  "is killed": (_scenario, leader) => leader.process?.crash("process"),
  "loses its power": (_scenario, leader) => leader.process?.crash("power"),
  hangs: (_scenario, leader) => leader.process?.pause(),
  "is cut off": (scenario, leader) => scenario.isolate(leader),
};

for (const [what, lose] of Object.entries(losses)) {
  test(`another replica leads when the leader of a quiescent group ${what}`, () => {
    const scenario = new IdleScenario(2n);
    const leader = scenario.leader();
    const atMs = scenario.world.nowMs;
    lose(scenario, leader);
    scenario.waitUntil("another leads", () => scenario.leaders().some((host) => host !== leader));
    expect(scenario.world.nowMs - atMs).toBeLessThan(4_000);
    scenario.write(scenario.leaders().find((host) => host !== leader) as SimHost);
  });
}

test("a restarted or partitioned follower catches up without disturbing the leader", () => {
  const scenario = new IdleScenario(3n);
  const leader = scenario.leader();
  const [first, second] = scenario.others(leader) as [SimHost, SimHost];
  const term = leader.node?.replicaOf(scenario.group)?.term;
  first.process?.crash("process");
  scenario.isolate(second);
  first.start();
  scenario.waitUntil("it serves", () => first.node !== undefined);
  scenario.write(leader);
  scenario.cluster.network.heal();
  const applied = (host: SimHost): number | undefined => host.node?.replicaOf(scenario.group)?.applied;
  scenario.waitUntil("all have it", () => [first, second].every((host) => applied(host) === applied(leader)));
  scenario.runFor(QUIESCE_MS);
  expect(scenario.messagesIn(10_000)).toBe(0);
  expect(leader.node?.replicaOf(scenario.group)).toMatchObject({ leads: true, term });
});

test("detects replicas that stay quiescent when their leader is unreachable", () => {
  const scenario = new IdleScenario(2n, {
    raft: (core) => replaceMethods(core, { tick: (group) => core.tick(group, 40) }),
  });
  scenario.leader().process?.pause();
  expect(() => scenario.waitUntil("another leads", () => scenario.leaders().length > 1)).toThrow("not within 10000 ms");
});
