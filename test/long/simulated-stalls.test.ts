/** Nodes report the shards whose requests are stuck, and no others. */
import { encodeCommand } from "@sherd/client/protocol";
import { REQUEST_MS_MAX } from "sherd/core/base";
import type { NewEvent } from "sherd/core/env";
import { coordinatorOf } from "sherd/core/replication/cluster";
import { MessageTag } from "sherd/core/replication/messages";
import { FullLinks } from "sherd/core/replication/routing";
import { expect, onTestFinished, test } from "vitest";
import { patched } from "../../packages/sim/src/bugs/cross-shard-bugs.ts";
import { replaceMethods, type SimHost } from "../../packages/sim/src/node/index.ts";
import { ask } from "../../packages/sim/src/testing/ask.ts";
import { Scenario } from "../../packages/sim/src/testing/scenario.ts";
import { ClientConnection } from "../../packages/sim/src/workload/connection.ts";

/** The tags of forwarded requests and of Raft messages in `core/replication/messages`. */
const FORWARD = 3;
const RAFT = 1;

/** Faults that leave leaders, links and disks looking healthy. */
interface Faults {
  dropsForwards: boolean;
  /** While this is set, it collects the reads of the engine that are held back. */
  fetches: (() => void)[] | undefined;
  dropsReadRounds: boolean;
  raftMessages: number;
}

/** Has two shards. The key `b` is in shard 1, and `a` in shard 2. */
class StallScenario extends Scenario {
  readonly faults: Faults;
  readonly events: (NewEvent & { readonly host: SimHost })[] = [];

  constructor(setup = {}) {
    const faults: Faults = { dropsForwards: false, fetches: undefined, dropsReadRounds: false, raftMessages: 0 };
    super(1n, {
      sabotage: {
        links: (links) =>
          replaceMethods(links, {
            send(to, message, ...rest) {
              if (message[0] === RAFT) faults.raftMessages += 1;
              if (!faults.dropsForwards || message[0] !== FORWARD) links.send(to, message, ...rest);
            },
          }),
        raft: (raft) =>
          replaceMethods(raft, {
            readIndex(...args) {
              if (!faults.dropsReadRounds) raft.readIndex(...args);
            },
          }),
        engine: (engine, { process }) =>
          replaceMethods(engine, {
            getNow: (...args) => (faults.fetches === undefined ? engine.getNow(...args) : "unread"),
            getMany(...args) {
              if (faults.fetches === undefined) engine.getMany(...args);
              else faults.fetches.push(() => process.run(() => engine.getMany(...args)));
            },
          }),
      },
      // The pipeline of `writeColdKey` can fill a whole entry, which must fit into a frame.
      log: { frameBytesMax: 384 * 1024 },
      sizes: { store: { cacheBytesMax: 64 * 1024 } },
      shards: 2,
      ...setup,
    });
    this.faults = faults;
    for (const host of this.cluster.hosts)
      Object.assign(host.node!.env, {
        eventLog: { record: (event: NewEvent) => this.events.push({ ...event, host }) },
      });
    this.runFor(6_000);
    this.events.length = 0;
  }

  follower(): SimHost {
    return this.others(this.leader())[0]!;
  }

  /** Sends the command again after each reply, until the connection is closed. */
  repeat(host: SimHost, command: string): ClientConnection {
    const [name = "", ...args] = command.split(" ");
    const send = (): void => connection.send(encodeCommand([name, ...args]));
    const connection = ClientConnection.open(this.world, this.world.random.stream("clients"), host, false, {
      onReply: () => this.world.after(100, send),
      onBroken: () => undefined,
    })!;
    send();
    return connection;
  }

  /** Leaves `b` only on disk. */
  writeColdKey(): void {
    const value = "x".repeat(16 * 1024);
    for (const keys of [["b"], Array.from({ length: 20 }, (_, at) => `{b}${at}`)]) {
      ask(this, 0, ...keys.map((key) => ["SET", key, value]));
      this.runFor(65_000);
    }
  }

  stallEventsOf(host: SimHost): string[] {
    return this.events.filter((event) => event.host === host && event.kind.includes("stall")).map(({ text }) => text);
  }

