import { META_GROUP } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { UserInfo } from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

interface Change {
  readonly name: string;
  reply: Reply | undefined;
}

/** Asks a node to create a user. */
function add(to: SimHost, name: string): Change {
  const change: Change = { name, reply: undefined };
  const make = (users: readonly UserInfo[]): readonly UserInfo[] => [
    ...users.filter((user) => user.name !== name),
    { name, rules: "on" },
  ];
  to.process?.run(() =>
    to.node?.changeUsers(make, (reply) => {
      expect(change.reply).toBeUndefined();
      change.reply = reply;
    }),
  );
  return change;
}

const usersOf = ({ node }: SimHost): string[] => (node?.map.users?.list ?? []).map(({ name }) => name).sort();
const isDone = ({ reply }: Change): boolean => reply?.type === "simple";
const metaLeader = (scenario: Scenario): SimHost =>
  scenario.cluster.hosts.find(({ node }) => node?.replicaOf(META_GROUP)?.leads === true) as SimHost;

test("a new user is known at its node when the reply arrives, and at all other nodes shortly after", () => {
  const scenario = new Scenario(21n);
  for (const [at, host] of scenario.cluster.hosts.entries()) {
    const change = add(host, `user-${at}`);
    scenario.waitUntil("the answer", () => change.reply !== undefined);
    expect(isDone(change)).toBe(true);
    expect(usersOf(host)).toContain(change.name);
    const fromMs = scenario.world.nowMs;
    scenario.waitUntil("all know it", () => scenario.cluster.hosts.every((one) => usersOf(one).includes(change.name)));
    // This is less than the interval between hints, so the change was pushed to the nodes.
    expect(scenario.world.nowMs - fromMs).toBeLessThan(200);
  }
});

test("acknowledged changes survive concurrent changes from all nodes and repeated crashes of the meta leader", () => {
  const scenario = new Scenario(22n);
  const changes: Change[] = [];
  for (let round = 0; round < 6; round += 1) {
    for (const [at, host] of scenario.cluster.hosts.entries()) {
      for (let n = 0; n < 4; n += 1) changes.push(add(host, `user-${round}-${at}-${n}`));
    }
    scenario.runFor(5 * round);
    const leader = metaLeader(scenario);
    leader.process?.crash("power");
    scenario.runFor(1_000);
    leader.start();
    scenario.waitUntil("a leader of the map", () => metaLeader(scenario) !== undefined);
    scenario.runFor(1_000);
  }
  scenario.runFor(12_000);
  const done = changes.filter(isDone);
  expect(done.length).toBeGreaterThan(changes.length / 3);
  const [first, ...others] = scenario.cluster.hosts.map(usersOf);
  for (const other of others) expect(other).toEqual(first);
  expect(done.map(({ name }) => name).filter((name) => first?.includes(name) !== true)).toEqual([]);
  // A user whose creation was definitely refused does not exist.
  const refused = changes.filter(({ reply }) => reply?.type === "error" && reply.kind !== "INDETERMINATE");
  expect(refused.map(({ name }) => name).filter((name) => first?.includes(name) === true)).toEqual([]);
});

const isCurrent = ({ node }: SimHost): boolean => node?.mapIsCurrent === true;

test("a node trusts its map once the meta group has recorded its current boot, and not while it is isolated", () => {
  const scenario = new Scenario(23n);
  expect(scenario.cluster.hosts.every(isCurrent)).toBe(true);
  const late = scenario.others(metaLeader(scenario))[0] as SimHost;
  late.process?.crash("power");
  const change = add(metaLeader(scenario), "made meanwhile");
  scenario.waitUntil("the answer", () => change.reply !== undefined);
  expect(isDone(change)).toBe(true);

  scenario.isolate(late);
  late.start();
  scenario.runFor(20_000);
  expect([isCurrent(late), usersOf(late)]).toEqual([false, []]);

  scenario.cluster.network.heal();
  scenario.waitUntil("it has heard", () => isCurrent(late));
  expect(usersOf(late)).toEqual([change.name]);
});

test("without a quorum of the meta group, running nodes keep trusting their map, but a starting node does not", () => {
  const scenario = new Scenario(24n);
  const [running, restarted, gone] = scenario.cluster.hosts as [SimHost, SimHost, SimHost];
  restarted.process?.crash("process");
  gone.process?.crash("power");
  scenario.runFor(5_000);
  scenario.isolate(running);
  restarted.start();
  scenario.runFor(20_000);
  expect([isCurrent(running), isCurrent(restarted)]).toEqual([true, false]);
});
