import { type GroupId, hashSlotOf, latin1Bytes } from "sherd/core/base";
import { type CommandSpec, observing, slotOfKey } from "sherd/core/execution/commands";
import { KEY_WAIT } from "sherd/core/execution/state-machine";
import type { Request } from "sherd/core/node";
import { coordinatorOf } from "sherd/core/replication/cluster";
import { ScriptedClient } from "../cut-off/index.ts";
import { Harness, KIB, NO_COMPARISON, type Setup, situationOf } from "../harness.ts";
import { replaceMethods, type Sabotage, type SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import { Violation, type World } from "../world/index.ts";
import { Crowds } from "./crowds.ts";

export const IDLE_WORKERS = "idle-workers";

/** Consecutive seeds, from 1 on, play these in turn. */
export const SITUATIONS = [
  "workers are idle",
  "a push comes between the probe and the wait",
  "the pop follows a write in a pipeline",
  "a committed push still holds its locks",
  "the key has just expired",
  "an element moves between the keys",
  "the coordinator runs a pop after its node is cut off",
  "the probe changes no reply",
  "crowds are served together",
  "overtaken workers disconnect",
  "the leader crashes while a crowd is served",
] as const;
type Situation = (typeof SITUATIONS)[number];

const LOGS_NOTHING = "an idle worker causes no log entry";
const WAKES = "no client stays blocked while its key has an element";
const AS_REDIS = "collections and scripts behave as in Redis";
const ONCE = "blocked clients get each element once";

/** The keys a, b and c are in three shards. */
const IDLE_COMMANDS = [
  "blpop a 0.1",
  "brpop a b c 0.1",
  "blmove a b left left 0.1",
  "brpoplpush a {a}2 0.1",
  "blmpop 0.1 2 a b left",
  "bzpopmin a {a}2 0.1",
  "bzpopmax a b 0.1",
  "bzmpop 0.1 3 a b c min",
  "xread block 100 streams a $",
  "xread block 100 streams a b c $ $ 0",
];

/** Returns the number of checked replies. Throws a `Violation` if an invariant is broken. */
export const playIdleWorkers = (world: World, options: DriverOptions): number => new Run(world, options).play();

type Node = NonNullable<SimHost["node"]>;
const nodeOf = ({ node }: SimHost): Node => node as Node;

class Run extends Harness {
  readonly #situation: Situation = situationOf(this.world, SITUATIONS);
  /** Requests of these kinds wait in `#held` until the script releases them. */
  #specsToHold: readonly CommandSpec[] = [];
  readonly #held: Request[] = [];
  #checked = 0;

  constructor(world: World, { sabotage }: DriverOptions) {
    const withHolds: NonNullable<Sabotage["node"]> = (node, ...rest) => {
      const execute = (request: Request): void =>
        this.#specsToHold.includes(request.spec) ? void this.#held.push(request) : node.execute(request);
      const holding = replaceMethods(node, { execute });
      return sabotage?.node?.(holding, ...rest) ?? holding;
    };
    const setup: Setup = {
      shards: 3,
      sabotage: { ...sabotage, node: withHolds },
      serverInfoOf: () => ({ closeWhenCutOff: true }),
      comparison: NO_COMPARISON,
    };
    super(world, setup, { msMax: 20_000 });
  }

  play(): number {
    this.cluster.start();
    this.runFor(5_000);
    // The leaders must stay where the script puts them.
    for (const host of this.hosts) nodeOf(host).components.leadership.tick = () => undefined;
    const [leader, follower] = this.hosts as [SimHost, SimHost];
    for (const { group } of nodeOf(leader).replicas()) this.#transfer(group, leader);
    this.world.coverage.count(`idle workers: ${this.#situation}`);
    this.#situations[this.#situation](leader, follower);
    return this.#checked;
  }

  /** `leader` leads all groups at first. A situation that holds the polls leaves it to the probe to find the element. */
  readonly #situations: Readonly<Record<Situation, (leader: SimHost, follower: SimHost) => void>> = {
    "workers are idle": (leader, follower) => {
      const positions = (): string => Array.from(nodeOf(leader).replicas(), ({ committed }) => committed).join();
      const formerlyBusy = this.#send(follower, "rpush a x", "blpop a 0", "blpop a 0.1");
      this.#expect(AS_REDIS, formerlyBusy, "integer", "a x", "nil");
      const before = positions();
      const workers = [leader, follower].flatMap((host) => IDLE_COMMANDS.map((line) => this.#send(host, line)));
      for (const worker of [...workers, formerlyBusy.send("blpop a 0.1")]) this.#expect(AS_REDIS, worker, "nil");
      if (positions() !== before) throw new Violation(LOGS_NOTHING, `the logs grew from ${before} to ${positions()}`);
    },
    "a push comes between the probe and the wait": (leader, follower) => {
      this.#specsToHold = [KEY_WAIT];
      const worker = this.#send(follower, "blpop a b 0.9");
      this.waitUntil("the polls", () => this.#held.length === 2, { invariant: WAKES });
      this.#expect(AS_REDIS, this.#send(leader, "rpush b x"), "integer");
      this.#specsToHold = [];
      for (const poll of this.#held) this.#release(follower, poll);
      this.#expect(WAKES, worker, "b x");
    },
    "the pop follows a write in a pipeline": (leader, follower) => {
      // The coordinator's reply reaches the follower before the shard's entry does.
      const third = this.hosts[2] as SimHost;
      this.#transfer(this.#shardOf("a"), third);
      this.cluster.network.slow(third.info.id, follower.info.id, 50, 1024 * KIB);
      this.#specsToHold = [KEY_WAIT];
      for (const host of [leader, follower]) {
        for (const pop of ["blpop a 0.1", "blpop c a 0.1"]) {
          this.#expect(AS_REDIS, this.#send(host, "rpush a x", pop), "integer", "a x");
          // Otherwise a follower could still have the previous element.
          this.runFor(1_000);
          const worker = this.#send(host, "readonly", "rpush b x", "lmove b a left left", pop);
          this.#expect(AS_REDIS, worker, "simple", "integer", "x", "a x");
        }
      }
    },
    "a committed push still holds its locks": (leader, coordinator) => {
      this.#specsToHold = [KEY_WAIT];
      this.#transfer(coordinatorOf(nodeOf(leader).map) as GroupId, coordinator);
      this.cluster.network.slow(coordinator.info.id, leader.info.id, 100, 1024 * KIB);
      for (const pop of ["blpop a 0.1", "blpop c a 0.1"]) {
        this.#expect(AS_REDIS, this.#send(coordinator, "rpush b x", "lmove b a left left"), "integer", "x");
        this.#expect(AS_REDIS, this.#send(leader, pop), "a x");
      }
    },
    "the key has just expired": (leader) => {
      const node = nodeOf(leader);
      const logTimeMs = (): number => node.replicaOf(this.#shardOf("a"))?.stateMachine.applied.logTimeMs ?? 0;
      node.activeExpiry = false;
      this.#specsToHold = [KEY_WAIT];
      for (const pop of ["blpop a 0.01", "blpop c a 0.01"]) {
        this.#expect(AS_REDIS, this.#send(leader, "rpush a x", "pexpire a 3500"), "integer", "integer");
        const expiresAtMs = logTimeMs() + 3_500;
        // The host's clock may be 2 % slow.
        this.runFor(3_600);
        this.#expect(AS_REDIS, this.#send(leader, pop), "nil");
        if (logTimeMs() < expiresAtMs)
          throw new Violation(
            "an expired key never reappears",
            `after ${pop}, a leader with a slower clock has the key`,
          );
      }
    },
    "an element moves between the keys": (leader, follower) => {
      this.#expect(AS_REDIS, this.#send(leader, "rpush a x"), "integer");
      this.#specsToHold = [KEY_WAIT, observing.probe, observing.confirm];
      const worker = this.#send(follower, "blpop a b 0.1");
      // The element leaves each key just before that key is read, in both rounds.
      for (const [from, to] of [
        ["a", "b"],
        ["b", "a"],
        ["a", "b"],
        ["b", "a"],
      ] as const) {
        const isDue = (): boolean =>
          this.#held[0] !== undefined && hashSlotOf(this.#held[0].slot) === slotOfKey(latin1Bytes(from));
        this.waitUntil(`the read of ${from}`, isDue, { invariant: AS_REDIS });
        this.#expect(AS_REDIS, this.#send(leader, `lmove ${from} ${to} left left`), "x");
        this.#release(follower, this.#held.shift() as Request);
        this.runFor(100);
      }
      this.#expect(AS_REDIS, worker, "a x");
    },
    "the coordinator runs a pop after its node is cut off": (leader, victim) => this.#cutOff(leader, victim),
    "the probe changes no reply": (leader, follower) => {
      this.#expect(
        AS_REDIS,
        this.#send(leader, "config set notify-keyspace-events Em", "set c text"),
        "simple",
        "simple",
      );
      const subscriber = this.#send(leader, "subscribe __keyevent@0__:keymiss");
      this.#expect(AS_REDIS, subscriber, "subscribe __keyevent@0__:keymiss integer");
      this.runFor(500);
      for (const host of [leader, follower]) {
        for (const line of ["blpop c 0", "bzpopmin a b c 0"])
          this.#expect(AS_REDIS, this.#send(host, line), "WRONGTYPE");
        for (const line of ["blpop a b 0.01", "blmove a c left left 0.01"])
          this.#expect(AS_REDIS, this.#send(host, line), "nil");
        const worker = this.#send(host, "select 1", "rpush a 1", "rpush b 2", "blpop b a 0.001", "del a");
        this.#expect(AS_REDIS, worker, "simple", "integer", "integer", "b 2", "integer");
      }
      const clusterClient = new ScriptedClient(this.world, follower, true);
      this.#expect(AS_REDIS, clusterClient.send("blpop a 0", "readonly", "blpop a 0"), "MOVED", "simple", "MOVED");
      const { hits, misses } = nodeOf(leader).inspect().keyspace;
      if (hits + misses > 0) throw new Violation(AS_REDIS, `pops have counted ${hits} hits and ${misses} misses`);
      this.#send(leader, "get missing");
      this.#expect(AS_REDIS, subscriber, "message __keyevent@0__:keymiss missing");
    },
    "crowds are served together": () => this.#withCrowds((crowds) => crowds.serveEachKind()),
    "overtaken workers disconnect": () => this.#withCrowds((crowds) => crowds.loseOvertakenWorkers()),
    "the leader crashes while a crowd is served": () => this.#withCrowds((crowds) => crowds.crashLeader()),
  };

  /** The commands wait at the coordinator for a shard that the victim has led, and then take what was added meanwhile. */
  #cutOff(leader: SimHost, victim: SimHost): void {
    const { network } = this.cluster;
    const worker = this.#send(victim, "rpush a first", "blpop a b 0");
    const consumer = this.#send(victim, "xgroup create {a}s g $ mkstream", "xgroup create {b}s g $ mkstream");
    this.#expect(AS_REDIS, worker, "integer", "a first");
    this.#expect(AS_REDIS, consumer, "simple", "simple");
    this.#transfer(this.#shardOf("b"), victim);
    // An idle coordinator fetches first. A batch that skipped its fetch would lock the keys, and run before the push.
    this.runFor(2_000);
    const others = this.others(victim);
    for (const { info } of others) network.block(info.id, victim.info.id);
    worker.send("blpop a b 1");
    consumer.send("xreadgroup group g c block 0 streams {a}s {b}s > >");
    this.runFor(50);
    for (const { info } of others) network.block(victim.info.id, info.id);
    this.#expect(AS_REDIS, this.#send(leader, "rpush a x", "xadd {a}s 1-1 f v"), "integer", "1-1");
    this.waitUntil("the end of the connections", () => worker.isClosed && consumer.isClosed, { invariant: ONCE });
    const witness = this.#send(leader, "lindex a 0", "xreadgroup group g c streams {a}s 0");
    this.#expect("the pop has taken effect", witness, "nil", "{a}s 1-1 f v");
    for (const client of [worker, consumer]) this.#expect(ONCE, client, "INDETERMINATE");
  }

  #withCrowds(play: (crowds: Crowds) => void): void {
    const crowds = new Crowds(this);
    play(crowds);
    this.#checked += crowds.clients.filter(({ replies }) => replies.length > 0).length;
  }

  #shardOf(key: string): GroupId {
    return nodeOf(this.hosts[0] as SimHost).shardOf(slotOfKey(latin1Bytes(key))) as GroupId;
  }

  #transfer(group: GroupId, to: SimHost): void {
    const replica = nodeOf(to).replicaOf(group);
    const from = this.hosts.find(({ node }) => node?.replicaOf(group)?.leads === true);
    if (from === to || replica === undefined) return;
    from?.process?.run(() => {
      nodeOf(from).raft.transferLeader(group, replica.id);
      nodeOf(from).requestIteration();
    });
    this.waitUntil(`group ${group}`, () => replica.leads, { invariant: "every group gets a leader" });
    this.runFor(100);
  }

  #release(host: SimHost, request: Request): void {
    host.process?.run(() => {
      nodeOf(host).execute(request);
      nodeOf(host).requestIteration();
    });
  }

  #send(host: SimHost, ...lines: readonly string[]): ScriptedClient {
    return new ScriptedClient(this.world, host).send(...lines);
  }

  /** Waits for the client's next replies, and removes them. */
  #expect(invariant: string, client: ScriptedClient, ...expected: readonly string[]): void {
    this.waitUntil(client.history, () => client.replies.length >= expected.length, { invariant });
    if (client.replies.join() !== expected.join()) throw new Violation(invariant, client.history);
    this.#checked += client.replies.splice(0).length;
  }
}