  /** Checks that the finding appears, outlasts the timeouts of requests, leaves all nodes serving, and ends with the fault. */
  expectStall(host: SimHost, repair: () => void): void {
    const text = "requests to shard 1 keep waiting or timing out";
    for (const ms of [7_000, 4_000, 20_000]) {
      this.runFor(ms);
      expect(host.node?.status().problems).toEqual([{ kind: "requests-stalled", unready: false, text }]);
      expect(this.cluster.hosts.map(({ node }) => node?.inspect().notServing)).toEqual([[], [], []]);
      // A follower that waits for the same row could not take over.
      const isReady = ({ node }: SimHost): boolean => node?.replicaOf(this.group)?.applyLagMs === 0;
      expect(this.cluster.hosts.map(({ node }) => node?.status().ready)).toEqual(this.cluster.hosts.map(isReady));
    }
    repair();
    this.runFor(22_000);
    expect(this.cluster.hosts.flatMap(({ node }) => node?.status().problems)).toEqual([]);
    expect(this.stallEventsOf(host)).toEqual([text, "requests to shard 1 no longer wait"]);
  }
}

test.each(["GET b", "SET b 1"])("a node whose forwarded %s gets no reply reports the shard", (command) => {
  const scenario = new StallScenario();
  scenario.faults.dropsForwards = true;
  scenario.repeat(scenario.follower(), command);
  scenario.expectStall(scenario.follower(), () => {
    scenario.faults.dropsForwards = false;
  });
});

test.each(["GET b", "APPEND b 1"])("a leader whose %s waits for a row reports the shard", (command) => {
  const scenario = new StallScenario();
  scenario.writeColdKey();
  const fetches: (() => void)[] = [];
  scenario.faults.fetches = fetches;
  scenario.repeat(scenario.leader(), command);
  scenario.expectStall(scenario.leader(), () => {
    scenario.faults.fetches = undefined;
    for (const resume of fetches) resume();
  });
});

test("a leader whose reads are never confirmed reports the shard", () => {
  const scenario = new StallScenario();
  scenario.faults.dropsReadRounds = true;
  scenario.repeat(scenario.leader(), "GET b");
  scenario.expectStall(scenario.leader(), () => {
    scenario.faults.dropsReadRounds = false;
  });
});

/** Returns the time after which a lost write fails, while the picked node keeps reporting a full link. */
function timeoutMsBesideFullLink(at: "leader" | "bystander"): number {
  const scenario = new StallScenario();
  const [entry, bystander] = scenario.others(scenario.leader()) as [SimHost, SimHost];
  const reporter = at === "leader" ? scenario.leader() : bystander;
  scenario.faults.dropsForwards = true;
  const sentMs = entry.node!.env.monotonicMs();
  const write = scenario.send(entry, "set", "b");
  const pending = write.outcome;
  for (let waitedMs = 0; write.outcome === pending && waitedMs < 100_000; waitedMs += 250) {
    entry.process?.run(() =>
      entry.node?.components.peerEvents.onMessage(reporter.info.id, Uint8Array.of(MessageTag.linkFull)),
    );
    scenario.runFor(250);
  }
  // The node's own clock decides, and it drifts.
  return entry.node!.env.monotonicMs() - sentMs;
}

test("a stuck request fails on time beside another node's full link, and a minute later behind its leader's", () => {
  expect(timeoutMsBesideFullLink("bystander")).toBeCloseTo(REQUEST_MS_MAX, -3);
  expect(timeoutMsBesideFullLink("leader")).toBeCloseTo(REQUEST_MS_MAX + 60_000, -3);
});

test("a deliberate bug is found: one full link pauses the timeouts of all shards", () => {
  const bug = patched(FullLinks, (original) => ({
    delays() {
      return original.delays.call(this);
    },
  }));
  onTestFinished(bug.patch!());
  expect(timeoutMsBesideFullLink("bystander")).toBeGreaterThan(2 * REQUEST_MS_MAX);
});

