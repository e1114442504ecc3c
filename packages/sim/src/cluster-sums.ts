import { encodeCommand } from "@sherd/client/protocol";
import { latin1, SLOT_COUNT } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { SUM_MS_MAX } from "sherd/core/node";
import { Harness } from "./harness.ts";
import type { SimHost } from "./node/index.ts";
import type { DriverOptions } from "./run-options.ts";
import { ClientConnection } from "./workload/connection.ts";
import { parseMasters } from "./workload/master-scanner.ts";
import { type Random, Violation, type World } from "./world/index.ts";

export const CLUSTER_SUMS = "cluster-sums";

const ADDS_UP = "the masters' replies add up, or one is an error";
const PATIENCE = { invariant: "a cluster client with a new topology gets a sum", msMax: 60_000 };
const KEYS = Array.from({ length: 100 }, (_, at) => `key${at}`).sort();
const ROUNDS = 10;

/** Returns the number of sums. Throws a `Violation` if an invariant is broken. */
export const playClusterSums = (world: World, options: DriverOptions): number => new Run(world, options).play();

/** A connection to the cluster port. */
class Caller {
  /** The latest error reply. */
  error: string | undefined;
  readonly #harness: Harness;
  readonly #connection: ClientConnection | undefined;
  readonly #replies: Reply[] = [];
  #isBroken = false;

  constructor(harness: Harness, host: SimHost) {
    const { world } = harness;
    this.#harness = harness;
    this.#connection = ClientConnection.open(world, world.random.stream("clients"), host, true, {
      onReply: (reply) => void this.#replies.push(reply),
      onBroken: () => void (this.#isBroken = true),
    });
  }

  /** Returns undefined after an error, or if the connection is broken. */
  ask(...command: [string, ...string[]]): Reply | undefined {
    if (this.#connection === undefined || this.#isBroken) return undefined;
    this.#connection.send(encodeCommand(command));
    this.#harness.waitUntil(command.join(" "), () => this.#isBroken || this.#replies.length > 0);
    const reply = this.#replies.shift();
    if (reply?.type !== "error") return reply;
    this.error = `${reply.kind} ${reply.text}`;
    return undefined;
  }

  close(): void {
    this.#connection?.close();
  }
}

/** The keys never change, so every sum without an error must have each of them once. */
class Run extends Harness {
  readonly #random: Random;
  /** The client's connections to the masters of its topology. */
  #masters: Map<SimHost, Caller> = new Map();
  #sums = 0;

  constructor(world: World, { sabotage }: DriverOptions) {
    const random = world.random.stream(CLUSTER_SUMS);
    super(world, { shards: 2 + random.below(3), sabotage }, PATIENCE);
    this.#random = random;
  }

