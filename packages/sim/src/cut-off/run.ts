import { groupId, META_GROUP } from "sherd/core/base";
import { FEED_SILENCE_MS } from "sherd/core/node";
import { beginLongCommand } from "../faults/index.ts";
import { Harness, KIB, NO_COMPARISON, situationOf } from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import { makePlan } from "../plan.ts";
import type { DriverOptions } from "../run-options.ts";
import { Violation, type World } from "../world/index.ts";
import { ScriptedClient } from "./client.ts";

export const CUT_OFF = "cut-off";

/** Consecutive seeds, from 1 on, play these in turn. */
export const SITUATIONS = [
  "a pop is in flight",
  "a node returns far behind",
  "the Sentinel master loses its peers",
  "the setting is off",
  "processes stall",
  "leaders change",
  "a shard is down for everyone",
  "a minority keeps its own links",
  "a follower is busy while clients cache",
] as const;
type Situation = (typeof SITUATIONS)[number];

/** The other situations have three nodes and one shard. Here, some nodes know a leader only from its hints. */
const LAYOUTS: Partial<Record<Situation, { readonly nodes: number; readonly shards: number }>> = {
  "processes stall": { nodes: 4, shards: 1 },
  "a shard is down for everyone": { nodes: 4, shards: 2 },
  "a minority keeps its own links": { nodes: 4, shards: 1 },
  "a follower is busy while clients cache": { nodes: 4, shards: 1 },
};

const COPIES = 3;
const SHARD = groupId(1);
const ASK_SENTINEL = "sentinel get-master-addr-by-name mymaster";
const LETS_GO = "a node that is cut off lets its clients go";
const WORTH_TRYING = "a sentinel names a node that is worth trying";
const KEEPS = "no connection is closed needlessly";
const ANSWERS = "a connection closes only after its replies";
const ELECTION = { invariant: "every group gets a leader", msMax: 5_000 };
const PROBE = "the probe tells where clients are served";

/** Returns the number of replies. Throws a `Violation` if an invariant is broken. */
export const playCutOff = (world: World, options: DriverOptions): number => new Run(world, options).play();

const probe = ({ node }: SimHost): readonly string[] => node?.inspect().notServing ?? ["down"];
const isReady = ({ node }: SimHost): boolean => node?.inspect().ready === true;

function check(
  invariant: string,
  clients: readonly ScriptedClient[],
  holds: (client: ScriptedClient) => boolean,
): void {
  for (const client of clients) if (!holds(client)) throw new Violation(invariant, client.history);
}

class Run extends Harness {
  readonly #situation: Situation;
  readonly #clients: ScriptedClient[] = [];

  constructor(world: World, { sabotage }: DriverOptions) {
    const situation = situationOf(world, SITUATIONS);
    const { nodes, shards } = LAYOUTS[situation] ?? { nodes: 3, shards: 1 };
    const plan = makePlan(nodes, shards, COPIES);
    super(world, {
      nodes,
      shards,
      plan: { ...plan, metaReplicas: plan.metaReplicas.slice(0, COPIES) },
      sabotage,
      serverInfoOf: () => ({ closeWhenCutOff: situation !== "the setting is off" }),
      comparison: NO_COMPARISON,
      log: { segmentBytes: 4096 * KIB },
    });
    this.#situation = situation;
  }

  play(): number {
    this.cluster.start();
    this.runFor(this.world.random.stream(CUT_OFF).between(8_000, 9_000));
    this.world.coverage.count(`cut off: ${this.#situation}`);
    this.#situations[this.#situation]();
    return this.#clients.reduce((sum, { replies }) => sum + replies.length, 0);
  }

