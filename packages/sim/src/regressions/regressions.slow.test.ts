import { concatBytes } from "sherd/core/base";
import { expect, test } from "vitest";
import { Cluster } from "../cluster.ts";
import { withoutHistory } from "../network/index.ts";
import { replaceMethods, type Sabotage, type SimHost } from "../node/index.ts";
import { drawProfile } from "../profile.ts";
import { Scenario } from "../testing/scenario.ts";
import { Random, World } from "../world/index.ts";

const KIB = 1024;
/** The WAL is so small that a node which is down for a while needs a snapshot. */
const SMALL_LOG = { segmentBytes: 64 * KIB, frameBytesMax: 56 * KIB, retainedBytesMax: 64 * KIB };

/** A follower is down while more is written than the WAL retains. */
function leaveBehind(scenario: Scenario): { leader: SimHost; behind: SimHost; other: SimHost } {
  const leader = scenario.leader();
  const [behind, other] = scenario.others(leader) as [SimHost, SimHost];
  behind.process?.crash("process");
  for (let at = 0; at < 200; at += 1) {
    const write = scenario.send(leader, "set", `k${at}`, false, 2 * KIB);
    scenario.waitUntil("it is written", () => write.outcome === "done");
  }
  scenario.waitUntil("the log keeps nothing that it lacks", () => leader.node!.log.first(scenario.group) > 100);
  return { leader, behind, other };
}

// Found by seed 506: positions of snapshots were known only from flushes of the process that sends them.
test("a leader that has applied nothing since its start catches up the only other replica", () => {
  const scenario = new Scenario(1n, { log: SMALL_LOG });
  const { leader, behind, other } = leaveBehind(scenario);
  other.process?.crash("process");
  scenario.runFor(1_000);
  leader.process?.crash("process");
  leader.start();
  behind.start();
  scenario.waitUntil("it leads again", () => scenario.leaders().includes(leader));
  const write = scenario.send(behind, "set", "k");
  scenario.waitUntil("a majority serves", () => write.outcome === "done");
  expect(scenario.world.coverage.of("log: snapshot installed")).toBeGreaterThanOrEqual(1);
});

/** The offsets of a transfer message's type and, for `install`, of MsgSnapshot (docs/formats/messages.md). */
const TRANSFER = 2;
const RAFT = 1;
const PART_AT = 1 + 4 + 8 + 8 + 4;
const INSTALL = 3;
const SNAPSHOT_AT = PART_AT + 1 + 8 + 4;

test("a MsgSnapshot that arrives as an ordinary Raft message does not terminate the node", () => {
  let bare = 0;
  const links: NonNullable<Sabotage["links"]> = (real) =>
    replaceMethods(real, {
      send(to, sent) {
        const message = withoutHistory(sent);
        if (message[0] === TRANSFER && message[PART_AT] === INSTALL) {
          const group = message.subarray(1, 5);
          real.send(to, concatBytes([new Uint8Array([RAFT]), group, message.subarray(SNAPSHOT_AT)]));
          bare += 1;
        }
        real.send(to, sent);
      },
    });
  const scenario = new Scenario(2n, { sabotage: { links }, log: SMALL_LOG });
  const { behind } = leaveBehind(scenario);
  behind.start();
  const installed = (): boolean => scenario.world.coverage.of("log: snapshot installed") > 0;
  scenario.waitUntil("the snapshot is installed", installed);
  expect(bare).toBeGreaterThan(0);
  expect(behind.node?.raft.counters.messagesMalformed).toBeGreaterThan(0);
  const write = scenario.send(behind, "set", "k");
  scenario.waitUntil("it serves", () => write.outcome === "done");
});

// Found by seed 1001 of profile swarm: two leaders in one term. A node with an emptied disk and a node that had never
// met it formed a quorum, and neither could know that the first had voted before.
test("a cluster of three does not bootstrap until every node has been contacted", () => {
  const world = new World(1n);
  const profile = drawProfile(new Random(1n), "fault-free");
  const cluster = new Cluster(world, { ...profile, nodes: 3, shards: 1, sabotage: undefined });
  const [first, second, third] = cluster.hosts as [SimHost, SimHost, SimHost];
  const leaders = (): SimHost[] =>
    cluster.hosts.filter(({ node }) => [...(node?.replicas() ?? [])].some(({ leads }) => leads));
  for (const other of [first, second]) {
    cluster.network.block(other.info.id, third.info.id);
    cluster.network.block(third.info.id, other.info.id);
  }
  cluster.start();
  world.run(30_000);
  expect(first.node?.inspect().bootstrapWaitsFor).toEqual([third.info.id]);
  expect(leaders()).toEqual([]);
  cluster.network.heal();
  world.run(60_000, () => leaders().length > 0);
  expect(first.node?.inspect().bootstrapWaitsFor).toEqual([]);
  // A node that has completed one handshake need not be reachable again.
  third.process?.crash("power");
  first.process?.crash("power");
  world.runFor(5_000);
  expect(leaders()).toEqual([]);
  first.start();
  world.run(120_000, () => leaders().length > 0);
  expect(leaders().length).toBeGreaterThan(0);
});