test("reads of a locked key wait with their batch beside another node's full link", () => {
  const scenario = new StallScenario();
  const [entry, bystander] = scenario.others(scenario.leader()) as [SimHost, SimHost];
  const hosts = [scenario.leader(), entry];
  ask(scenario, 0, "SET b 1");
  // The commit record is held back, as if it waited for that link.
  for (const { node } of scenario.cluster.hosts) {
    const { requests } = node!.replicaOf(coordinatorOf(node!.map)!)!;
    const submit = requests.submitWrite.bind(requests);
    requests.submitWrite = (request, ...rest) => {
      if (request.isRetriedForever !== true) submit(request, ...rest);
    };
  }
  scenario.repeat(entry, "RENAME b a");
  scenario.waitUntil("the lock", () => entry.node?.replicaOf(scenario.group)?.stateMachine.lockingBatch !== undefined);
  const reads = hosts.map((host) => scenario.send(host, "get", "b"));
  for (let waitedMs = 0; waitedMs < 2 * REQUEST_MS_MAX; waitedMs += 250) {
    for (const { process, node } of hosts)
      process?.run(() => node?.components.peerEvents.onMessage(bystander.info.id, Uint8Array.of(MessageTag.linkFull)));
    scenario.runFor(250);
  }
  expect(reads.map(({ outcome }) => outcome)).toEqual(["open", "open"]);
});

test("the coordinator reports itself and the shard that it waits for", () => {
  const scenario = new StallScenario();
  scenario.writeColdKey();
  const host = scenario.cluster.hosts.find(({ node }) => node?.replicaOf(coordinatorOf(node.map)!)?.leads)!;
  scenario.faults.fetches = [];
  scenario.repeat(host, "COPY b a");
  scenario.runFor(9_000);
  expect(host.node?.status().problems.map(({ text }) => text)).toEqual([
    "requests to shard 1 and the coordinator keep waiting or timing out",
  ]);
});

test("requests that find no leader are stalled, and the status gives the more exact reason", () => {
  // By default, the node closes the client's connection instead (simulated-cut-off-nodes).
  const scenario = new StallScenario({ serverInfoOf: () => ({ closeWhenCutOff: false }) });
  const host = scenario.follower();
  for (const other of scenario.others(host)) other.process?.crash("process");
  scenario.repeat(host, "GET b");
  scenario.runFor(12_000);
  expect(host.node?.inspect().stalledGroups).toEqual([scenario.group]);
  expect(host.node?.status().problems.map(({ kind }) => kind)).toEqual(["no-leader", "node-unreachable"]);
});

test("blocking commands and CLIENT PAUSE are no stall", () => {
  const scenario = new StallScenario();
  for (const host of scenario.cluster.hosts)
    for (const command of ["BLPOP b 0", "BLPOP a b 0", "XREAD BLOCK 0 STREAMS s $", "WAIT 9 0"])
      scenario.repeat(host, command);
  scenario.runFor(30_000);
  expect(ask(scenario, 0, "CLIENT PAUSE 20000")).toContain("OK");
  scenario.repeat(scenario.cluster.hosts[0]!, "SET k 1");
  scenario.runFor(30_000);
  expect(scenario.cluster.hosts.flatMap((host) => scenario.stallEventsOf(host))).toEqual([]);
});

test("an idle cluster is not probed", () => {
  const scenario = new StallScenario();
  scenario.runFor(8_000);
  Object.assign(scenario.faults, { dropsForwards: true, raftMessages: 0 });
  scenario.runFor(30_000);
  expect([scenario.faults.raftMessages, scenario.events]).toEqual([0, []]);
});

test("a failover is no stall, and the new leader records it and knows that the shard is at risk", () => {
  const scenario = new StallScenario();
  const causes = () =>
    scenario
      .leader()
      .node?.inspect()
      .quorumRisks()
      .filter(({ group }) => group === scenario.group)
      .map(({ risk }) => risk?.cause);
  expect(causes()).toEqual([undefined, undefined]);
  scenario.repeat(scenario.follower(), "SET b 1");
  scenario.leader().process?.crash("power");
  scenario.runFor(15_000);
  expect(new Set(scenario.events.map(({ kind }) => kind))).toEqual(new Set(["leader", "link-down"]));
  expect(scenario.events.filter(({ text }) => /leader of shards? 1/.test(text)).at(-1)?.host.name).toBe(
    scenario.leader().name,
  );
  expect(causes()).toEqual(["outage", "outage"]);
});
