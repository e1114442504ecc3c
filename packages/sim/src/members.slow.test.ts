import { doubtsAbout, hasOutlivedSource, originOf } from "sherd/core/archive";
import { index, META_GROUP, type ReplicaId, term } from "sherd/core/base";
import { encodeConfChange } from "sherd/core/raft";
import {
  admitNode,
  type ClusterMap,
  drainNode,
  emptyMap,
  placementsOf,
  replaceNode,
} from "sherd/core/replication/cluster";
import { RemovalBarrier } from "sherd/core/replication/replica";
import { expect, onTestFinished, test } from "vitest";
import { patched } from "./bugs/cross-shard-bugs.ts";
import { replaceMethods, type Sabotage, type SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

/** A message tag of `core/replication/messages`. */
const RAFT_MESSAGE = 1;
const CERTIFIED = { certified: true, tokenHash: undefined, nowMs: 0 };

function join(scenario: Scenario, spare: SimHost, name = spare.name): void {
  const [at] = scenario.cluster.hosts.filter(({ node }) => node !== undefined);
  scenario.changeMembers(at as SimHost, (draft) => admitNode(draft, { ...spare.info, name }, CERTIFIED));
  const map = (): ClusterMap | undefined => at?.node?.map;
  scenario.waitUntil("its entry in the map", () => map()?.nodes.has(spare.info.id) === true);
  spare.plan = emptyMap((map() as ClusterMap).clusterId);
  spare.start();
}

/** Whether each host runs exactly the replicas that the map assigns to it, and all of them are voters. */
function isFullyReplicated(hosts: readonly SimHost[], copies: number): boolean {
  const map = hosts[0]?.node?.map as ClusterMap;
  return placementsOf(map).every(({ group, replicas }) => {
    if (group !== META_GROUP && replicas.length !== copies) return false;
    return hosts.every(({ info, node }) => {
      const here = node?.replicaOf(group);
      const planned = replicas.find((replica) => replica.node === info.id);
      if (here === undefined || planned === undefined) return here === planned;
      const { voters, learners, votersOutgoing } = here.stateMachine.applied.confState;
      return (
        here.id === planned.replica &&
        voters.length === replicas.length &&
        voters.includes(here.id) &&
        learners.length + votersOutgoing.length === 0
      );
    });
  });
}

const namesAt = ({ node }: SimHost): string[] => [...(node?.map.nodes.values() ?? [])].map(({ name }) => name).sort();

test("a node whose disk is lost is replaced by a new one under its name, with all that was acknowledged", () => {
  const scenario = new Scenario(31n, { spares: 1 });
  const [first, lost, third] = scenario.cluster.hosts as [SimHost, SimHost, SimHost];
  const [spare] = scenario.cluster.spares as [SimHost];
  const written = Array.from({ length: 50 }, (_, at) => scenario.send(first, "set", `key:${at}`));
  scenario.waitUntil("answers", () => written.every(({ outcome }) => outcome === "done"));
  lost.process?.crash("power");
  scenario.waitUntil("silence", () => first.node?.isUp(lost.info.id) === false);
  scenario.changeMembers(first, (draft) => replaceNode(draft, lost.name, (node) => first.node?.isUp(node) === true));
  join(scenario, spare, lost.name);
  scenario.waitUntil("three whole replicas", () => isFullyReplicated([first, spare, third], 3));
  scenario.waitUntil("the old one is forgotten", () => String(namesAt(first)) === "n1,n2,n3");
  // The new node and one old node form a quorum.
  first.process?.crash("power");
  const reads = written.map(({ keys: [key] }) => scenario.send(spare, "get", key as string));
  scenario.waitUntil("answers", () => reads.every(({ outcome }) => outcome === "done"));
  expect(reads.map((read) => read.kind === "get" && read.result)).toEqual(
    written.map((write) => write.kind === "set" && write.value),
  );
});

/** Returns the outgoing voters that the old leader knows, once a quorum of the new members has elected a leader. */
function losePowerAfterMove(): readonly ReplicaId[] | undefined {
  const scenario = new Scenario(33n, { spares: 1 });
  const [[spare], leader] = [scenario.cluster.spares as [SimHost], scenario.leader()];
  const [leaving, lost] = scenario.others(leader) as [SimHost, SimHost];
  join(scenario, spare);
  scenario.changeMembers(leader, (draft) => drainNode(draft, leaving.name, "removed"));
  scenario.waitUntil("the move", () => leaving.node?.replicaOf(scenario.group) === undefined, { msMax: 60_000 });
  for (const host of [leader, leaving, lost, spare]) host.process?.crash("power");
  for (const host of [leader, spare]) host.start();
  scenario.waitUntil("a new leader", () => [leader, spare].some(({ node }) => node?.replicaOf(scenario.group)?.leads));
  return leader.node?.replicaOf(scenario.group)?.stateMachine.applied.confState.votersOutgoing;
}

test("an idle shard keeps its quorum if the power fails just after a replica has moved", () => {
  expect(losePowerAfterMove()).toEqual([]);
});

test("a deliberate bug is found: a removed voter is deleted before its removal is durable", () => {
  onTestFinished(patched(RemovalBarrier, () => ({ onConfChange() {} })).patch!());
  expect(losePowerAfterMove).toThrow("a new leader: not within");
});

test("three nodes grow to five and shrink to three others while the meta leader crashes repeatedly", () => {
  const scenario = new Scenario(32n, { spares: 2 });
  const [first, second, third] = scenario.cluster.hosts as [SimHost, SimHost, SimHost];
  const spares = scenario.cluster.spares as [SimHost, SimHost];
  const all = [first, second, third, ...spares];
  const written = Array.from({ length: 50 }, (_, at) => scenario.send(first, "set", `key:${at}`));
  scenario.waitUntil("answers", () => written.every(({ outcome }) => outcome === "done"));
  const killLeaders = (whole: () => boolean): void => {
    for (let round = 0; round < 60 && !whole(); round += 1) {
      if (round % 4 === 3) {
        const leader = all.find(({ node }) => node?.replicaOf(META_GROUP)?.leads === true);
        leader?.process?.crash("process");
        scenario.runFor(300);
        leader?.start();
      }
      scenario.runFor(1_000);
    }
    for (const host of all) if (!host.alive && host.refusal === undefined) host.start();
    scenario.waitUntil("whole", whole);
  };
  for (const spare of spares) join(scenario, spare);
  killLeaders(() => isFullyReplicated(all, 3));
  for (const host of [first, second]) {
    scenario.waitUntil("a leader of the map", () =>
      all.some(({ node }) => node?.replicaOf(META_GROUP)?.leads === true),
    );
    scenario.changeMembers(third, (draft) => drainNode(draft, host.name, "removed"));
  }
  const left = [third, ...spares];
  killLeaders(() => isFullyReplicated(left, 3) && namesAt(third).length === 3);
  for (const host of [first, second]) host.process?.crash("process");
  const reads = written.map(({ keys: [key] }) => scenario.send(spares[0], "get", key as string));
  scenario.waitUntil("answers", () => reads.every(({ outcome }) => outcome === "done"));
  expect(reads.map((read) => read.kind === "get" && read.result)).toEqual(
    written.map((write) => write.kind === "set" && write.value),
  );
});

test("the cluster id changes with the membership, and a node that was down meanwhile still rejoins", () => {
  const scenario = new Scenario(34n, { spares: 1 });
  const [first, second, away] = scenario.cluster.hosts as [SimHost, SimHost, SimHost];
  const [spare] = scenario.cluster.spares as [SimHost];
  const idAt = ({ node }: SimHost): unknown => node?.map.clusterId;
  const before = idAt(first);
  away.process?.crash("power");
  scenario.waitUntil("silence", () => first.node?.isUp(away.info.id) === false);
  join(scenario, spare);
  expect(idAt(first)).not.toBe(before);
  const versionAt = ({ node }: SimHost): number | undefined => node?.map.version;
  scenario.waitUntil("all know it", () => [second, spare].every((host) => versionAt(host) === versionAt(first)));
  // All nodes that it knows are down, and the running node is in none of its maps.
  first.process?.crash("power");
  second.process?.crash("power");
  away.start();
  scenario.waitUntil(
    "the newcomer finds it",
    () => idAt(away) === idAt(spare) && away.node?.isUp(spare.info.id) === true,
  );
  first.start();
  second.start();
  scenario.waitUntil("all are there", () =>
    [first, second, spare].every(({ info }) => away.node?.isUp(info.id) === true),
  );
  const write = scenario.send(away, "set", "k");
  scenario.waitUntil("the answer", () => write.outcome === "done");
});

test("a leader that gets the same membership change twice through delayed messages applies it once", () => {
  const scenario = new Scenario(33n);
  const leader = scenario.leader();
  const replica = leader.node?.replicaOf(scenario.group);
  const voters = (): readonly number[] => replica?.stateMachine.applied.confState.voters ?? [];
  const other = voters().find((voter) => voter !== replica?.id) as ReplicaId;
  const change = encodeConfChange([{ kind: "remove", replica: other }]);
  leader.process?.run(() => {
    replica?.reconfigure(change);
    replica?.reconfigure(change);
  });
  scenario.waitUntil("the change", () => voters().length === 2);
  expect([voters().includes(other), replica?.configurations]).toEqual([false, 1]);
  const write = scenario.send(leader, "set", "k");
  scenario.waitUntil("the answer", () => write.outcome === "done");
});

test("a node without replicas keeps no idle group awake while it is away", () => {
  let sent = 0;
  const counted: Sabotage = {
    links: (links) =>
      replaceMethods(links, {
        send(to, message, queuedBytesMax) {
          if (message[0] === RAFT_MESSAGE) sent += 1;
          links.send(to, message, queuedBytesMax);
        },
      }),
  };
  const scenario = new Scenario(35n, { sabotage: counted, spares: 1 });
  const [first, second, drained] = scenario.cluster.hosts as [SimHost, SimHost, SimHost];
  const [spare] = scenario.cluster.spares as [SimHost];
  join(scenario, spare);
  const all = [first, second, drained, spare];
  scenario.waitUntil("whole", () => isFullyReplicated(all, 3));
  scenario.changeMembers(first, (draft) => drainNode(draft, drained.name, "drained"));
  scenario.waitUntil(
    "it has nothing",
    () => isFullyReplicated(all, 3) && [...(drained.node?.replicas() ?? [])].length === 0,
  );
  drained.process?.crash("power");
  scenario.runFor(15_000);
  sent = 0;
  scenario.runFor(20_000);
  expect(sent).toBe(0);
});

test("all initial hosts are replaced, and do not bootstrap a second cluster when wiped and isolated", () => {
  const scenario = new Scenario(37n, { spares: 3 });
  const { hosts: first, spares: later, network } = scenario.cluster;
  const addresses = first.map(({ info: { addresses } }) => `${addresses.host}:${addresses.peerPort}`);
  const beside = first.map(() => ({ changed: false }));
  // One node dies before the changes, and learns of none of them.
  const dead = first[2] as SimHost;
  for (const [at, host] of first.entries()) {
    host.seeds = addresses.filter((address) => address !== addresses[at]);
    host.joinState = beside[at];
  }
  for (const host of first) {
    host.process?.crash("process");
    if (host !== dead) host.start();
  }
  scenario.waitUntil("a leader", () => scenario.leaders().length === 1);
  for (const spare of later) join(scenario, spare);
  const [at] = later as [SimHost];
  scenario.waitUntil("new nodes", () => later.every(({ node }) => node !== undefined));
  for (const host of first) scenario.changeMembers(at, (draft) => drainNode(draft, host.name, "removed"));
  scenario.waitUntil("the new ones alone", () => isFullyReplicated(later, 3) && namesAt(at).length === 3, {
    msMax: 15_000,
  });
  expect(beside.map(({ changed }) => changed)).toEqual([true, true, false]);

  for (const host of first) {
    for (const { info } of later) {
      network.block(host.info.id, info.id);
      network.block(info.id, host.info.id);
    }
  }
  const beginAnew = (): void => {
    for (const host of first) {
      host.process?.crash("process");
      host.mayHaveLostData = true;
      host.emptyDisk();
      host.start();
    }
    scenario.runFor(30_000);
  };
  beginAnew();
  for (const { disk } of first) expect(disk.paths()).not.toContain("bootstrapped");
  // If the nodes forgot that, they would form a second cluster with the same ids, which the checkers detect.
  for (const host of beside) host.changed = false;
  expect(beginAnew).toThrow("at most one leader per term");
});

test("the replacement of a node never casts doubt on a base that was copied from it", () => {
  const scenario = new Scenario(31n, { spares: 1 });
  const { cluster, group } = scenario;
  const [first, lost] = cluster.hosts as [SimHost, SimHost];
  const [spare] = cluster.spares as [SimHost];
  const maps = [first.node!.map];
  first.node!.components.map.onChange((map) => void maps.push(map));
  const origin = originOf(first.node!.map, group, lost.info.id);
  const base = { groups: [{ group, index: index(1), term: term(1), bytes: 0, checksum: 0, origin }] };
  lost.process?.crash("power");
  scenario.waitUntil("silence", () => first.node?.isUp(lost.info.id) === false);
  scenario.changeMembers(first, (draft) => replaceNode(draft, lost.name, () => false));
  join(scenario, spare, lost.name);
  scenario.waitUntil("the old one is forgotten", () => first.node?.map.nodes.has(lost.info.id) === false);
  expect(maps.flatMap((map) => doubtsAbout(base, map))).toEqual([]);
  expect(hasOutlivedSource(base, maps.at(-1)!)).toBe(true);
  expect(maps.at(-1)?.membership?.removedIntact).toContain(origin.replicas[0]?.replica);
});
