import { encodeCommand } from "@sherd/client/protocol";
import {
  concatBytes,
  groupId,
  LEVEL_NEWEST,
  LEVEL_SERVED_MIN,
  latin1Bytes,
  type NodeId,
  observeCoverage,
  REQUEST_MS_MAX,
} from "sherd/core/base";
import { slotOfKey } from "sherd/core/execution/commands";
import { coordinatorOf, NEW_DIRECTORY, type RecordedLevels } from "sherd/core/replication/cluster";
import { afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { shown } from "../../server/src/core/execution/commands/testing/rows.ts";
import { sessionOpenedAtOldOwner } from "./bugs/move-bugs.ts";
import { Commits } from "./lost-quorum/commits.ts";
import { RecoveryOperator } from "./lost-quorum/operator.ts";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";
import { LAST_RELEASE_DIRECTORY, RollingUpgrade } from "./upgrade.ts";
import { ClientConnection } from "./workload/connection.ts";
import { World } from "./world/index.ts";

/** Much less than the 2 s after which a leader withdraws an offer, and the 1 s after which a poll is repeated. */
const PROMPTLY_MS = 300;

/** The keys a, b and c are in different shards of this cluster. */
const threeShards = (levels: RecordedLevels = NEW_DIRECTORY): Scenario =>
  new Scenario(8n, { newDirectoryLevels: levels, shards: 3 });

class Client {
  static readonly open: Set<Client> = new Set();
  readonly replies: string[] = [];
  readonly #scenario: Scenario;
  readonly #connection: ClientConnection;
  /** Is called after each reply. */
  onReply: (reply: string) => void = () => {};

  constructor(scenario: Scenario, at: number) {
    const { world, cluster } = scenario;
    this.#scenario = scenario;
    Client.open.add(this);
    this.#connection = ClientConnection.open(world, world.random.stream("clients"), cluster.hosts[at % 3]!, false, {
      onReply: (reply) => {
        this.replies.push(shown(reply));
        this.onReply(shown(reply));
      },
      onBroken: () => undefined,
    })!;
  }

  send(...lines: readonly string[]): this {
    const commands = lines.map((line) => line.split(" "));
    this.#connection.send(
      concatBytes(commands.map(([name = "", ...args]) => encodeCommand([name, ...args.map(latin1Bytes)]))),
    );
    return this;
  }

  /** Sends the commands one by one, and returns the last reply. */
  ask(...lines: readonly string[]): string {
    for (const line of lines) {
      const before = this.replies.length;
      this.send(line);
      this.#scenario.waitUntil(line, () => this.replies.length > before);
    }
    return this.replies.at(-1) as string;
  }

  close(): void {
    if (Client.open.delete(this)) this.#connection.close();
  }
}

/** Connects a client to each node in turn, and lets it block before the next one. */
function block(scenario: Scenario, ...lines: readonly string[]): Client[] {
  return lines.map((line, at) => {
    const client = new Client(scenario, at).send(line);
    scenario.runFor(100);
    expect(client.replies).toEqual([]);
    return client;
  });
}

function repliesOf(scenario: Scenario, clients: readonly Client[]): (string | undefined)[] {
  scenario.runFor(PROMPTLY_MS);
  return clients.map(({ replies }) => replies[0]);
}

