import { finishLoads, Load, leadsReturningGroup } from "../faulty-disks/index.ts";
import { Harness, KIB, RECOVERS, situationOf } from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import type { DriverOptions } from "../run-options.ts";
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

const ONE_WAY_MS = 30;
const GIVES_WAY = "a node with poor links does not lead";
const BLAMELESS = "only a node with worse links than the others gives way";
const KEEPS_LEADERS = "a full link causes no election";
const SERVES = "a shard with a healthy quorum serves in bounded time";

type Path = readonly [from: SimHost["info"]["id"], to: SimHost["info"]["id"]];

export const playPoorLinks = (world: World, options: DriverOptions): number => new Run(world, options).play();

const leads = ({ node }: SimHost): boolean => [...(node?.replicas() ?? [])].some((replica) => replica.leads);
const isBlamed = ({ node }: SimHost): boolean => node?.components.eligibility.linksUnhealthy === true;
const pathsAmong = (hosts: readonly SimHost[]): Path[] =>
  hosts.flatMap((from) => hosts.filter((to) => to !== from).map((to): Path => [from.info.id, to.info.id]));

class Run extends Harness {
  readonly #random: Random = this.world.random.stream(POOR_LINKS);
  #loads: readonly Load[] = [];
  /** The only node that may find fault with its links. */
  #culprit: SimHost | undefined;
  #isHealed = false;

  constructor(world: World, { nodes, shards, sabotage }: DriverOptions) {
    super(world, { nodes: Math.max(3, nodes), shards, sabotage, log: { segmentBytes: 4096 * KIB } });
  }

