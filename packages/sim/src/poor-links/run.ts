import { NEW_DIRECTORY } from "sherd/core/replication/cluster";
import { Cluster } from "../cluster.ts";
import { Load, leadsReturningGroup } from "../faulty-disks/index.ts";
import type { Sabotage, SimHost } from "../node/index.ts";
import { Recovery } from "../recovery.ts";
import type { Program } from "../transactions/index.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import { type Random, Violation, type World } from "../world/index.ts";

export const POOR_LINKS = "poor-links";

/** Consecutive seeds, from 1 on, play these in turn. */
export const SITUATIONS = [
  "a node is distant",
  "a node flaps",
  "all links are slow",
  "one link flaps",
  "a process stalls",
  "a node restarts again and again",
  "only a distant node can take over",
  "a node loses packets",
  "a node drops large packets",
  "all links lose packets",
  "all processes stall",
  "all links are full",
] as const;
type Situation = (typeof SITUATIONS)[number];

const KIB = 1024;
const ONE_WAY_MS = 30;
const GIVES_WAY = "a node with poor links does not lead";
const BLAMELESS = "only a node with worse links than the others gives way";
const KEEPS_LEADERS = "a full link causes no election";
const SERVES = "a shard with a healthy quorum serves in bounded time";

interface Options {
  readonly seed: bigint;
  readonly nodes: number;
  readonly shards: number;
  readonly sabotage?: Sabotage;
}

type Path = readonly [from: SimHost["info"]["id"], to: SimHost["info"]["id"]];

/** Returns the number of requests. Throws a `Violation` if an invariant is broken. */
export const playPoorLinks = (world: World, options: Options): number => new Run(world, options).play(options.seed);

const leads = ({ node }: SimHost): boolean => [...(node?.replicas() ?? [])].some((replica) => replica.leads);
const isBlamed = ({ node }: SimHost): boolean => node?.components.eligibility.linksUnhealthy === true;
const pathsAmong = (hosts: readonly SimHost[]): Path[] =>
  hosts.flatMap((from) => hosts.filter((to) => to !== from).map((to): Path => [from.info.id, to.info.id]));

class Run {
  readonly #world: World;
  readonly #random: Random;
  readonly #cluster: Cluster;
  #loads: readonly Load[] = [];
  /** The only node that may find fault with its links. */
  #culprit: SimHost | undefined;
  #isHealed = false;