describe("the coordinator's shard", () => {
  test("exists in a new cluster before a node is ready, is hidden from clients, and survives a power failure", () => {
    const scenario = threeShards();
    const { hosts } = scenario.cluster;
    const isUp = ({ node }: SimHost): boolean => node?.status().ready === true && coordinatorOf(node.map) === 4;
    expect(hosts.every(isUp)).toBe(true);
    const client = new Client(scenario, 0);
    expect(client.ask("info cluster")).toContain("cluster_shards:3");
    expect(client.ask("cluster shards").match(/"slots"/g)).toHaveLength(3);
    expect(client.ask("config set ordered-pipelines yes")).toBe("OK");
    for (const host of hosts) host.process?.crash("power");
    for (const host of hosts) host.start();
    scenario.waitUntil("ready again", () => hosts.every(isUp));
    expect(new Client(scenario, 2).ask("config get ordered-pipelines atomic-multi*")).toBe(
      '["atomic-multi-key-commands" "yes" "ordered-pipelines" "yes"]',
    );
  });

  test("a replica that lags in the middle of a standby's load serves no stale read", () => {
    const scenario = threeShards();
    const [follower, reader] = [new Client(scenario, 0), new Client(scenario, 2)];
    const [first, , lagging] = scenario.cluster.hosts as [SimHost, SimHost, SimHost];
    for (const command of ["sherd.standby writer", "sherd.standby begin", "mset a half b half"])
      expect(follower.ask(command)).toBe("OK");
    scenario.runFor(1_000);
    scenario.isolate(lagging);
    scenario.runFor(4_000);
    for (const command of ["sherd.standby report 0", "mset a whole b whole", "sherd.standby report 1"])
      expect(follower.ask(command)).toBe("OK");
    lagging.process?.run(() => lagging.node?.components.map.receive(first.node!.map));
    expect(reader.ask("readonly")).toBe("OK");
    reader.send("get a");
    scenario.runFor(15_000);
    expect(reader.replies.at(-1)).toContain("CLUSTERDOWN");
  });

  test("orders by slot and reports saturation", () => {
    const scenario = threeShards();
    const { hosts } = scenario.cluster;
    const client = new Client(scenario, 0);
    expect(client.ask("sherd.option ordered-pipelines slot")).toBe("OK");
    expect(client.ask("config set ordered-pipelines slot")).toBe("OK");
    scenario.runFor(1_000);
    expect(new Client(scenario, 2).ask("config get ordered-pipelines")).toContain('"slot"');
    const { node, process } = hosts[0] as SimHost;
    process?.run(() => {
      for (const sender of ["1", "2", "3", "4"]) node?.components.saturation.onRequest(sender as NodeId);
      for (let batches = 0; batches < 3; batches += 1) node?.components.saturation.onBatch(1_000, 1e9);
    });
    const saturated = (): number => hosts.filter((host) => host.node?.isCoordinatorSaturated).length;
    scenario.runFor(1_000);
    expect(saturated()).toBe(hosts.length);
    scenario.waitUntil("the report has expired", () => saturated() === 0);
  });

  test("raises its level before the shards, and serves requests meanwhile", () => {
    const scenario = threeShards(LAST_RELEASE_DIRECTORY);
    const { hosts } = scenario.cluster;
    const client = new Client(scenario, 0);
    const levels = (): number[] => hosts[0]!.node!.status().groups.map(({ level }) => level);
    expect(new Set(levels())).toEqual(new Set([LEVEL_SERVED_MIN]));
    expect(client.ask("sherd.snapshot open")).toMatch(new RegExp(`^\\["[\\d-]+" \\d+ ${LEVEL_SERVED_MIN} `));
    expect(new RollingUpgrade(scenario.world, hosts, false).ask(hosts[0]!, [])).toBe(true);
    // `LevelChecker` checks every message of the coordinator.
    const untilMs = scenario.world.nowMs + 3_000;
    while (levels().includes(LEVEL_SERVED_MIN) && scenario.world.nowMs < untilMs) {
      const sentMs = scenario.world.nowMs;
      expect(client.ask("mset a 1 b 2 c 3")).toBe("OK");
      expect(scenario.world.nowMs - sentMs).toBeLessThan(500);
    }
    expect(new Set(levels())).toEqual(new Set([LEVEL_NEWEST]));
    expect(client.ask("sherd.snapshot open")).toMatch(new RegExp(`^\\["[\\d-]+" \\d+ ${LEVEL_NEWEST} `));
  });

  test("is followed to a new level by a shard whose queue of reads is full", () => {
    const scenario = threeShards(LAST_RELEASE_DIRECTORY);
    const { hosts } = scenario.cluster;
    const { requests, stateMachine } = scenario.leader().node!.replicaOf(scenario.group)!;
    vi.spyOn(requests, "hasRoomForReads", "get").mockImplementation(() => stateMachine.level === LEVEL_NEWEST);
    expect(new RollingUpgrade(scenario.world, hosts, false).ask(hosts[0]!, [])).toBe(true);
    scenario.runFor(2_000);
    expect(new Client(scenario, 0).ask("mset a 1 b 2 c 3")).toBe("OK");
  });

  test("works after a recovery from a lost quorum during an unfinished upgrade, which keeps the level", () => {
    const world = new World(8n);
    // The usual checkers do not allow a recovery to replace a group's configuration.
    const commits = new Commits(world);
    const scenario = new Scenario(world, {
      shards: 3,
      newDirectoryLevels: LAST_RELEASE_DIRECTORY,
      watch: (name) => commits.watch(name),
    });
    const survivor = scenario.cluster.hosts[0]!;
    const lost = scenario.others(survivor);
    const levels = (): Set<number> => new Set(survivor.node!.status().groups.map(({ level }) => level));
    expect(new Client(scenario, 0).ask("mset a 1 b 2")).toBe("OK");
    scenario.runFor(100);
    expect(levels()).toEqual(new Set([LEVEL_SERVED_MIN]));
    for (const host of lost) host.process?.crash("power");
    survivor.onEnded = () => scenario.world.after(100, () => survivor.start());
    new RecoveryOperator(scenario.world, [survivor]).recover(lost.map(({ name }) => name));
    scenario.runFor(3_000);
    expect(new Client(scenario, 0).ask("rename a c", "mget a b c")).toBe('[(nil) "2" "1"]');
    expect(levels()).toEqual(new Set([LEVEL_SERVED_MIN]));
    expect(survivor.node!.inspect().levels.directoryLevel).toBe(LEVEL_SERVED_MIN);
    expect(new RollingUpgrade(scenario.world, [survivor], false).ask(survivor, lost)).toBe(true);
    scenario.runFor(2_000);
    expect(levels()).toEqual(new Set([LEVEL_NEWEST]));
  });
});

