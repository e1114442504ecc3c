import { type NodeId, replicaId } from "sherd/core/base";
import type { ChangeMembers } from "sherd/core/node";
import {
  admitNode,
  type ClusterMap,
  drainNode,
  emptyMap,
  MOVES_PER_NODE_MAX,
  metaGroupSize,
  placeGroups,
  planCopysets,
  replaceAfter,
  replaceNode,
  setReplicaCount,
} from "sherd/core/replication/cluster";
import { COMPARISON_LIMITS } from "sherd/core/replication/comparison";
import { Harness, type Setup } from "../harness.ts";
import { Appenders } from "../lost-quorum/index.ts";
import type { SimHost } from "../node/index.ts";
import { Operator } from "../operator.ts";
import { makePlan } from "../plan.ts";
import { drawProfile } from "../profile.ts";
import { compareReplicas } from "../replica-states.ts";
import type { DriverOptions } from "../run-options.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { PlacementChecker } from "./placement-checker.ts";

export const MACHINES = "machines";
export const GROWTH = "growth";
export const REPLICA_COUNT = "replica-count";

/** Consecutive seeds play these in turn, from seed 1 on. */
export const SITUATIONS = ["clock", "loss", "reshard", "repair", "long outage", "removal"] as const;
/** Each letter is the machine of one node. The layout changes after every round of situations. */
const LAYOUTS = ["aaabc", "aaabbbccc", "aabbcc", "aabbcd"] as const;
const NEW_MACHINE = "z";
const SHARDS = 2;
/** If all of these moved at once, one of the three new nodes would exceed its limit. */
const GROWTH_SHARDS = 3 * MOVES_PER_NODE_MAX + 4;
const COPIES = 3;
const DAY_MS = 86_400_000;
const REPLACE_AFTER_MS = 10_000;
/** This is long enough for the controller to make a move, or for nodes to follow a majority of the clocks. */
const REACTION_MS = 6_000;
const PATIENCE = { invariant: "the cluster survives the loss of a machine", msMax: 90_000, pollMs: 50 };
const SERVED_WRITES = 2;
const CLAIM = { certified: true, tokenHash: undefined, nowMs: 0 };

type Situation = (typeof SITUATIONS)[number] | typeof GROWTH | typeof REPLICA_COUNT;

export const playMachines = (world: World, options: DriverOptions): number => new Run(world, options).play();

/** Like `playMachines`, for three machines with many shards that each get a second node. */
export const playGrowth = (world: World, options: DriverOptions): number => new Run(world, options, GROWTH).play();

/** Like `playMachines`, for five machines whose operator changes the number of replicas. */
export const playReplicaCount = (world: World, options: DriverOptions): number =>
  new Run(world, options, REPLICA_COUNT).play();

/** A plan without machines, which puts each group on consecutive nodes. */
function oldPlan(machines: readonly string[], shardCount: number): ClusterMap {
  const plan = makePlan(machines.length, shardCount, COPIES);
  return { ...plan, metaReplicas: plan.metaReplicas.slice(0, metaGroupSize(plan)) };
}

function newPlan(machines: readonly string[], shardCount: number): ClusterMap {
  const plan = oldPlan(machines, shardCount);
  const nodes = new Map([...plan.nodes].map(([id, info], at) => [id, { ...info, machine: machines[at] }]));
  const groups = placeGroups({ nodes }, [...plan.shards.map(() => COPIES), metaGroupSize({ nodes })]);
  const replicasOf = (at: number) =>
    (groups[at] as NodeId[]).map((node, rank) => ({ node, replica: replicaId(at * COPIES + rank + 1) }));
  const shards = plan.shards.map((shard, at) => ({ ...shard, replicas: replicasOf(at) }));
  return { ...plan, nodes, shards, metaReplicas: replicasOf(shardCount) };
}

class Run extends Harness {
  readonly #random: Random = this.world.random.stream(MACHINES);
  readonly #situation: Situation;
  readonly #placement: PlacementChecker;
  readonly #clients: Appenders;
  readonly #operator: Operator;

