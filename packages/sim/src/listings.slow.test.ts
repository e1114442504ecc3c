/** SCAN, KEYS and DBSIZE on the cluster port list every key while leaders and slots move. */
import { encodeCommand } from "@sherd/client/protocol";
import { groupId, latin1 } from "sherd/core/base";
import { OK, type Reply } from "sherd/core/execution/commands";
import { SUM_MS_MAX } from "sherd/core/node";
import { admitNode, drainNode, emptyMap, replaceNode } from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import { shown } from "../../server/src/core/execution/commands/testing/rows.ts";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";
import { ClientConnection } from "./workload/connection.ts";
import { parseMasters, parseScanReply } from "./workload/master-scanner.ts";

const KEYS = Array.from({ length: 60 }, (_, at) => `key${at}`).sort();
/** Nodes accept listings again this long after a change. The margin covers the drift of their clocks. */
const SETTLE_MS = SUM_MS_MAX + 500;

/** A cluster with a client that opens a new connection for every command, as a pool may. */
class Listings extends Scenario {
  constructor({ shards = 1, copies = 3, spares = 0 } = {}) {
    super(1n, { spares, shards, copies });
  }

  ask(host: SimHost, command: string, redirect = true): Reply {
    const replies: Reply[] = [];
    const connection = ClientConnection.open(this.world, this.world.random.stream("clients"), host, redirect, {
      onReply: (reply) => void replies.push(reply),
      onBroken: () => undefined,
    })!;
    connection.send(encodeCommand(command.split(" ") as [string, ...string[]]));
    this.waitUntil(command, () => replies.length > 0);
    connection.close();
    return replies[0]!;
  }

  fill(): this {
    for (const key of KEYS) expect(this.ask(this.leader(), `set ${key} v`, false)).toMatchObject({ text: "OK" });
    return this;
  }

  /** Returns the sorted keys with their repeats. */
  scan(host: SimHost, from = "0"): string[] {
    const { cursor, keys } = parseScanReply(this.ask(host, `scan ${from}`));
    return [...keys, ...(cursor === "0" ? [] : this.scan(host, cursor))].sort();
  }

  scanAll(): string[] {
    return this.cluster.hosts.flatMap((host) => this.scan(host)).sort();
  }

  /** Returns what a client gets that adds up KEYS and DBSIZE of these masters: "right", or the first error or mistake. */
  survey(masters: readonly SimHost[], between?: () => void): string {
    const keys: string[] = [];
    let count = 0;
    for (const host of masters) {
      const [listed, counted] = [this.ask(host, "keys *"), this.ask(host, "dbsize")];
      if (listed.type === "error") return listed.kind;
      if (listed.type === "array")
        keys.push(...listed.items.map((key) => (key.type === "bulk" ? latin1(key.bytes) : "")));
      if (counted.type === "integer") count += Number(counted.value);
      between?.();
    }
    return keys.sort().join() === KEYS.join() && count === KEYS.length
      ? "right"
      : `${keys.length} keys, ${count} counted`;
  }

  masters(): SimHost[] {
    const ids = parseMasters(this.ask(this.cluster.hosts.find(({ node }) => node !== undefined)!, "cluster slots"));
    return this.cluster.hosts.filter(({ info }) => ids.has(info.id));
  }

  /** Moves the leaderships of all shards of `from`. */
  moveLeaders(from: SimHost, to: SimHost): void {
    const groups = from.node!.map.shards.map(({ group }) => group).filter((one) => from.node!.replicaOf(one)!.leads);
    from.process?.run(() => {
      for (const group of groups) from.node!.raft.transferLeader(group, to.node!.replicaOf(group)!.id);
      from.node!.env.requestIteration();
    });
    this.waitUntil("the transfers", () => groups.every((group) => to.node!.replicaOf(group)!.leads));
    this.runFor(10);
  }

  losePower(host: SimHost): void {
    host.process?.crash("power");
    host.start();
    this.waitUntil("the restart", () => host.node?.status().ready === true);
  }

  /** Lets a follower lead until the preferred node takes the shard back for good, and returns that follower. */
  leadBriefly(meanwhile?: (leader: SimHost) => void): SimHost {
    const preferred = this.leader();
    const former = this.others(preferred)[0]!;
    this.transferLeader(former);
    meanwhile?.(former);
    this.waitUntil("the return", () => this.leaders().includes(preferred));
    this.runFor(100);
    return former;
  }