// The remaining tests share a cluster, because starting one takes longer than any of them.
let shared: Scenario;

beforeAll(() => {
  shared = threeShards();
  const { node } = shared.cluster.hosts[0]!;
  expect(new Set(["a", "b", "c"].map((key) => node?.shardOf(slotOfKey(latin1Bytes(key))))).size).toBe(3);
}, 120_000);

afterEach(() => {
  for (const client of Client.open) client.close();
  shared.runFor(100);
  new Client(shared, 0).ask("del a b c");
});

test("WAIT asks the coordinator's own replica for its progress, from any node", () => {
  const client = new Client(shared, 0);
  expect(client.ask("mset a 1 b 2", "wait 2 1000")).toBe("2");
  for (let count = 0; count < 20; count += 1) client.ask("incr b");
  for (const { node, process } of shared.cluster.hosts) {
    let applied: number | undefined;
    process?.run(() => node?.queryProgress(groupId(4), (progress) => (applied = progress?.applied)));
    shared.waitUntil("the progress", () => applied !== undefined);
    const replicas = shared.cluster.hosts.map((host) => host.node?.replicaOf(groupId(4)));
    expect(applied).toBe(replicas.find((replica) => replica?.leads)?.applied);
  }
});

test("WAIT gets the progress of the right shard while the leader routes the shard's first slot elsewhere", () => {
  const client = new Client(shared, 0);
  for (let count = 0; count < 20; count += 1) client.ask("incr b");
  const group = shared.cluster.hosts[0]!.node!.shardOf(slotOfKey(latin1Bytes("b")))!;
  const leader = shared.cluster.hosts.find(({ node }) => node?.replicaOf(group)?.leads)!;
  // A node routes a slot to its new shard before the map shows the handover.
  const moved = vi.spyOn(leader.node!.components.map, "shardOf").mockReturnValue(groupId((group % 3) + 1));
  const applied: (number | undefined)[] = [];
  for (const { node, process } of shared.cluster.hosts)
    process?.run(() => node?.queryProgress(group, (progress) => applied.push(progress?.applied)));
  shared.waitUntil("the progress", () => applied.length === 3);
  moved.mockRestore();
  expect(new Set(applied)).toEqual(new Set([leader.node?.replicaOf(group)?.applied]));
});

test("CLUSTER SLOT-STATS measures only the slots that ORDERBY has selected, on any node", () => {
  const client = new Client(shared, 0);
  const slot = slotOfKey(latin1Bytes("{top}"));
  client.ask(`mset a 1 b 2 c 3 ${Array.from({ length: 20 }, (_, at) => `{top}${at} value`).join(" ")}`);
  const spies = shared.cluster.hosts.map(({ store }) => vi.spyOn(store!.sizes, "measure"));
  for (const at of [0, 1, 2]) {
    expect(new Client(shared, at).ask("cluster slot-stats orderby key-count limit 1")).toMatch(
      new RegExp(`^\\[\\[${slot} ."key-count" 20 .*"disk-bytes" [1-9]`),
    );
  }
  const measured = spies.flatMap(({ mock }) => mock.calls.flatMap(([ranges]) => ranges.map(({ from }) => from)));
  for (const spy of spies) spy.mockRestore();
  expect(measured).toEqual([slot, slot, slot]);
});