  constructor(world: World, { engine, sabotage }: DriverOptions, situation?: Situation) {
    const grows = situation === GROWTH;
    const runs = SITUATIONS.length * LAYOUTS.length;
    const turn = Number((world.seed + BigInt(runs - 1)) % BigInt(runs));
    const layout = situation === REPLICA_COUNT ? "aabcde" : (LAYOUTS[Math.floor(turn / SITUATIONS.length)] as string);
    const machines = (grows ? "abc" : layout).split("");
    const shards = grows ? GROWTH_SHARDS : SHARDS;
    const spares = grows ? machines : [NEW_MACHINE, NEW_MACHINE, NEW_MACHINE];
    const profile = drawProfile(world.random.stream("profile"), MACHINES);
    const chosen = situation ?? (SITUATIONS[turn % SITUATIONS.length] as Situation);
    const setup: Setup = {
      nodes: machines.length,
      shards,
      spares: spares.length,
      plan: chosen === "repair" ? oldPlan(machines, shards) : newPlan(machines, shards),
      machines: [...machines, ...spares],
      sabotage,
      comparison: COMPARISON_LIMITS,
      engine: engine ?? profile.engine,
      network: profile.network,
      engineMs: [0.02, 2],
    };
    super(world, setup, PATIENCE);
    this.#situation = chosen;
    const all = [...this.hosts, ...this.cluster.spares];
    for (const host of all) host.setClockRate(1);
    this.#placement = new PlacementChecker(all, this.cluster.plan);
    this.#clients = new Appenders(world, this.hosts);
    this.#operator = new Operator(world, this.#random, () => this.hosts);
  }