  addSpare(at: SimHost, name?: string): SimHost {
    const spare = this.cluster.spares[0]!;
    const credentials = { certified: true, tokenHash: undefined, nowMs: 0 };
    this.changeMembers(at, (draft) => admitNode(draft, { ...spare.info, name: name ?? spare.name }, credentials));
    this.waitUntil("its entry in the map", () => at.node!.map.nodes.has(spare.info.id));
    spare.plan = emptyMap(at.node!.map.clusterId);
    spare.start();
    this.waitUntil("its map", () => spare.node?.mapIsCurrent === true);
    return spare;
  }
}

test("elections in a new cluster that has no keys yet do not make listings repeat keys", () => {
  const scenario = new Listings({ shards: 3 });
  scenario.leadBriefly();
  expect(scenario.fill().scanAll()).toEqual(KEYS);
});

test("a scan finishes a shard whose leader moves to another node between two calls", () => {
  const scenario = new Listings().fill();
  let first: Reply = OK;
  const former = scenario.leadBriefly((leader) => (first = scenario.ask(leader, "scan 0")));
  const { cursor, keys } = parseScanReply(first);
  expect([...keys, ...scenario.scan(former, cursor)].sort()).toEqual(KEYS);
  expect(scenario.scan(former)).toEqual(KEYS);
});

test("a former leader lists its shard after a power failure, and fails while it is cut off", () => {
  const scenario = new Listings().fill();
  const former = scenario.leadBriefly();
  scenario.losePower(former);
  expect(scenario.scan(former)).toEqual(KEYS);
  expect(scenario.leader()).not.toBe(former);
  scenario.isolate(former);
  expect(scenario.ask(former, "scan 0").type).toBe("error");
});

test("a node lists the slots that have moved to a shard on another node, also after a power failure", () => {
  const scenario = new Listings({ shards: 3, copies: 1 }).fill();
  const source = scenario.leader();
  const before = scenario.scan(source);
  const order = { kind: "range", range: { from: 0, to: 4_000 }, to: groupId(2) } as const;
  source.process?.run(() => source.node?.reshard({ order, bytesPerSecond: 1e7 }, () => undefined));
  scenario.waitUntil("the move", () => source.node?.map.layout !== undefined && source.node.map.reshard === undefined);
  expect(scenario.scan(source)).toEqual(before);
  scenario.losePower(source);
  expect(scenario.scan(source)).toEqual(before);
  expect(scenario.ask(source, "flushall")).toEqual(OK);
  expect(scenario.scanAll().filter((key) => before.includes(key))).toEqual([]);
});

test("a drained node lists the shard that it has led, also after a power failure", () => {
  const scenario = new Listings({ spares: 1 }).fill();
  const drained = scenario.leader();
  scenario.addSpare(drained);
  scenario.changeMembers(drained, (draft) => drainNode(draft, drained.name, "drained"));
  scenario.waitUntil("the drain", () => drained.node?.replicaOf(scenario.group) === undefined, { msMax: 60_000 });
  scenario.losePower(drained);
  expect(scenario.scan(drained)).toEqual(KEYS);
});

test("a node that replaces a lost leader lists that leader's keys", () => {
  const scenario = new Listings({ spares: 1 }).fill();
  const lost = scenario.leader();
  const other = scenario.others(lost)[0]!;
  lost.process?.crash("power");
  scenario.waitUntil("silence", () => other.node?.isUp(lost.info.id) === false);
  scenario.changeMembers(other, (draft) => replaceNode(draft, lost.name, (node) => other.node!.isUp(node)));
  expect(scenario.scan(scenario.addSpare(other, lost.name))).toEqual(KEYS);
});

test("the master that a node names while it knows no leader lists the shard, although it never leads", () => {
  const scenario = new Listings().fill();
  const follower = scenario.others(scenario.leader())[1]!;
  scenario.isolate(follower);
  scenario.waitUntil("no known leader", () => follower.node?.leaderOf(scenario.group) === undefined);
  expect([...parseMasters(scenario.ask(follower, "cluster slots")).keys()]).toEqual([follower.info.id]);
  scenario.cluster.network.heal();
  scenario.runFor(3_000);
  expect(scenario.scan(follower)).toEqual(KEYS);
});

