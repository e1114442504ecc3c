import { type GroupId, META_GROUP } from "sherd/core/base";
import { placementsOf } from "sherd/core/replication/cluster";
import { finishLoads, Load } from "../faulty-disks/index.ts";
import { Harness, KIB, NO_COMPARISON, situationOf } from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
import { type Random, Violation, type World } from "../world/index.ts";

export const LEADER_RETURN = "leader-return";

/** Consecutive seeds, from 1 on, play these in turn. */
export const SITUATIONS = [
  "the node keeps up",
  "the node lags",
  "the node crashes again",
  "the peers shut down",
  "the node was the Sentinel master",
] as const;
type Situation = (typeof SITUATIONS)[number];

/** Transfers that start together end within this time of each other. */
const GAP_MS_MIN = 25;
const IN_TIME = "leaderships return in bounded time";

export const playLeaderReturn = (world: World, options: DriverOptions): number => new Run(world, options).play();

const ledBy = ({ node }: SimHost): number => [...(node?.replicas() ?? [])].filter(({ leads }) => leads).length;

class Run extends Harness {
  readonly #random: Random = this.world.random.stream(LEADER_RETURN);
  readonly #situation: Situation;
  readonly #victim: SimHost;
  readonly #peers: readonly SimHost[];
  /** The groups whose leaderships return to the victim. */
  readonly #due: readonly GroupId[];

  constructor(world: World, { nodes, shards, sabotage }: DriverOptions) {
    super(world, {
      nodes: Math.max(3, nodes),
      shards: Math.max(shards, 3 * Math.max(3, nodes)),
      sabotage,
      comparison: NO_COMPARISON,
      log: { segmentBytes: 4096 * KIB },
      sizes: { store: { cacheBytesMax: 16 * KIB, memtableBytesMax: 128 * KIB, flushBytes: 32 * KIB } },
    });
    this.#situation = situationOf(world, SITUATIONS);
    const { hosts, plan } = this.cluster;
    // The disk monitor would keep the leaders from a lagging node by itself.
    for (const host of hosts) host.monitorsDisk = false;
    const masters = hosts.filter(({ info }) => info.id === plan.metaReplicas[0]?.node);
    this.#victim = this.#random.pick(this.#situation === "the node was the Sentinel master" ? masters : hosts);
    this.#peers = this.others(this.#victim);
    this.#due = placementsOf(plan).flatMap(({ group, replicas }) =>
      group !== META_GROUP && replicas[0]?.node === this.#victim.info.id ? group : [],
    );
  }

  play(): number {
    this.cluster.start();
    this.runFor(3_000);
    const loads = this.#peers.map((host) => new Load(this.world, host));
    this.runFor(1_000);
    this.world.coverage.count(`restart: ${this.#situation}`);
    this.#restart();
    this.#situations[this.#situation]();
    const requests = finishLoads(loads);
    this.checkReplicas();
    return requests;
  }

  readonly #situations: Readonly<Record<Situation, () => void>> = {
    "the node keeps up": () => this.#checkReturn(),
    "the node lags": () => {
      // The node stores its entries, which is all that its leaders see, but soon has no room to apply them.
      const { delays } = this.#victim.disk.operations;
      for (const kind of ["store read", "store write"] as const) delays.set(kind, () => Number.POSITIVE_INFINITY);
      this.runFor(6_000);
      if (ledBy(this.#victim) > 0)
        throw new Violation("a restarted node leads only once it keeps up", `${this.#victim.name} leads`);
      this.#victim.heal();
      this.#checkReturn();
    },
    "the node crashes again": () => {
      this.#await("the first transfer", 6_000, () => ledBy(this.#victim) > 0);
      this.#restart();
      this.#checkReturn();
    },
    "the peers shut down": () => {
      this.runFor(1_000);
      for (const { node } of this.#peers) if (node !== undefined) node.components.eligibility.shuttingDown = true;
      this.runFor(600);
      for (const { node, process } of this.#peers) process?.run(() => node?.components.leadership.transferAll());
      this.#await("the transfers of a shutdown", 500, () => this.#hasAll());
    },
    "the node was the Sentinel master": () => {
      const master = this.#peers.map(({ node }) => node?.replicaOf(META_GROUP)).find((replica) => replica?.leads);
      const term = master?.term;
      this.#checkReturn();
      // The peers balance their leaders without invitations once the return is over.
      this.runFor(6_000);
      if (master?.leads !== true || master.term !== term)
        throw new Violation("a healthy leader of the meta group stays", `the leader of term ${term} has given way`);
    },
  };

  #restart(): void {
    const victim = this.#victim;
    victim.process?.crash(this.#random.pick(["process", "power"] as const));
    this.runFor(this.#random.between(4_000, 5_000));
    victim.start();
    this.#await("the start", 5_000, () => victim.node !== undefined);
  }

  #checkReturn(): void {
    let [led, lastMs] = [0, Number.NEGATIVE_INFINITY];
    this.#await("all transfers", 8_000 + 150 * this.#due.length, () => {
      const { nowMs } = this.world;
      const gained = ledBy(this.#victim) - led;
      if (gained > 1 || (gained === 1 && nowMs - lastMs < GAP_MS_MIN))
        throw new Violation("leaderships return one at a time", `${this.#victim.name} got several after ${led}`);
      led += gained;
      if (gained === 1) lastMs = nowMs;
      return this.#hasAll();
    });
  }

  #hasAll(): boolean {
    return this.#due.every((group) => this.#victim.node?.replicaOf(group)?.leads === true);
  }

  #await(what: string, msMax: number, isReached: () => boolean): void {
    const startMs = this.world.nowMs;
    this.waitUntil(what, isReached, { invariant: IN_TIME, msMax });
    this.world.trace.event(`${what} took ${Math.round(this.world.nowMs - startMs)} ms`);
  }
}