  constructor(world: World, { nodes, shards, sabotage }: Options) {
    this.#world = world;
    this.#random = world.random.stream(POOR_LINKS);
    this.#cluster = new Cluster(world, {
      nodes: Math.max(3, nodes),
      shards,
      sabotage,
      network: {
        latencyMs: [0.1, 2],
        lossProbability: 0,
        reorderProbability: 0,
        duplicateProbability: 0,
        lateProbability: 0,
      },
      sizes: {
        log: { directory: "log", segmentBytes: 4096 * KIB, frameBytesMax: 256 * KIB },
        store: { cacheBytesMax: 1024 * KIB },
      },
      diskWriteMs: [0.1, 2],
      engineMs: [0.02, 1],
      newDirectoryLevels: NEW_DIRECTORY,
    });
  }

  play(seed: bigint): number {
    const { hosts } = this.#cluster;
    const situation = SITUATIONS.at(Number(seed % BigInt(SITUATIONS.length)) - 1) as Situation;
    this.#cluster.start();
    this.#runFor(3_000);
    this.#loads = hosts.map((host) => new Load(this.#world, host));
    this.#runFor(this.#random.between(4_000, 5_000));
    const victim = this.#random.pick(hosts.filter(leadsReturningGroup));
    this.#world.trace.event(`fault: ${situation} (${victim.name})`);
    this.#world.coverage.count(`fault: ${situation}`);
    this.#situations[situation](victim);
    this.#heal();
    for (const load of this.#loads) load.finish();
    const recovery = new Recovery(this.#world, this.#cluster, () => hosts);
    recovery.awaitService();
    recovery.awaitUnlocked();
    recovery.awaitEqualReplicas();
    recovery.compareReplicas();
    return this.#loads.reduce((sum, { timings }) => sum + timings.length, 0);
  }

  readonly #situations: Readonly<Record<Situation, (victim: SimHost) => void>> = {
    "a node is distant": (victim) => {
      this.#delay(this.#pathsOf(victim));
      this.#pauseNowAndThen(24_000);
      this.#checkGivesWay(victim, "network-slow", 25_000);
      this.#heal();
      if (!this.#runFor(30_000, () => leads(victim)))
        throw new Violation("the cluster recovers after the faults", `${victim.name} does not lead again`);
    },
    "a node flaps": (victim) => {
      const periodMs = this.#flap(this.#pathsOf(victim));
      this.#checkGivesWay(victim, "network-unstable", 2 * periodMs);
    },
    "all links are slow": () => {
      this.#delay(pathsAmong(this.#cluster.hosts));
      this.#runFor(25_000);
    },
    "one link flaps": () => this.#runFor(3 * this.#flap(pathsAmong(this.#cluster.hosts.slice(0, 2)))),
    "a process stalls": (victim) => this.#stall([victim]),
    "a node restarts again and again": (victim) => {
      for (const kind of ["process", "power", "process"] as const) {
        victim.process?.crash(kind);
        this.#runFor(this.#random.between(1_500, 3_000));
        victim.start();
        this.#runFor(5_000);
      }
    },
    "only a distant node can take over": (victim) => {
      this.#delay(this.#pathsOf(victim));
      this.#pauseNowAndThen(24_000);
      this.#checkGivesWay(victim, "network-slow", 25_000);
      for (const load of this.#loads) load.readsOnly = true;
      const others = this.#cluster.hosts.filter((host) => host !== victim);
      for (const { disk } of others) disk.capacityBytes = 64 * KIB * KIB;
      if (!this.#runFor(15_000, () => !others.some(leads)))
        throw new Violation(SERVES, "a node with a full disk leads");
    },
    "a node loses packets": (victim) => {
      for (const path of this.#pathsOf(victim)) this.#cluster.network.losePackets(...path, 0.2);
      this.#checkGivesWay(victim, "network-unstable", 40_000);
    },
    "a node drops large packets": (victim) => {
      for (const path of this.#pathsOf(victim)) this.#cluster.network.limitPackets(...path, 1_400);
      this.#checkGivesWay(victim, undefined, 40_000);
    },
    "all links lose packets": () => {
      for (const path of pathsAmong(this.#cluster.hosts)) this.#cluster.network.losePackets(...path, 0.2);
      this.#runFor(40_000);
    },
    "all processes stall": () => this.#stall(this.#cluster.hosts),
    "all links are full": (victim) => this.#fillLinks(victim),
  };

  /** The clients of one node keep as much in flight as a link carries in several election timeouts. */
  #fillLinks(host: SimHost): void {
    const { network, hosts, elections } = this.#cluster;
    for (const path of pathsAmong(hosts)) network.slow(...path, 0, 600);
    const electionsBefore = elections.length;
    const untilMs = this.#world.nowMs + 12_000;
    let written = 0;
    const writers = Array.from({ length: 24 }, (_, at) => {
      function* next(): Program {
        if ((yield { commands: [["set", `bulk:${at}`, "x".repeat(100 * KIB)]] })?.[0]?.reply === "OK") written += 1;
      }
      const runner = new ProgramRunner(
        this.#world,
        { name: `bulk writer ${at}`, setup: [["select", "0"]], next },
        () => [host],
      );
      const repeat = (): void => this.#world.after(1, () => this.#world.nowMs >= untilMs || runner.run(repeat));
      repeat();
      return runner;
    });
    if (this.#runFor(untilMs - this.#world.nowMs, () => elections.length > electionsBefore))
      throw new Violation(KEEPS_LEADERS, `a leader was elected after ${written} large writes`);
    if (written < writers.length) throw new Violation(SERVES, `only ${written} large writes have succeeded`);
    this.#heal();
    awaitRunners(this.#world, writers);
    for (const writer of writers) writer.disconnect();
  }

  /** A node that stays behind in all groups cannot lead anyway, so it needs no `finding`. */
  #checkGivesWay(victim: SimHost, finding: string | undefined, withinMs: number): void {
    this.#culprit = victim;
    this.#runFor(withinMs);
    const fromMs = this.#world.nowMs;
    if (this.#runFor(15_000, () => leads(victim))) throw new Violation(GIVES_WAY, `${victim.name} leads`);
    const problems = victim.node?.inspect().problems ?? [];
    if (finding !== undefined && !problems.some(({ kind, unready }) => kind === finding && !unready))
      throw new Violation(GIVES_WAY, `${victim.name} reports ${JSON.stringify(problems)}`);
    for (const load of this.#loads) {
      const complaint = load.host === victim ? undefined : load.complaintSince(fromMs, 250);
      if (complaint !== undefined) throw new Violation(SERVES, complaint);
    }
  }

  #pathsOf({ info }: SimHost): Path[] {
    return pathsAmong(this.#cluster.hosts).filter((path) => path.includes(info.id));
  }

  #delay(paths: readonly Path[]): void {
    for (const path of paths) this.#cluster.network.slow(...path, ONE_WAY_MS, Number.POSITIVE_INFINITY);
  }

  /** Only the longer outages close the connections. Returns the period. */
  #flap(paths: readonly Path[]): number {
    const { network } = this.#cluster;
    const [downMs, upMs] = [this.#random.pick([2_000, 3_000, 7_000]), 7_000];
    const fail = (): void => {
      if (this.#isHealed) return;
      for (const path of paths) network.block(...path);
      for (const path of paths) this.#world.after(downMs, () => network.unblock(...path));
      this.#world.after(downMs + upMs, fail);
    };
    fail();
    return downMs + upMs;
  }

  /**
   * Replaces `PassingTime` with real pauses of the same lengths. Its clock runs ahead of the packets that a process
   * sends, so a link of 60 ms would show round trips of 0 ms, which no real clock does.
   */
  #pauseNowAndThen(ms: number): void {
    for (const { clocks, process } of this.#cluster.hosts) {
      clocks.isExact = true;
      for (let atMs = 0; atMs < ms; atMs += this.#random.between(0, 1_200)) {
        this.#world.after(atMs, () => process?.pause());
        atMs += this.#random.between(0, 150);
        this.#world.after(atMs, () => process?.resume());
      }
    }
  }

  /** Pauses processes for short and long times, as a host does that lacks CPU. */
  #stall(hosts: readonly SimHost[]): void {
    const untilMs = this.#world.nowMs + 40_000;
    while (this.#world.nowMs < untilMs) {
      const paused = hosts.filter(() => this.#random.chance(0.6));
      for (const { process } of paused) process?.pause();
      this.#runFor(this.#random.between(20, this.#random.pick([100, 100, 400, 400, 400, 2_000, 7_000])));
      for (const { process } of paused) process?.resume();
      this.#runFor(this.#random.between(1, 300));
    }
  }

  #heal(): void {
    this.#isHealed = true;
    this.#cluster.network.heal();
    for (const host of this.#cluster.hosts) host.heal();
  }

  /** Returns true if it has stopped early, because the condition holds. */
  #runFor(ms: number, isReached = (): boolean => false): boolean {
    const innocent = this.#cluster.hosts.filter((host) => host !== this.#culprit);
    this.#world.run(this.#world.nowMs + ms, () => isReached() || innocent.some(isBlamed));
    const blamed = innocent.find(isBlamed);
    if (blamed !== undefined) throw new Violation(BLAMELESS, `${blamed.name} blames its links`);
    return isReached();
  }
}