describe("INFO keyspace", () => {
  const countsOf = (client: Client): string[] => client.ask("info keyspace").match(/db\d+:keys=\d+,expires=\d+/g) ?? [];

  test("and DBSIZE include a write as soon as it is acknowledged, on every node", () => {
    const clients = [0, 1, 2].map((at) => new Client(shared, at));
    for (const [at, writer] of clients.entries()) {
      const reader = clients[(at + 1) % clients.length]!;
      for (const client of [writer, reader]) client.ask("select 7");
      for (const client of [writer, reader]) {
        writer.ask("mset a 1 b 2");
        expect(countsOf(client)).toContain("db7:keys=2,expires=0");
        writer.ask("set c 3 ex 1000");
        expect(countsOf(client)).toContain("db7:keys=3,expires=1");
        writer.ask("del a b");
        expect(client.ask("dbsize")).toBe("1");
        writer.ask("flushdb");
        expect(countsOf(client).join()).not.toContain("db7");
      }
    }
  });

  test("is allowed in a transaction", () => {
    expect(new Client(shared, 0).ask("multi", "info keyspace", "exec")).toContain("# Keyspace");
  });

  test("shows the node's own counts after a short wait if the leaders do not reply", () => {
    const scenario = threeShards();
    const client = new Client(scenario, 0);
    client.ask("mset a 1 b 2 c 3");
    scenario.runFor(PROMPTLY_MS);
    for (const { process } of scenario.cluster.hosts.slice(1)) process?.pause();
    const fromMs = scenario.world.nowMs;
    expect(client.ask("info")).toContain("db0:keys=3,");
    expect(scenario.world.nowMs - fromMs).toBeLessThan(50);
    expect(countsOf(client)).toEqual(["db0:keys=3,expires=0"]);
    expect(scenario.world.nowMs - fromMs).toBeLessThan(700);
    // The late replies must not complete the command again.
    for (const { process } of scenario.cluster.hosts.slice(1)) process?.resume();
    scenario.runFor(PROMPTLY_MS);
    expect(client.ask("dbsize")).toBe("3");
  });
});

describe("reads of several shards", () => {
  test("need neither the coordinator nor a second attempt while other keys change", () => {
    const [reader, writer] = [new Client(shared, 0), new Client(shared, 1)];
    writer.ask("set a 1 px 60000", "lpush c x");
    writer.onReply = () => writer.send(writer.replies.length % 2 === 0 ? "set {b}other 1" : "del {b}other");
    writer.send("ping");
    for (let round = 0; round < 20; round += 1) {
      expect([reader.ask("mget a b c a"), reader.ask("exists a b c a")]).toEqual(['["1" (nil) (nil) "1"]', "3"]);
    }
    expect(shared.cluster.hosts[0]?.node?.atomicReads).toEqual({ reads: 40, conflicts: 0 });
  });

  test("always find a key exactly once while it is renamed from shard to shard", () => {
    const writer = new Client(shared, 0);
    writer.ask("set a 1");
    writer.onReply = () => writer.send(["rename a b", "rename b c", "rename c a"][(writer.replies.length + 2) % 3]!);
    writer.send("rename a b");
    // A key that changes all the time sends one reader to the coordinator.
    for (const client of [new Client(shared, 1), new Client(shared, 2)]) {
      client.ask("incr {b}hot");
      client.onReply = () => client.send("incr {b}hot");
      client.send("incr {b}hot");
    }
    const readers = ["exists a b c", "touch c b a {b}hot", "mget a b c"].map((line, at) => {
      const reader = new Client(shared, at).send(line);
      reader.onReply = () => reader.send(line);
      return reader;
    });
    shared.runFor(400);
    expect(new Set(writer.replies)).toEqual(new Set(["OK"]));
    const seen = new Set(readers.flatMap(({ replies }) => replies));
    expect(seen).toEqual(new Set(["1", "2", '["1" (nil) (nil)]', '[(nil) "1" (nil)]', '[(nil) (nil) "1"]']));
    const coordinated = shared.cluster.hosts.reduce((sum, { node }) => sum + node!.inspect().coordinator.requests, 0);
    expect(coordinated, "reads that the coordinator has run").toBeGreaterThan(writer.replies.length);
  });
});

