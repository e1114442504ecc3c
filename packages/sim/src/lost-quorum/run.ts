import { type GroupId, isInRange, META_GROUP, SLOT_COUNT, u64At } from "sherd/core/base";
import type { ShardStateMachine, StateMachine } from "sherd/core/execution/state-machine";
import {
  admitNode,
  allShardsOf,
  type ClusterMap,
  drainNode,
  emptyMap,
  layoutOf,
  placementsOf,
} from "sherd/core/replication/cluster";
import { decodeMessage, MessageTag } from "sherd/core/replication/messages";
import { Launcher } from "../faults/index.ts";
import { Harness, type Setup } from "../harness.ts";
import { withoutHistory } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import { Operator } from "../operator.ts";
import { shardOf } from "../plan.ts";
import { drawProfile } from "../profile.ts";
import { compareReplicas } from "../replica-states.ts";
import type { DriverOptions } from "../run-options.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { Appenders, type Loss, MOVING_TAG, slotOfTag } from "./appenders.ts";
import { Commits } from "./commits.ts";
import { RecoveryOperator } from "./operator.ts";
import { SCENARIOS, type ScenarioName } from "./scenarios.ts";

/** The name of the profile. */
export const LOST_QUORUM = "lost-quorum";

const SHARDS = 3;
/** The number of nodes, of replicas per shard, and of nodes that are lost. Scenarios use the first. */
const CLUSTER_SIZES = [
  [3, 3, 2],
  [3, 3, 2],
  [5, 3, 3],
  [5, 3, 2],
  [5, 5, 3],
] as const;
const PATIENCE = { invariant: "the cluster works after a recovery", msMax: 60_000, pollMs: 50 };
/** The run waits this long for the moment at which it wants to lose the nodes. */
const MOMENT_MS_MAX = 3_000;
/** The writes that each client must have acknowledged before the loss, and again after the recovery. */
const SERVED_WRITES = 4;
/** After a scenario, the clients pause for this long, so that the survivor receives all entries of the shards. */
const CATCH_UP_MS = 2_000;
const CLAIM = { certified: true, tokenHash: undefined, nowMs: 0 };

type Moment = (machine: StateMachine) => boolean;

/** The nodes are lost while a replica on one of them is in such a state. */
const MOMENTS: Readonly<Record<string, Moment>> = {
  "a prepared transaction": ({ lockingBatch }) => (lockingBatch?.prepared?.changes.rows.length ?? 0) > 0,
  "a copy of slots": ({ slotSource }) => (slotSource?.ownership.import?.chunks ?? 0) > 0,
  "a prepared handover": ({ lockingBatch }) => lockingBatch?.prepared?.changes.acquisition !== undefined,
  "a finished handover": ({ slotSource }) => (slotSource?.ownership.released.length ?? 0) > 0,
};

/** Plays one run, and throws its first violation. Returns the number of the clients' requests. */
export const playLostQuorum = (world: World, options: DriverOptions): number =>
  new LostQuorumRun(world, options).play();

class LostQuorumRun extends Harness {
  readonly #random: Random;
  readonly #commits: Commits;
  readonly #clients: Appenders;
  readonly #launcher: Launcher;
  readonly #operator: Operator;
  readonly #lost: readonly SimHost[];
  readonly #copies: number;
  readonly #scenario: ScenarioName | undefined;
  #isMoving = true;