  play(): number {
    const { hosts } = this;
    const situation = situationOf(this.world, SITUATIONS);
    this.cluster.start();
    this.#watchFor(3_000);
    this.#loads = hosts.map((host) => new Load(this.world, host));
    this.#watchFor(this.#random.between(4_000, 5_000));
    const victim = this.#random.pick(hosts.filter(leadsReturningGroup));
    this.world.trace.event(`fault: ${situation} (${victim.name})`);
    this.world.coverage.count(`fault: ${situation}`);
    this.#situations[situation](victim);
    this.#heal();
    const requests = finishLoads(this.#loads);
    this.recovery.awaitService();
    this.checkReplicas();
    return requests;
  }

  readonly #situations: Readonly<Record<Situation, (victim: SimHost) => void>> = {
    "a node is distant": (victim) => {
      this.#delay(this.#pathsOf(victim));
      this.#checkGivesWay(victim, "network-slow", 25_000);
      this.#heal();
      if (!this.#watchFor(30_000, () => leads(victim)))
        throw new Violation(RECOVERS, `${victim.name} does not lead again`);
    },
    "a node flaps": (victim) => {
      const periodMs = this.#flap(this.#pathsOf(victim));
      this.#checkGivesWay(victim, "network-unstable", 2 * periodMs);
    },
    "all links are slow": () => {
      this.#delay(pathsAmong(this.hosts));
      this.#watchFor(25_000);
    },
    "one link flaps": () => this.#watchFor(3 * this.#flap(pathsAmong(this.hosts.slice(0, 2)))),
    "a process stalls": (victim) => this.#stall([victim]),
    "a node restarts again and again": (victim) => {
      for (const kind of ["process", "power", "process"] as const) {
        victim.process?.crash(kind);
        this.#watchFor(this.#random.between(1_500, 3_000));
        victim.start();
        this.#watchFor(5_000);
      }
    },
    "only a distant node can take over": (victim) => {
      this.#delay(this.#pathsOf(victim));
      this.#checkGivesWay(victim, "network-slow", 25_000);
      for (const load of this.#loads) load.readsOnly = true;
      const others = this.others(victim);
      for (const { disk } of others) disk.capacityBytes = 64 * KIB * KIB;
      if (!this.#watchFor(15_000, () => !others.some(leads)))
        throw new Violation(SERVES, "a node with a full disk leads");
    },
    "a node loses packets": (victim) => {
      for (const path of this.#pathsOf(victim)) this.cluster.network.losePackets(...path, 0.2);
      this.#checkGivesWay(victim, "network-unstable", 40_000);
    },
    "a node drops large packets": (victim) => {
      for (const path of this.#pathsOf(victim)) this.cluster.network.limitPackets(...path, 1_400);
      this.#checkGivesWay(victim, undefined, 40_000);
    },
    "all links lose packets": () => {
      for (const path of pathsAmong(this.hosts)) this.cluster.network.losePackets(...path, 0.2);
      this.#watchFor(40_000);
    },
    "all processes stall": () => this.#stall(this.hosts),
    "all links are full": (victim) => this.#fillLinks(victim),
  };

  /** The clients of one node keep as much in flight as a link carries in several election timeouts. */
  #fillLinks(host: SimHost): void {
    const { network, hosts, elections } = this.cluster;
    for (const path of pathsAmong(hosts)) network.slow(...path, 0, 600);
    const electionsBefore = elections.length;
    const untilMs = this.world.nowMs + 12_000;
    let written = 0;
    const writers = Array.from({ length: 24 }, (_, at) => {
      function* next(): Program {
        if ((yield { commands: [["set", `bulk:${at}`, "x".repeat(100 * KIB)]] })?.[0]?.reply === "OK") written += 1;
      }
      const runner = new ProgramRunner(
        this.world,
        { name: `bulk writer ${at}`, setup: [["select", "0"]], next },
        () => [host],
      );
      const repeat = (): void => this.world.after(1, () => this.world.nowMs >= untilMs || runner.run(repeat));
      repeat();
      return runner;
    });
    if (this.#watchFor(untilMs - this.world.nowMs, () => elections.length > electionsBefore))
      throw new Violation(KEEPS_LEADERS, `a leader was elected after ${written} large writes`);
    if (written < writers.length) throw new Violation(SERVES, `only ${written} large writes have succeeded`);
    this.#heal();
    awaitRunners(this.world, writers);
    for (const writer of writers) writer.disconnect();
  }

  /** A node that stays behind in all groups cannot lead anyway, so it needs no `finding`. */
  #checkGivesWay(victim: SimHost, finding: string | undefined, withinMs: number): void {
    this.#culprit = victim;
    this.#watchFor(withinMs);
    const fromMs = this.world.nowMs;
    if (this.#watchFor(15_000, () => leads(victim))) throw new Violation(GIVES_WAY, `${victim.name} leads`);
    const problems = victim.node?.inspect().problems ?? [];
    if (finding !== undefined && !problems.some(({ kind, unready }) => kind === finding && !unready))
      throw new Violation(GIVES_WAY, `${victim.name} reports ${JSON.stringify(problems)}`);
    for (const load of this.#loads) {
      const complaint = load.host === victim ? undefined : load.complaintSince(fromMs, 250);
      if (complaint !== undefined) throw new Violation(SERVES, complaint);
    }
  }

  #pathsOf({ info }: SimHost): Path[] {
    return pathsAmong(this.hosts).filter((path) => path.includes(info.id));
  }

  #delay(paths: readonly Path[]): void {
    for (const path of paths) this.cluster.network.slow(...path, ONE_WAY_MS, Number.POSITIVE_INFINITY);
    this.#pauseNowAndThen(24_000);
  }

  /** Only the longer outages close the connections. Returns the period. */
  #flap(paths: readonly Path[]): number {
    const { network } = this.cluster;
    const [downMs, upMs] = [this.#random.pick([2_000, 3_000, 7_000]), 7_000];
    const fail = (): void => {
      if (this.#isHealed) return;
      for (const path of paths) network.block(...path);
      for (const path of paths) this.world.after(downMs, () => network.unblock(...path));
      this.world.after(downMs + upMs, fail);
    };
    fail();
    return downMs + upMs;
  }

  /**
   * Replaces `PassingTime` with real pauses of the same lengths. Its clock runs ahead of the packets that a process
   * sends, so a link of 60 ms would show round trips of 0 ms, which no real clock does.
   */
  #pauseNowAndThen(ms: number): void {
    for (const { clocks, process } of this.hosts) {
      clocks.isExact = true;
      for (let atMs = 0; atMs < ms; atMs += this.#random.between(0, 1_200)) {
        this.world.after(atMs, () => process?.pause());
        atMs += this.#random.between(0, 150);
        this.world.after(atMs, () => process?.resume());
      }
    }
  }

  /** Pauses processes for short and long times, as a host does that lacks CPU. */
  #stall(hosts: readonly SimHost[]): void {
    const untilMs = this.world.nowMs + 40_000;
    while (this.world.nowMs < untilMs) {
      const paused = hosts.filter(() => this.#random.chance(0.6));
      for (const { process } of paused) process?.pause();
      this.#watchFor(this.#random.between(20, this.#random.pick([100, 100, 400, 400, 400, 2_000, 7_000])));
      for (const { process } of paused) process?.resume();
      this.#watchFor(this.#random.between(1, 300));
    }
  }

  #heal(): void {
    this.#isHealed = true;
    this.cluster.network.heal();
    for (const host of this.hosts) host.heal();
  }

  /** Runs while no innocent node blames its links. Returns true if it has stopped early, because the condition holds. */
  #watchFor(ms: number, isReached = (): boolean => false): boolean {
    const innocent = this.hosts.filter((host) => host !== this.#culprit);
    this.world.runFor(ms, () => isReached() || innocent.some(isBlamed));
    const blamed = innocent.find(isBlamed);
    if (blamed !== undefined) throw new Violation(BLAMELESS, `${blamed.name} blames its links`);
    return isReached();
  }
}