describe("a node that leads all shards", () => {
  function leadingAll(): Scenario {
    const scenario = threeShards();
    const { hosts } = scenario.cluster;
    const replicas = [1, 2, 3].map((group) => hosts[0]!.node!.replicaOf(groupId(group))!);
    for (const { group, id } of replicas)
      for (const { node, process } of hosts.slice(1))
        process?.run(() => {
          if (node?.replicaOf(group)?.leads === true) node.raft.transferLeader(group, id);
          node?.env.requestIteration();
        });
    scenario.waitUntil("the transfers", () => replicas.every(({ leads }) => leads));
    scenario.runFor(100);
    return scenario;
  }

  test("answers an MGET only after a quorum has confirmed its leadership", () => {
    const scenario = leadingAll();
    const client = new Client(scenario, 0);
    const { localReads } = scenario.cluster.hosts[0]!.node!.components.routing;
    const confirm = vi.spyOn(localReads, "confirm");
    expect(client.ask("set a 1", "set b 2", "mget b c a")).toBe('["2" (nil) "1"]');
    scenario.isolate(scenario.cluster.hosts[0]!);
    client.send("mget a b");
    scenario.runFor(PROMPTLY_MS);
    expect([confirm.mock.calls.length, client.replies.length]).toEqual([2, 3]);
  });

  test("does not read past the locks of an acknowledged MSET", () => {
    const client = new Client(leadingAll(), 0);
    for (let value = 0; value < 10; value += 1)
      expect(client.ask(`mset a ${value} b ${value}`, "mget a b")).toBe(`["${value}" "${value}"]`);
  });

  test("logs small reads behind writes, and keeps the order when a reply is too long for that", () => {
    const scenario = leadingAll();
    const client = new Client(scenario, 1);
    client.ask("setrange {a}long 70000 x", ...Array.from({ length: 10 }, () => "get a"));
    const before = client.replies.length;
    const coordinated = (): number =>
      scenario.cluster.hosts.reduce((sum, { node }) => sum + node!.inspect().coordinator.requests, 0);
    client.send("incr a", "get a", "incr a", "get a");
    scenario.runFor(PROMPTLY_MS);
    expect([client.replies.slice(before), coordinated()]).toEqual([["1", '"1"', "2", '"2"'], 0]);
    client.send("incr a", "get {a}long", "del {a}long", "exists {a}long");
    scenario.runFor(PROMPTLY_MS);
    const [count, long, ...rest] = client.replies.slice(before + 4);
    expect([count, long?.endsWith('x"'), ...rest, coordinated()]).toEqual(["3", true, "1", "0", 0]);
  });
});