  constructor(world: World, { engine, sabotage, scenario }: DriverOptions) {
    const random = world.random.stream("lost quorum");
    const profile = drawProfile(world.random.stream("profile"), LOST_QUORUM);
    const [nodes, copies, lost] = scenario === undefined ? random.pick(CLUSTER_SIZES) : CLUSTER_SIZES[0];
    world.coverage.count(`lost quorum: ${lost} of ${nodes} nodes, ${copies} replicas`);
    const { log, store, moves, largeRequests } = profile.sizes;
    const commits = new Commits(world);
    const setup: Setup = {
      network: profile.network,
      sizes: { log, store, ...(moves && { moves }), ...(largeRequests && { largeRequests }) },
      diskWriteMs: profile.diskWriteMs,
      engineMs: [0.02, 1.5],
      engine: engine ?? profile.engine,
      nodes,
      copies,
      shards: SHARDS,
      spares: 1,
      sabotage,
      watch: (name) => commits.watch(name),
    };
    super(world, setup, PATIENCE);
    this.#random = random;
    this.#copies = copies;
    this.#scenario = scenario;
    this.#commits = commits;
    const { hosts, spares } = this.cluster;
    const first = random.below(nodes);
    this.#lost = hosts.filter((_, at) => (at + first) % nodes < lost);
    this.hosts = this.others(...this.#lost);
    // A scenario may cut the survivor off from a group, which would stall the clients that are connected to it.
    this.#clients = new Appenders(world, scenario === undefined ? hosts : this.#lost);
    this.#launcher = new Launcher(world, [...hosts, ...spares]);
    this.#operator = new Operator(world, random, () => this.hosts);
  }

  play(): number {
    const [world, clients] = [this.world, this.#clients];
    this.cluster.start();
    this.waitUntil("the start of the cluster", () =>
      this.cluster.hosts.every(({ node }) => node?.status().ready === true),
    );
    clients.start();
    if (this.#scenario === undefined) this.#keepMoving();
    this.waitUntil("the first writes", () => clients.areServedSince(0, SERVED_WRITES));
    if (this.#scenario === undefined) this.#reachRandomSituation();
    else this.#playScenario(this.#scenario);
    const loss = this.#recover(this.#loseNodes());
    const recoveredMs = world.nowMs;
    for (const host of this.hosts) host.heal();
    this.cluster.network.heal();
    this.#checkValueIds();
    this.waitUntil("writes after the recovery", () => clients.areServedSince(recoveredMs, SERVED_WRITES));
    this.#isMoving = false;
    clients.stop();
    this.waitUntil("the last replies", () => clients.areIdle);
    if (this.#map.recovery !== undefined) {
      this.#returnLostNodes();
      this.#replaceOneNode();
    }
    this.waitUntil("the end of the moves", () => this.#slotProblem() === undefined, {
      describe: () => this.#slotProblem(),
    });
    for (const { process } of this.hosts) process?.crash("power");
    clients.check(loss, (what, isReached) => this.waitUntil(what, isReached));
    compareReplicas(this.hosts, (what, isRead) => this.waitUntil(what, isRead));
    return clients.operations;
  }

  /** The newest map of a running survivor, or the first one. */
  get #map(): ClusterMap {
    const maps = this.hosts.flatMap(({ node }) => node?.map ?? []);
    return maps.reduce((newest, map) => (map.version > newest.version ? map : newest), this.cluster.plan);
  }

  /** Orders the slot of MOVING_TAG to another shard whenever it has arrived. */
  #keepMoving(): void {
    if (!this.#isMoving) return;
    this.world.after(this.#random.between(20, 300), () => this.#keepMoving());
    const host = this.#random.pick(this.hosts);
    const { node } = host;
    if (node === undefined || node.map.reshard !== undefined) return;
    const slot = slotOfTag(MOVING_TAG);
    const { group: to } = this.#random.pick(node.map.shards.filter(({ group }) => group !== node.shardOf(slot)));
    orderMove(host, to);
  }

  #playScenario(name: ScenarioName): void {
    const [world, clients] = [this.world, this.#clients];
    const survivor = this.hosts[0] as SimHost;
    SCENARIOS[name]({
      cluster: this.cluster,
      survivor,
      until: (what, isReached) => this.waitUntil(what, isReached),
      stopReplication: (stopped) => dropRaftMessages(survivor, (group) => group === stopped),
      orderMove: (to) => orderMove(survivor, to),
      awaitWrites: (tags) => {
        const sinceMs = world.nowMs;
        this.waitUntil(`writes to ${tags.join()}`, () => clients.isServedSince(tags, sinceMs, SERVED_WRITES));
      },
    });
    clients.stop();
    world.runFor(CATCH_UP_MS);
    world.trace.event(`the scenario "${name}" is complete`);
    clients.start();
  }

  /** Replicas may begin to move, and the survivors may fall behind in some groups. Then it waits for one of MOMENTS. */
  #reachRandomSituation(): void {
    const [world, random] = [this.world, this.#random];
    if (this.cluster.hosts.length > this.#copies && random.chance(0.4)) {
      const { name } = random.pick(this.cluster.hosts);
      const { node, process } = random.pick(this.#lost);
      process?.run(() =>
        node?.changeMembers(
          (draft) => drainNode(draft, name, "drained"),
          () => {},
        ),
      );
      world.runFor(random.between(2_000, 5_000));
    }
    const groups = placementsOf(this.#map).map(({ group }) => group);
    const { coordinator } = this.#map;
    const lagging = random.pick([[], [coordinator], groups.filter(() => random.chance(0.4)), [random.pick(groups)]]);
    for (const host of this.hosts)
      dropRaftMessages(host, (group) => lagging.includes(group) && this.#lost.some(({ alive }) => alive));
    world.runFor(random.pick([0, 300, 2_500]));
    const [name, isMoment] = random.pick([...Object.entries(MOMENTS), ...Object.entries(MOMENTS).slice(0, 1)]);
    const isReached = (): boolean =>
      this.#lost.some(({ node }) => [...(node?.replicas() ?? [])].some(({ stateMachine }) => isMoment(stateMachine)));
    world.runFor(MOMENT_MS_MAX, isReached);
    world.coverage.count(`lost quorum: during ${isReached() ? name : "other work"}`);
    world.runFor(random.pick([0, 1, 4]) * random.fraction());
    world.trace.event(`lost: ${this.#lost.map((host) => host.name).join()}, while groups ${lagging.join()} lag`);
  }

  /** Returns the time of the loss. */
  #loseNodes(): number {
    const [world, random] = [this.world, this.#random];
    for (const host of this.#lost) {
      host.installed = false;
      host.process?.crash(random.pick(["process", "power"]));
    }
    this.#commits.stopRecording();
    this.#clients.use(this.hosts);
    // A survivor that starts without a quorum cannot load its users.
    if (random.chance(0.4)) for (const { process } of this.hosts) world.after(100, () => process?.crash("process"));
    return world.nowMs;
  }

  #recover(lostAtMs: number): Loss {
    const [world, never] = [this.world, Number.POSITIVE_INFINITY];
    world.runFor(this.#random.between(200, 3_000));
    const operator = new RecoveryOperator(world, this.hosts);
    operator.recover(this.#lost.map(({ name }) => name));
    const keptUntil = new Map<GroupId, number>();
    for (const { group, kind, survivor } of operator.plan?.groups ?? []) {
      world.coverage.count(`lost quorum: ${group === META_GROUP ? "meta group" : "shard"} ${kind}`);
      if (kind !== "intact") keptUntil.set(group, survivor ? this.#commits.firstLostMs(group, survivor.last) : 0);
    }
    const { plan } = this.cluster;
    const { coordinator, recovery } = this.#map;
    const allUntilMs = Math.min(...plan.shards.map(({ group }) => keptUntil.get(group) ?? never));
    const emptied = recovery?.emptied ?? [];
    world.coverage.count(`lost quorum: shards have lost ${allUntilMs === never ? "nothing" : "entries"}`);
    if (allUntilMs === never && emptied.length > 0)
      throw new Violation("a recovery loses only what no survivor has", `${JSON.stringify(emptied)} were emptied`);
    return {
      atMs: lostAtMs,
      areShardsComplete: allUntilMs === never,
      isCoordinatorComplete: (keptUntil.get(coordinator as GroupId) ?? never) === never,
      keptUntilMs: (tag) => {
        if (tag !== MOVING_TAG) return keptUntil.get(shardOf(plan, slotOfTag(tag))) ?? never;
        return emptied.some((range) => isInRange(range, slotOfTag(tag))) ? 0 : allUntilMs;
      },
    };
  }

  /** A reused id harms a value only if the two share a slot, so the clients rarely notice it. */
  #checkValueIds(): void {
    const { coordinator, recovery } = this.#map;
    if (recovery === undefined) return;
    const keyspaces = this.hosts.flatMap(({ store }) => store?.keyspaces ?? []);
    const seen = Math.max(
      ...keyspaces.map((keyspace) => u64At(keyspace.system("coordinator-id") ?? new Uint8Array(8), 0)),
    );
    for (const { node } of this.hosts) {
      const replica = node?.replicaOf(coordinator as GroupId);
      if (replica?.leads !== true) continue;
      const { applied, decisions } = replica.stateMachine as ShardStateMachine;
      if (applied.term === replica.term && decisions.recoveries === recovery.number && decisions.nextValueId <= seen)
        throw new Violation(
          "a recovery reuses no value id",
          `a shard has ${seen}, and the next is ${decisions.nextValueId}`,
        );
    }
  }

  /** Together they have a quorum of the old cluster. */
  #returnLostNodes(): void {
    for (const host of this.#lost) {
      host.installed = true;
      this.#launcher.start(host);
      host.installed = false;
    }
    const isRefused = ({ refusal }: SimHost): boolean => refusal?.code === "SHERD_NODE_REMOVED";
    this.world.runFor(10_000, () => this.#lost.every(isRefused));
    const admitted = this.#lost.find((host) => !isRefused(host));
    if (admitted !== undefined) throw new Violation("lost nodes are refused", `${admitted.name} is still running`);
  }

  /** An empty directory takes the name of a lost node, and every group gets a replica on it or has enough. */
  #replaceOneNode(): void {
    const spare = this.cluster.spares[0] as SimHost;
    const { name } = this.#lost[0] as SimHost;
    let isAdmitted = false;
    this.#operator.say(
      `let ${spare.name} in as ${name}`,
      (draft) => admitNode(draft, { ...spare.info, name }, CLAIM),
      () => {
        isAdmitted = true;
      },
    );
    this.waitUntil("the admission of a new node", () => isAdmitted);
    spare.plan = emptyMap(this.#map.clusterId);
    spare.installed = true;
    this.#launcher.start(spare);
    this.hosts = [...this.hosts, spare];
    const votersOf = (group: GroupId): number =>
      this.hosts.filter(({ node }) => {
        const replica = node?.replicaOf(group);
        return replica?.stateMachine.applied.confState.voters.includes(replica.id) === true;
      }).length;
    const isRestored = (): boolean => placementsOf(this.#map).every(({ group }) => votersOf(group) >= 2);
    this.waitUntil("the copies of the replicas", isRestored, {
      describe: () => JSON.stringify(placementsOf(this.#map)),
    });
  }

  /** Describes how the shards and the map differ from a finished move. */
  #slotProblem(): string | undefined {
    const map = this.#map;
    if (map.reshard !== undefined) return `the map still has the order ${JSON.stringify(map.reshard)}`;
    let slots = 0;
    for (const { group } of allShardsOf(map)) {
      const leader = this.hosts.map(({ node }) => node?.replicaOf(group)).find((replica) => replica?.leads === true);
      const report = leader?.stateMachine.slotSource?.ownership.report;
      const isListed = ({ from, to }: { from: number; to: number }): boolean =>
        layoutOf(map).every((listed) => listed.to < from || listed.from > to || listed.group === group);
      if (report === undefined || report.foreign.length > 0 || !report.owned.every(isListed))
        return `shard ${group} has ${JSON.stringify(report)}, and the map ${JSON.stringify(layoutOf(map))}`;
      for (const { from, to } of report.owned) slots += to - from + 1;
    }
    return slots === SLOT_COUNT ? undefined : `the shards own ${slots} slots`;
  }
}

/** Orders a few slots around that of MOVING_TAG to the shard `to`, through the given host. */
function orderMove({ node, process }: SimHost, to: GroupId): void {
  const slot = slotOfTag(MOVING_TAG);
  const order = { kind: "range", range: { from: slot - 3, to: slot + 3 }, to } as const;
  process?.run(() => {
    node?.reshard({ order }, () => {});
    node?.requestIteration();
  });
}

/** Makes the host's running process miss the Raft messages of some groups. */
function dropRaftMessages({ node }: SimHost, isDropped: (group: GroupId) => boolean): void {
  if (node === undefined) return;
  const { peerEvents } = node.components;
  const onMessage = peerEvents.onMessage.bind(peerEvents);
  peerEvents.onMessage = (from, bytes) => {
    const inner = withoutHistory(bytes);
    const message = inner[0] === MessageTag.raft ? decodeMessage(inner) : undefined;
    if (message?.tag !== MessageTag.raft || !isDropped(message.group)) onMessage(from, bytes);
  };
}