  readonly #situations: Readonly<Record<Situation, () => void>> = {
    "a pop is in flight": () => {
      const leader = this.leaderOf(SHARD, ELECTION);
      const victim = this.others(leader)[0] as SimHost;
      // A worker that has just found an element sends its next pop without a probe.
      const worker = this.#send(victim, "rpush jobs first job", "blpop jobs 0");
      this.runFor(200);
      for (const other of this.others(victim)) this.cluster.network.block(other.info.id, victim.info.id);
      worker.send("blpop jobs 0");
      const subscriber = this.#send(victim, "subscribe news");
      this.waitUntil("the subscriber's end", () => subscriber.isClosed, { invariant: LETS_GO, msMax: 10_000 });
      check("the pop has taken effect", [this.#ask(leader, "lindex jobs 0")], ({ replies }) => replies[0] === "nil");
      this.cluster.network.heal();
      this.waitUntil("the worker's end", () => worker.isClosed, { invariant: LETS_GO, msMax: 10_000 });
      check(ANSWERS, [worker], ({ replies }) => replies[2] === "jobs job" || replies[2] === "INDETERMINATE");
    },
    "a node returns far behind": () => {
      const leader = this.leaderOf(SHARD, ELECTION);
      const victim = this.others(leader)[0] as SimHost;
      this.isolate(victim);
      this.runFor(8_000);
      for (let key = 0; key < 20; key += 1) this.#ask(leader, `set ${key} ${"x".repeat(10 * KIB)}`);
      const appliedOn = ({ node }: SimHost): number => node?.replicaOf(SHARD)?.applied ?? 0;
      const due = appliedOn(leader);
      this.cluster.network.heal();
      this.cluster.network.slow(leader.info.id, victim.info.id, 100, 200);
      this.waitUntil("the return", () => probe(victim).length === 0, { invariant: PROBE, msMax: 30_000 });
      if (appliedOn(victim) < due) throw new Violation(PROBE, `${victim.name} passes while it catches up`);
    },
    "the Sentinel master loses its peers": () => this.#cutOffMaster(),
    "the setting is off": () => {
      const victim = this.leaderOf(SHARD, ELECTION);
      const [worker, subscriber] = this.#waitOn([victim]) as [ScriptedClient, ScriptedClient];
      this.isolate(victim);
      const reader = this.#send(victim, "get key");
      this.runFor(15_000);
      check(KEEPS, [worker, reader], ({ isClosed }) => !isClosed);
      check("a subscriber that may miss messages is closed", [subscriber], ({ isClosed }) => isClosed);
      this.waitUntil("the failure", () => probe(victim).includes("cut-off"), { invariant: PROBE, msMax: 0 });
    },
    "processes stall": () => {
      const { hosts } = this;
      const clients = this.#waitOn(hosts);
      for (const stalled of [...hosts.map((host) => [host]), hosts]) {
        for (const { process } of stalled) process?.pause();
        this.runFor(8_000);
        for (const { process } of stalled) process?.resume();
        this.runFor(5_000);
      }
      check(KEEPS, clients, ({ isClosed }) => !isClosed);
    },
    "leaders change": () => {
      const leader = this.leaderOf(SHARD, ELECTION);
      const successor = this.others(leader)[0]?.node?.replicaOf(SHARD);
      leader.process?.run(() => {
        if (successor !== undefined) leader.node?.raft.transferLeader(SHARD, successor.id);
        leader.node?.requestIteration();
      });
      this.#checkForgiven(this.hosts, 1_000);
      const crashed = this.leaderOf(SHARD, ELECTION);
      const clients = this.#waitOn(this.others(crashed));
      crashed.process?.crash("power");
      this.#checkForgiven(this.others(crashed), 7_000);
      check(KEEPS, clients, ({ isClosed }) => !isClosed);
    },
    "a shard is down for everyone": () => {
      // These nodes have one replica of the first shard, and two of the second.
      const lost = this.hosts.slice(2);
      const clients = this.#waitOn(this.others(...lost));
      for (const { process } of lost) process?.crash("process");
      this.#checkForgiven(this.others(...lost), 8_000);
      check(KEEPS, clients, ({ isClosed }) => !isClosed);
    },
    "a minority keeps its own links": () => {
      const bystander = this.hosts.find(({ node }) => node?.replicaOf(META_GROUP) === undefined) as SimHost;
      const minority = [this.leaderOf(META_GROUP, ELECTION), bystander];
      const clients = this.#waitOn(minority);
      this.isolate(...minority);
      this.waitUntil("the end of the connections", () => clients.every(({ isClosed }) => isClosed), {
        invariant: LETS_GO,
        msMax: 12_000,
      });
      this.#checkSentinels(minority);
    },
    "a follower is busy while clients cache": () => this.#cutOffCaches(),
  };

  /** The leader never hears that the long command has ended, so it goes on substituting heartbeat responses. */
  #cutOffCaches(): void {
    const leader = this.leaderOf(SHARD, ELECTION);
    const minority = [leader, ...this.hosts.filter(({ node }) => node?.replicaOf(SHARD) === undefined)];
    const follower = this.others(...minority)[0] as SimHost;
    this.#ask(leader, "set key old");
    const caches = minority.map((host) => this.#send(host, "hello 3", "client tracking on", "get key"));
    beginLongCommand(follower);
    this.runFor(1_000);
    check("the value is cached", caches, ({ replies }) => replies.at(-1) === "old");
    this.isolate(...minority);
    follower.process?.resume();
    const leads = ({ node }: SimHost): boolean => node?.replicaOf(SHARD)?.leads === true;
    this.waitUntil("the successor", () => this.others(leader).some(leads), ELECTION);
    const writer = this.#ask(this.others(leader).find(leads) as SimHost, "set key new");
    check("a quorum accepts writes", [writer], ({ replies }) => replies[0] === "simple");
    this.runFor(FEED_SILENCE_MS);
    this.waitUntil(leader.name, () => leads(leader), {
      invariant: "busy notices keep a leader from stepping down",
      msMax: 0,
    });
    check("no client keeps a stale value unnoticed", caches, ({ replies }) => replies.at(-1) === "push");
  }

  #cutOffMaster(): void {
    const victim = this.leaderOf(META_GROUP, ELECTION);
    const reader = this.#send(victim, "set key value", "readonly");
    const operator = this.#send(victim, "info");
    const clusterClient = new ScriptedClient(this.world, victim, true);
    const kept = [reader, operator, clusterClient, this.#send(victim, "monitor"), ...this.#waitOn(this.others(victim))];
    const waiting = [
      new ScriptedClient(this.world, victim, true).send("subscribe news"),
      this.#send(victim, "hello 2 withports", "subscribe news"),
      this.#send(victim, "hello 2 withports", "blpop jobs 0"),
      this.#send(victim, "publish other message"),
      ...this.#waitOn([victim]),
    ];
    this.isolate(victim);
    // The last command of the pipeline waits to start, which must not keep its connection open.
    const busy = [this.#send(victim, "incr n"), this.#send(victim, "get key", "incr n", "subscribe news")];
    this.runFor(12_000);
    check(LETS_GO, [...waiting, ...busy], ({ isClosed }) => isClosed);
    check(ANSWERS, [...waiting, ...busy], ({ replies }) => replies.length > 0);
    this.#checkSentinels([victim]);

    const late = ["subscribe news", "blpop jobs 0", "get key", "dbsize"].map((line) => this.#send(victim, line));
    reader.send("incr n", "get key");
    clusterClient.send("get key");
    operator.send("info");
    this.runFor(5_000);
    check(LETS_GO, late, ({ isClosed, replies }) => isClosed && replies.length === 1);
    reader.send("get key");
    this.runFor(4_000);
    check(KEEPS, [reader], ({ replies }) => replies.at(-1) === "value");

    this.cluster.network.heal();
    this.waitUntil("the return", () => probe(victim).length === 0, { invariant: PROBE, msMax: 15_000 });
    kept.push(...this.#waitOn([victim]));
    this.runFor(3_000);
    check(KEEPS, kept, ({ isClosed }) => !isClosed);
  }

  /** All nodes name only connected ones. The others do so in rotation, because they cannot know which of them work. */
  #checkSentinels(cutOff: readonly SimHost[]): void {
    const addresses = this.others(...cutOff).map(({ info }) => `${info.addresses.host} ${info.addresses.respPort}`);
    for (const host of this.hosts) {
      const clients = addresses.map(() => this.#ask(host, ASK_SENTINEL));
      check(WORTH_TRYING, clients, ({ replies }) => addresses.includes(replies[0] ?? ""));
      const named = new Set(clients.map(({ replies }) => replies[0]));
      check(WORTH_TRYING, clients, () => named.size === (cutOff.includes(host) ? addresses.length : 1));
    }
  }

  /** The probe must pass after every event, although a node is not ready at some point. */
  #checkForgiven(hosts: readonly SimHost[], ms: number): void {
    let wasUnready = false;
    this.world.runFor(ms, () => {
      wasUnready ||= !hosts.every(isReady);
      const failing = hosts.find((host) => probe(host).length > 0);
      if (failing !== undefined) throw new Violation(PROBE, `${failing.name} fails: ${probe(failing).join(", ")}`);
      return false;
    });
    if (!wasUnready) throw new Violation("readiness is strict", "all nodes stayed ready without a leader");
  }

  /** Gives each node a blocked client and a subscriber. */
  #waitOn(hosts: readonly SimHost[]): ScriptedClient[] {
    const clients = hosts.flatMap((host) => [this.#send(host, "blpop jobs 0"), this.#send(host, "subscribe news")]);
    this.runFor(200);
    return clients;
  }

  #send(host: SimHost, ...lines: readonly string[]): ScriptedClient {
    const client = new ScriptedClient(this.world, host).send(...lines);
    this.#clients.push(client);
    return client;
  }

  #ask(host: SimHost, line: string): ScriptedClient {
    const client = this.#send(host, line);
    this.waitUntil(host.name, () => client.replies.length > 0, {
      invariant: "every request gets a reply",
      msMax: 5_000,
    });
    return client;
  }
}