describe("clients that block on keys of several shards", () => {
  test("take from the first key that has elements, at once and after waiting", () => {
    const writer = new Client(shared, 1);
    expect(writer.ask("rpush c 1", "rpush b 2", "blpop a b c 0")).toBe('["b" "2"]');
    expect(writer.ask("del c", "blpop a b c 0.1")).toBe("(nil)");
    const clients = block(shared, "brpop c a b 0");
    writer.ask("multi", "rpush b 1", "rpush a 2", "exec");
    expect(repliesOf(shared, clients)).toEqual(['["a" "2"]']);
    expect(writer.ask("llen b")).toBe("1");
  });

  test("are served in the order in which they blocked, and pass on the offers that they do not need", () => {
    const clients = block(
      shared,
      "blpop a b 0",
      "blpop b 0",
      "blmpop 0 2 c b left",
      "blmove b c left left 0",
      "blpop c 0",
    );
    new Client(shared, 1).ask("multi", "rpush a 1", "rpush b 2 3 4", "exec");
    expect(repliesOf(shared, clients)).toEqual(['["a" "1"]', '["b" "2"]', '["b" ["3"]]', '"4"', '["c" "4"]']);
  });

  test("do not delay each other when a batch both pushes and takes", () => {
    const writer = new Client(shared, 1);
    const clients = block(shared, ...Array<string>(6).fill("brpoplpush a b 0"));
    for (let at = 0; at < 12; at += 1)
      new Client(shared, at).send("eval redis.call('set','c',1)redis.call('lpush','a','x') 0");
    expect(repliesOf(shared, clients)).toEqual(Array(6).fill('"x"'));
    expect([writer.ask("llen a"), writer.ask("llen b")]).toEqual(["6", "6"]);
  });

  test("leave no polls behind that would be offered an element first", () => {
    const [worker, writer] = [new Client(shared, 0), new Client(shared, 1)];
    for (let job = 0; job < 10; job += 1) {
      worker.send("bzpopmin a b 0");
      shared.runFor(40);
      writer.ask(`zadd a 1 ${job}`);
      shared.waitUntil("the job", () => worker.replies.length > job);
    }
    shared.runFor(20);
    expect(shared.cluster.hosts.map(({ node }) => node?.inspect().requests.forwardsInFlight)).toEqual([0, 0, 0]);
    const [gone, waiting] = block(shared, "bzmpop 0 2 a b min", "bzpopmax c b 0") as [Client, Client];
    gone.close();
    shared.runFor(20);
    writer.ask("zadd b 7 m");
    expect(repliesOf(shared, [waiting])).toEqual(['["b" "m" "7"]']);
  });

  test("read all streams that one transaction has added to", () => {
    const writer = new Client(shared, 1);
    writer.ask("xadd a 1-0 old 1", "xgroup create a g $", "xgroup create b g $ mkstream");
    const group = "xreadgroup group g me block 0 streams a b > >";
    const clients = block(shared, "xread block 0 streams a b $ $", group, group);
    writer.ask("multi", "xadd b 2-0 f 1", "xadd a 3-0 f 2", "exec");
    const both = '[["a" [["3-0" ["f" "2"]]]] ["b" [["2-0" ["f" "1"]]]]]';
    expect(repliesOf(shared, clients)).toEqual([both, both, undefined]);
    writer.ask("xadd b 4-0 f 3");
    expect(repliesOf(shared, clients).at(-1)).toBe('[["b" [["4-0" ["f" "3"]]]]]');
  });
});

/** Increments a counter by WATCH, GET and EXEC. It retries until EXEC commits, and then reports the new value. */
function incrementWithWatch(client: Client, key: string, done: (value: number) => void): void {
  const { replies } = client;
  const attempt = (): void => {
    replies.length = 0;
    client.send(`watch ${key}`).send(`get ${key}`);
  };
  let value = 0;
  client.onReply = (reply) => {
    if (replies.length === 2) {
      value = Number(JSON.parse(reply)) + 1;
      client.send("multi").send(`set ${key} ${value}`).send("exec");
    } else if (replies.length === 5) {
      expect(replies).toEqual(["OK", `"${value - 1}"`, "OK", "QUEUED", expect.stringMatching(/^\[OK\]$|nil/)]);
      if (reply === "[OK]") done(value);
      else attempt();
    }
  };
  attempt();
}

// The clients start during the handover. A client that is already running waits in its EXEC then, and sends no WATCH.
test("increments that send their WATCH during a handover of the slot are not lost", () => {
  const scenario = threeShards();
  const { hosts } = scenario.cluster;
  const operator = new Client(scenario, 0);
  const slot = slotOfKey(latin1Bytes("b"));
  let escalatedWatches = 0;
  observeCoverage((name) => void (escalatedWatches += Number(name === "connection: escalated WATCH")));
  onTestFinished(() => observeCoverage(undefined));
  operator.ask("set b 0");
  const committed: number[] = [];
  for (const [source, destination] of [
    [1, 2],
    [2, 3],
    [3, 1],
  ] as const) {
    operator.send(`cluster move-slots ${slot} ${slot} ${destination}`);
    const isHandingOver = ({ node }: SimHost): boolean =>
      node?.replicaOf(groupId(source))?.stateMachine.lockingBatch?.prepared !== undefined;
    scenario.waitUntil("the handover", () => hosts.some(isHandingOver));
    const commits = committed.length + hosts.length;
    for (const at of hosts.keys()) incrementWithWatch(new Client(scenario, at), "b", (value) => committed.push(value));
    scenario.waitUntil("the increments", () => committed.length === commits);
    scenario.waitUntil("the end of the move", () => hosts.every(({ node }) => node?.map.reshard === undefined));
  }
  expect(committed.sort((left, right) => left - right)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9]);
  expect(operator.ask("get b")).toBe('"9"');
  // The old shard must have escalated a WATCH, or the scenario proves nothing.
  expect(escalatedWatches).toBeGreaterThan(0);
});