  play(): number {
    this.cluster.start();
    this.#awaitReady();
    this.#serve(this.hosts);
    this.world.coverage.count(`machines: ${this.#situation}`);
    this.#situations[this.#situation]();
    this.#awaitSpread();
    this.#outage(this.#pickMachine());
    this.#awaitSpread();
    // Whatever has happened, the other machines must have everything.
    this.#lose(this.#pickMachine());
    const nothingLost = {
      atMs: 0,
      keptUntilMs: () => Number.POSITIVE_INFINITY,
      areShardsComplete: true,
      isCoordinatorComplete: true,
    };
    this.#clients.check(nothingLost, (what, isReached) => this.#until(what, isReached));
    compareReplicas(this.hosts, (what, isRead) => this.#until(what, isRead));
    return this.#clients.operations;
  }

  readonly #situations: Readonly<Record<Situation, () => void>> = {
    growth: () => this.#grow(),
    [REPLICA_COUNT]: () => this.#changeReplicaCount(),
    clock: () => this.#setLargestClockAhead(),
    loss: () => {
      const lost = this.#pickMachine();
      this.#lose(lost);
      for (const { name } of lost) this.#order(`replace ${name}`, (draft) => replaceNode(draft, name, () => false));
      this.#pause(REACTION_MS);
      for (const [at, { name }] of lost.entries()) this.#join(this.cluster.spares[at] as SimHost, name);
      this.#awaitDeparture(lost);
    },
    reshard: () => this.#outage(this.#pickMachine(), (others) => this.#addShard(this.#random.pick(others))),
    // The plan knows no machines, so replicas must move apart once the nodes have declared theirs.
    repair: () => {},
    "long outage": () => {
      this.#order("heal automatically", (draft) => replaceAfter(draft, REPLACE_AFTER_MS));
      this.#outage(this.#pickMachine(), () => this.#pause(REPLACE_AFTER_MS + REACTION_MS));
    },
    removal: () => {
      const removed = this.#pickMachine();
      const isDead = this.#random.chance(0.5);
      if (isDead) this.#lose(removed);
      for (const spare of this.cluster.spares.slice(0, 2)) this.#join(spare, spare.name);
      this.hosts = this.others(...removed);
      for (const { name, info } of removed)
        this.#order(`remove ${name}`, (draft) =>
          draft.map.nodes.has(info.id) ? drainNode(draft, name, "removed") : undefined,
        );
      this.#pause(this.#random.between(0, REACTION_MS));
      if (!isDead) this.#outage(this.#pickMachine());
      this.#awaitDeparture(removed);
    },
  };

  /** A machine fails during the moves to the new nodes, and another during the moves into copysets. */
  #grow(): void {
    const placement = this.#placement;
    const disturbUntil = (what: string, isReached: () => boolean): void => {
      this.#pause(this.#random.between(0, REACTION_MS / 2));
      this.#outage(this.#pickMachine());
      this.#until(what, () => placement.isSpread && isReached(), "replicas converge to the planned placement");
    };
    const shardsOn = ({ info }: SimHost): number =>
      placement.map.shards.filter(({ replicas }) => replicas.some(({ node }) => node === info.id)).length;
    for (const spare of this.cluster.spares) this.#join(spare, spare.name);
    this.#until("parallel moves", () => placement.checkMoves() > 1);
    disturbUntil("even nodes", () => this.hosts.every((host) => shardsOn(host) >= GROWTH_SHARDS / 2 - 1));
    this.#order("rebalance the replicas", (draft) => {
      const { targets } = planCopysets(draft.map);
      if (targets.length > 0) this.world.coverage.count("machines: moves into copysets");
      draft.set({ targets });
      return undefined;
    });
    disturbUntil("two copysets", () => planCopysets(placement.map).copysetsBefore === 2);
  }

  #changeReplicaCount(): void {
    const change = (count: number): void => {
      this.#clients.start();
      this.#order(`replicas ${count}`, (draft) => setReplicaCount(draft, count));
      this.#placement.replicas = count;
      this.#pause(this.#random.between(0, REACTION_MS / 2));
      this.#clients.stop();
    };
    this.#placement.metaReplicas = 5;
    change(5);
    this.#outage(this.#pickMachine(), (others) => {
      if (this.#random.chance(0.5)) this.#addShard(this.#random.pick(others));
    });
    this.#awaitSpread();
    const first = this.#pickMachine();
    const { machine } = this.#random.pick(this.others(...first)).info;
    this.#outage([...first, ...this.hosts.filter(({ info }) => info.machine === machine)], (others) => {
      this.#pause(REACTION_MS);
      change(this.#random.pick([1, 2, 3]));
      const isRunning = (node: NodeId): boolean => others.some(({ info }) => info.id === node);
      const isDone = (): boolean =>
        this.#placement.isSpread &&
        this.#placement.map.shards.every(({ replicas }) => replicas.every(({ node }) => isRunning(node)));
      this.#until("fewer replicas", isDone, "a shrinking group gives up its failed replicas");
      this.#serve(others);
    });
    // Each of these changes may interrupt the previous one.
    for (const count of [this.#random.pick([1, 5]), this.#random.pick([1, 2, 4]), COPIES]) {
      change(count);
      if (this.#random.chance(0.5)) this.#restart(this.#pickMachine());
    }
  }

  #setLargestClockAhead(): void {
    const wrong = this.hosts.filter(({ info }) => info.machine === "a");
    for (const { clocks } of wrong) clocks.wallOffsetMs += DAY_MS;
    if (this.#random.chance(0.5)) this.#restart(wrong);
    this.#pause(REACTION_MS);
    this.#serve(this.hosts);
    const limitMs = (this.others(...wrong)[0]?.node?.env.wallMs() ?? 0) + REACTION_MS;
    const misled = this.hosts.find(({ node }) => (node?.components.clock.timeMs() ?? 0) > limitMs);
    if (misled !== undefined)
      throw new Violation("one machine cannot set the time", `${misled.name} follows the clock of machine a`);
    for (const { clocks } of wrong) clocks.wallOffsetMs -= DAY_MS;
  }

  #addShard({ node, process }: SimHost): void {
    const order = { kind: "shards", count: SHARDS + 1 } as const;
    // Placement treats a machine as running until its links have timed out.
    this.#until("a silent machine", () =>
      this.hosts.some(({ info }) => info.id !== node?.id && node?.isUp(info.id) === false),
    );
    this.#pause(REACTION_MS);
    this.#until("a new shard", () => {
      if (node?.map.reshard === undefined) process?.run(() => node?.reshard({ order }, () => {}));
      this.#pause(1_000);
      return this.#placement.map.shards.length > SHARDS && this.#placement.map.reshard === undefined;
    });
  }

  /** The machine loses its power or its network under load. The others must go on serving. */
  #outage(machine: readonly SimHost[], meanwhile?: (others: readonly SimHost[]) => void): void {
    const { network, hosts, spares } = this.cluster;
    const isCrash = this.#random.chance(0.5);
    this.#beginFault(isCrash ? "crash" : "partition", machine);
    const outside = [...hosts, ...spares].filter((host) => !machine.includes(host));
    for (const { process, info } of machine) {
      if (isCrash) process?.crash("power");
      for (const other of outside) {
        network.block(info.id, other.info.id);
        network.block(other.info.id, info.id);
      }
    }
    this.#serve(this.others(...machine));
    meanwhile?.(this.others(...machine));
    network.heal();
    if (isCrash) for (const host of machine) host.start();
    this.#awaitReady();
  }

  /** The machine never returns, and neither do its disks. */
  #lose(machine: readonly SimHost[]): void {
    this.#beginFault("loss", machine);
    for (const { process } of machine) process?.crash("power");
    this.hosts = this.others(...machine);
    this.#serve(this.hosts);
  }

  #beginFault(kind: string, machine: readonly SimHost[]): void {
    this.#clients.use(this.hosts);
    this.#clients.start();
    this.#pause(this.#random.between(100, 400));
    this.world.coverage.count(`fault: ${kind} of a machine`);
    this.world.trace.event(`fault: ${kind} of ${machine.map(({ name }) => name).join()}`);
  }

  #restart(hosts: readonly SimHost[]): void {
    for (const { process } of hosts) process?.crash("process");
    for (const host of hosts) host.start();
    this.#awaitReady();
  }

  #join(spare: SimHost, name: string): void {
    this.#order(`let ${spare.name} in as ${name}`, (draft) => admitNode(draft, { ...spare.info, name }, CLAIM));
    spare.plan = emptyMap(this.#placement.map.clusterId);
    spare.start();
    this.hosts = [...this.hosts, spare];
  }

  #order(what: string, make: ChangeMembers): void {
    this.#operator.say(what, make, () => {});
    this.#until(what, () => this.#operator.open === 0);
  }

  /** Runs the clients until each has had some writes acknowledged. */
  #serve(hosts: readonly SimHost[]): void {
    const [clients, sinceMs] = [this.#clients, this.world.nowMs];
    clients.moveTo(hosts);
    clients.start();
    this.#until("writes", () => clients.areServedSince(sinceMs, SERVED_WRITES));
    clients.stop();
    this.#until("the last replies", () => clients.areIdle);
  }

  #pickMachine(): SimHost[] {
    const machine = this.#random.pick([...new Set(this.hosts.map(({ info }) => info.machine))]);
    return this.hosts.filter(({ info }) => info.machine === machine);
  }

  #awaitReady(): void {
    this.#until("ready nodes", () => this.hosts.every(({ node }) => node?.status().ready === true));
  }

  #awaitDeparture(hosts: readonly SimHost[]): void {
    this.#until("the departure", () => hosts.every(({ info }) => !this.#placement.map.nodes.has(info.id)));
  }

  #awaitSpread(): void {
    this.#until("one voter per machine", () => this.#placement.isSpread, "replicas converge to the planned placement");
    this.#awaitReady();
  }

  #pause(ms: number): void {
    const untilMs = this.world.nowMs + ms;
    this.#until("a pause", () => this.world.nowMs >= untilMs);
  }

  /** Checks the placement after each step of the wait. */
  #until(what: string, isReached: () => boolean, invariant: string = PATIENCE.invariant): void {
    let hasRun = false;
    const poll = (): boolean => {
      if (hasRun) this.#placement.check();
      hasRun = true;
      if (isReached()) return true;
      if (this.#situation === GROWTH) this.#placement.checkMoves();
      return false;
    };
    this.waitUntil(what, poll, { invariant, describe: () => this.#placement.describe() });
  }
}