  play(): number {
    this.cluster.start();
    this.repeatUntilDone(
      "filler",
      [["select", "0"]],
      KEYS.map((key) => ["set", key, "v"]),
    );
    for (let round = 0; round < ROUNDS; round += 1) {
      const describe = (): string => [...this.#masters.values()].flatMap(({ error }) => error ?? []).join();
      this.waitUntil("a sum", () => this.#refresh() && this.#sum(), { pollMs: 1_000, describe });
      this.#disturbedSum();
      // The client keeps its topology, and asks until the changes alone are no reason to refuse.
      if (this.#random.chance(0.3)) this.#outdateTopology();
      else if (this.#random.chance(0.5)) this.#disturb();
      for (let again = 0; again < 4; again += 1) {
        this.#sum();
        this.runFor(this.#random.below(SUM_MS_MAX));
      }
    }
    for (const caller of this.#masters.values()) caller.close();
    this.checkReplicas();
    return this.#sums;
  }

  /** Gets a topology and connects to its masters. Returns false after an error. */
  #refresh(): boolean {
    const seed = new Caller(this, this.#random.pick(this.hosts));
    const topology = seed.ask("cluster", "slots");
    seed.close();
    if (topology === undefined) return false;
    const ids = parseMasters(topology);
    for (const caller of this.#masters.values()) caller.close();
    const masters = this.hosts.filter(({ info }) => ids.has(info.id));
    this.#masters = new Map(masters.map((host) => [host, new Caller(this, host)]));
    return true;
  }

  /** Changes the cluster between two replies. The client then either takes its time, or uses new connections. */
  #disturbedSum(): void {
    const beganMs = this.world.nowMs;
    this.#sum((next) => {
      this.#disturb();
      if (this.#random.chance(0.5)) return this.runFor(this.#random.below(3 * SUM_MS_MAX));
      // A new connection hides the age of its topology, so the client replaces it only while that is still right.
      if (this.world.nowMs - beganMs > SUM_MS_MAX / 2 || !this.#knowsAllMasters()) return;
      this.#masters.get(next)?.close();
      this.#masters.set(next, new Caller(this, next));
    });
  }

  #knowsAllMasters(): boolean {
    return this.hosts.every((host) => this.#masters.has(host));
  }

  /** Asks the masters in turn, and calls `between` before each but the first. Returns false after an error. */
  #sum(between?: (next: SimHost) => void): boolean {
    const counts = this.#random.chance(0.5);
    const left = [...this.#masters.keys()];
    const keys: string[] = [];
    const shares: string[] = [];
    let total = 0;
    while (left.length > 0) {
      const [host] = left.splice(this.#random.below(left.length), 1) as [SimHost];
      if (shares.length > 0) between?.(host);
      const caller = this.#masters.get(host) as Caller;
      const reply = counts ? caller.ask("dbsize") : caller.ask("keys", "*");
      if (reply === undefined) return false;
      const items = reply.type === "array" ? reply.items : [];
      const count = reply.type === "integer" ? Number(reply.value) : items.length;
      keys.push(...items.map((key) => (key.type === "bulk" ? latin1(key.bytes) : "")));
      shares.push(`${count} at ${host.name}`);
      total += count;
    }
    if (total !== KEYS.length || (!counts && keys.sort().join() !== KEYS.join()))
      throw new Violation(ADDS_UP, `${counts ? "DBSIZE" : "KEYS"} of ${KEYS.length} keys found ${shares.join(", ")}`);
    this.#sums += 1;
    return true;
  }

  /** The client gets its topology while one node leads all shards, and another node then takes them all. */
  #outdateTopology(): void {
    const gather = (to: SimHost): void => {
      for (const host of this.others(to)) this.#moveLeaders(host, to);
      this.runFor(100);
    };
    const first = this.#random.pick(this.hosts);
    gather(first);
    this.#refresh();
    this.runFor(10);
    gather(this.#random.pick(this.others(first)));
  }

  #disturb(): void {
    const host = this.#random.pick(this.hosts);
    const draw = this.#random.below(10);
    if (draw < 5) this.#moveLeaders(host, this.#random.pick(this.others(host)));
    else if (draw < 8) this.#moveSlots(host);
    else if (draw < 9) this.#restart(host);
    else this.#cutOff(host);
    this.runFor(this.#random.below(1_000));
  }

  #moveLeaders({ node, process }: SimHost, to: SimHost): void {
    process?.run(() => {
      for (const { group } of node?.map.shards ?? []) {
        const successor = to.node?.replicaOf(group);
        if (successor !== undefined && node?.replicaOf(group)?.leads) node.raft.transferLeader(group, successor.id);
      }
      node?.env.requestIteration();
    });
  }

  /** The cluster refuses the order while an earlier one is running. */
  #moveSlots({ node, process }: SimHost): void {
    if (node === undefined) return;
    const length = SLOT_COUNT / 8;
    const from = this.#random.below(SLOT_COUNT - length);
    const order = this.#random.chance(0.7)
      ? ({ kind: "range", range: { from, to: from + length }, to: this.#random.pick(node.map.shards).group } as const)
      : ({ kind: "shards", count: 1 + this.#random.below(5) } as const);
    process?.run(() => node.reshard({ order, bytesPerSecond: 1e7 }, () => {}));
  }

  #restart(host: SimHost): void {
    host.process?.crash("power");
    this.runFor(this.#random.below(3_000));
    host.start();
    this.waitUntil("the restart", () => host.node?.status().ready === true);
  }

  #cutOff(host: SimHost): void {
    this.isolate(host);
    this.runFor(this.#random.below(2 * SUM_MS_MAX));
    this.cluster.network.heal();
  }
}