describe("while a slot moves", () => {
  const slot = slotOfKey(latin1Bytes("a"));

  /** Starts to move the key a from shard 3 to shard 1. */
  function startMove(scenario: Scenario): void {
    const { node, process } = scenario.cluster.hosts[0]!;
    const order = { kind: "range", range: { from: slot, to: slot }, to: groupId(1) } as const;
    process?.run(() => {
      node?.reshard({ order, bytesPerSecond: 1e9 }, () => {});
      node?.requestIteration();
    });
  }

  function awaitHandover(scenario: Scenario): void {
    const isPrepared = ({ node }: SimHost): boolean =>
      node?.replicaOf(groupId(3))?.stateMachine.lockingBatch?.prepared !== undefined;
    scenario.waitUntil("the handover", () => scenario.cluster.hosts.some(isPrepared));
  }

  const BASE = 2 ** 40;
  const open = (client: Client): string => client.ask(`sherd.open a ${BASE}`).replace(/\D/g, "");
  const firstUse = (client: Client, session: string): string =>
    client.ask(`sherd.once ${session} ${BASE + 1} ${BASE + 1} set a 1`);

  test("a session that is opened after the handover has copied the sessions works", () => {
    const scenario = threeShards();
    const client = new Client(scenario, 0);
    startMove(scenario);
    awaitHandover(scenario);
    expect(firstUse(client, open(client))).toMatch(/OK$/);
  });

  test("that session is unknown if a deliberate bug lets the old owner open it", () => {
    const undo = sessionOpenedAtOldOwner.patch?.();
    onTestFinished(() => undo?.());
    const scenario = threeShards();
    const client = new Client(scenario, 0);
    startMove(scenario);
    awaitHandover(scenario);
    expect(firstUse(client, open(client))).toContain("SESSIONUNKNOWN");
  });

  test("a session of the new owner works through a node that still routes to the old one", () => {
    const scenario = threeShards();
    startMove(scenario);
    scenario.runFor(1_000);
    const session = open(new Client(scenario, 0));
    vi.spyOn(scenario.cluster.hosts[1]!.node!.components.map, "shardOf").mockReturnValue(groupId(3));
    expect(firstUse(new Client(scenario, 1), session)).toMatch(/OK$/);
  });

  test("blocking commands across shards are answered after all nodes were killed in the handover", () => {
    const scenario = threeShards();
    const { hosts } = scenario.cluster;
    new Client(scenario, 0).ask("rpush a job job");
    startMove(scenario);
    awaitHandover(scenario);
    for (const host of hosts) host.process?.crash("process");
    for (const host of hosts) host.start();
    scenario.waitUntil("the start", () => hosts.every(({ node }) => node?.mapIsCurrent));
    const clients = ["blmove a c left right 2.5", "brpop a c 2.5"].map((line, at) =>
      new Client(scenario, at).send(line),
    );
    scenario.runFor(2_500);
    for (const { replies } of clients) expect(replies[0]).toContain("job");
  });
});

test.each([
  ["xread block 0 streams a 0", "xadd a 1 f v", "xadd a 2 f later"],
  ["xread block 0 streams a b $ $", "xadd a 1 f v", "xadd b 2 f later"],
  ["blpop a 0", "rpush a v", "rpush a later"],
  ["blmove a b left left 0", "rpush a v", "rpush a later"],
  ["blmove a {a}b left left 0", "rpush a v", "rpush a later"],
  ["brpoplpush a a 0", "rpush a v", "rpush a later"],
])("%s stays blocked if SET replaces the key before the client is served", (line, add, addLater) => {
  const clients = block(shared, line);
  const writer = new Client(shared, 1);
  writer.send(add, "set a text");
  expect(repliesOf(shared, clients)).toEqual([undefined]);
  writer.ask(`del ${addLater.split(" ")[1]}`, addLater);
  expect(repliesOf(shared, clients)[0]).toContain("later");
});