test("FLUSHALL on a former leader clears its shard, and nothing that is written after its reply", () => {
  const scenario = new Listings().fill();
  const former = scenario.leadBriefly();
  expect(scenario.ask(former, "flushall")).toEqual(OK);
  expect(scenario.ask(scenario.leader(), "set later v")).toEqual(OK);
  scenario.transferLeader(former);
  scenario.runFor(10_000);
  expect(scenario.scan(former)).toEqual(["later"]);
});

test("with one shard, a former leader reports all keys, and only the leader is shown as a master", () => {
  const scenario = new Listings().fill();
  const former = scenario.leadBriefly();
  expect([scenario.survey([former]), scenario.survey([scenario.leader()])]).toEqual(["right", "right"]);
  expect(scenario.ask(former, "randomkey").type).toBe("bulk");
  expect(
    shown(scenario.ask(former, "cluster nodes"))
      .match(/(master|slave) \S+/g)
      ?.sort(),
    // Redisson reads from a replica that names its master, and skips one that does not.
  ).toEqual(["master -", "slave -", "slave -"]);
});

test("KEYS and DBSIZE add up although shards change their leader between two replies", () => {
  const scenario = new Listings({ shards: 6 }).fill();
  const [first, ...others] = scenario.masters();
  for (const to of others) {
    const group = to.node!.map.shards.find((shard) => to.node!.replicaOf(shard.group)!.leads)!.group;
    let hasMoved = false;
    const move = (): void => {
      if (hasMoved) return;
      hasMoved = true;
      to.process?.run(() => {
        to.node!.raft.transferLeader(group, first!.node!.replicaOf(group)!.id);
        to.node!.env.requestIteration();
      });
      scenario.waitUntil("the transfer", () => first!.node!.replicaOf(group)!.leads);
    };
    expect(scenario.survey([first!, ...others], move)).toBe("right");
  }
});

test("KEYS fails if slots move to a master that has already replied, and adds up again later", () => {
  const scenario = new Listings({ shards: 3, copies: 1 }).fill();
  const source = scenario.leader();
  const masters = [...scenario.others(source), source];
  const order = { kind: "range", range: { from: 0, to: 4_000 }, to: groupId(2) } as const;
  let replies = 0;
  const move = (): void => {
    replies += 1;
    if (replies !== 2) return;
    source.process?.run(() => source.node?.reshard({ order, bytesPerSecond: 1e7 }, () => undefined));
    scenario.waitUntil(
      "the move",
      () => source.node?.map.layout !== undefined && source.node.map.reshard === undefined,
    );
  };
  expect(scenario.survey(masters, move)).toBe("TRYAGAIN");
  scenario.runFor(SETTLE_MS);
  expect(scenario.survey(masters)).toBe("right");
});

test.each([3, 5])(
  "with %d shards, the topologies from before, during and after a node's outage all add up",
  (shards) => {
    const scenario = new Listings({ shards }).fill();
    const before = scenario.masters();
    const failed = before[1]!;
    failed.process?.crash("power");
    scenario.runFor(5_000 + SETTLE_MS);
    const during = scenario.masters();
    expect([during.includes(failed), scenario.survey(during)]).toEqual([false, "right"]);
    failed.start();
    const leadsAgain = (): boolean =>
      failed.node?.map.shards.some(({ group }) => failed.node?.replicaOf(group)?.leads) === true;
    scenario.waitUntil("its leaderships", leadsAgain, { msMax: 90_000 });
    scenario.runFor(SETTLE_MS);
    expect([scenario.survey(before), scenario.survey(during)]).toEqual(["right", "right"]);
  },
);

test("a client whose only master has lost all shards gets an error, and one with a new topology all keys", () => {
  const scenario = new Listings({ shards: 3 }).fill();
  const [one, other, third] = scenario.masters() as [SimHost, SimHost, SimHost];
  scenario.moveLeaders(other, one);
  scenario.runFor(SETTLE_MS);
  expect(scenario.survey([one, other, third])).toBe("right");
  scenario.moveLeaders(third, one);
  scenario.runFor(SETTLE_MS);
  expect([scenario.survey([one]), scenario.survey([one, other, third])]).toEqual(["right", "right"]);
  // The preferred nodes have taken their shards back meanwhile.
  for (const from of [other, third]) scenario.moveLeaders(from, one);
  scenario.moveLeaders(one, other);
  expect(shown(scenario.ask(one, "dbsize"))).toMatch(/TRYAGAIN The masters have changed/);
  scenario.runFor(2 * SETTLE_MS);
  expect(scenario.survey(scenario.masters())).toBe("right");
});