test.each(["b", "{a}b"])(
  "BLMOVE fails if its destination %s has the wrong type, and the next client is served",
  (key) => {
    const clients = block(shared, `blmove a ${key} left left 0`, "blpop a 0");
    new Client(shared, 2).ask(`set ${key} text`, "rpush a v");
    expect(repliesOf(shared, clients)).toEqual([expect.stringContaining("WRONGTYPE"), '["a" "v"]']);
  },
);

test.each(["{a}b", "b"])(
  "a cached miss is invalidated if a transaction with %s creates and deletes the key",
  (other) => {
    const [listener, reader, writer] = [new Client(shared, 0), new Client(shared, 0), new Client(shared, 1)];
    const id = listener.ask("client id");
    listener.ask("subscribe __redis__:invalidate");
    reader.ask(`client tracking on redirect ${id}`, "get a");
    const invalidationsAfter = (...lines: readonly string[]): string[] => {
      writer.ask("multi", ...lines, `set ${other} 1`, "exec");
      shared.runFor(PROMPTLY_MS);
      return listener.replies.slice(2);
    };
    expect(invalidationsAfter("del a")).toEqual([]);
    expect(invalidationsAfter("set a 1", "del a")).toEqual([expect.stringContaining('["a"]')]);
  },
);

test("XREAD fails at once if its key has the wrong type, or if an invalid ID follows $", () => {
  const client = new Client(shared, 0);
  for (const id of ["$", "0"]) expect(client.ask("set a 1", `xread block 0 streams a ${id}`)).toContain("WRONGTYPE");
  // The command is repeated so that a tick occurs while it is in flight.
  for (let count = 0; count < 40; count += 1)
    expect(client.ask("xread block 0 streams b c $ x")).toContain("Invalid stream ID");
});

test.each(["a >", "b a > >"])(
  "XREADGROUP CLAIM on %s is woken by new entries, and by those that become idle",
  (streams) => {
    const writer = new Client(shared, 0);
    writer.ask("xgroup create a g 0 mkstream", "xgroup create b g 0 mkstream");
    const clients = block(
      shared,
      ...[1, 2, 3, 4].map((n) => `xreadgroup group g c${n} block 0 claim 1500 streams ${streams}`),
    );
    writer.ask("xadd a 1 f v");
    expect(repliesOf(shared, clients)).toEqual(['[["a" [["1-0" ["f" "v"] 0 0]]]]', undefined, undefined, undefined]);
    for (const at of [1, 2]) {
      shared.waitUntil("the claim", () => clients[at]!.replies.length > 0, { msMax: 2_100 });
      expect(clients[at]!.replies[0]).toMatch(new RegExp(`"v"\\] (1[5-9]|20)\\d\\d ${at}\\]`));
    }
    // A deleted entry stays pending, but must not wake the client again and again.
    writer.ask("xdel a 1");
    shared.runFor(3_000);
    expect(writer.ask("xinfo consumers a g")).toMatch(/"c4" "pending" 0 "idle" \d{3,}/);
    writer.ask("xgroup destroy a g");
    expect(repliesOf(shared, clients)[3]).toContain("NOGROUP");
  },
);

test("a commit record that takes longer to log than a large write may wait is committed", () => {
  const largeRequests = { wholeBytesMax: 1_000, partBytes: 24, extraMs: 0 };
  const scenario = new Scenario(8n, { sizes: { largeRequests }, shards: 3, diskWriteMs: [100, 100] });
  const { hosts } = scenario.cluster;
  expect(new Client(scenario, 0).ask("mset a 0 b 0")).toBe("OK");
  // The commit record contains the reply only if another node has forwarded the request.
  const away = hosts.findIndex(({ node }) => node?.replicaOf(coordinatorOf(node.map)!)?.leads === false);
  const script = "redis.call('mset',KEYS[1],1,KEYS[2],1);return(string.rep('x',12000))";
  const [client, sentMs] = [new Client(scenario, away).send(`eval ${script} 2 a b`), scenario.world.nowMs];
  scenario.waitUntil("the reply", () => client.replies.length > 0, { msMax: 5 * REQUEST_MS_MAX });
  expect(client.replies[0]).toContain("xxx");
  expect(scenario.world.nowMs - sentMs).toBeGreaterThan(REQUEST_MS_MAX);
  expect([client.ask("incr a"), client.ask("incr b")]).toEqual(["2", "2"]);
});
