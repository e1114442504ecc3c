import { META_GROUP } from "sherd/core/base";
import { PREPARE } from "sherd/core/execution/state-machine";
import { COMPARISON_LIMITS } from "sherd/core/replication/comparison";
import { drawEngine, Harness } from "../harness.ts";
import { reliableNetwork } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import { Resharding } from "../resharding.ts";
import type { DriverOptions } from "../run-options.ts";
import { awaitRunners, ProgramRunner } from "../workload/program-runner.ts";
import type { Random, World } from "../world/index.ts";
import { ExpiringKeys, START_MS, Timeline } from "./expiring-keys.ts";

export const WRONG_CLOCKS = "wrong-clocks";

const DAY_MS = 86_400_000;
const THINK_MS = [0, 300] as const;
/** Every node follows a step of the majority within three leader hints and a tick. */
const NOTICE_MS = 1_800;
const REPAIR_MS_MAX = 20_000;
const FAULTS_PER_RUN = 2;

export const playWrongClocks = (world: World, options: DriverOptions): number =>
  new Run(world, options).play(options.seed);

class Run extends Harness {
  readonly #random: Random = this.world.random.stream(WRONG_CLOCKS);
  readonly #timeline: Timeline = new Timeline(this.world);
  #isOver = false;
  #requests = 0;

  constructor(world: World, { seed, nodes, shards, engine = drawEngine(world), sabotage }: DriverOptions) {
    super(world, {
      nodes,
      shards,
      sabotage,
      // Frequent comparisons keep flushing the memtable, which would hide mistakes with keys that are only there.
      ...(seed % 2n === 1n && { comparison: COMPARISON_LIMITS }),
      engine,
      network: reliableNetwork(0.1, 5),
      engineMs: [0.02, 2],
    });
  }

  play(seed: bigint): number {
    const { hosts, handovers } = this.cluster;
    for (const host of hosts) host.setClockRate(1);
    this.#setClocks(hosts, 0);
    this.cluster.start();
    this.runFor(2_000);
    const clients = [false, false, false, true].map((isCrossShard, at) => this.#startClient(`ttl-${at}`, isCrossShard));
    const moves = this.#random.chance(0.3) ? new Resharding(this.world, handovers, () => hosts, undefined) : undefined;
    moves?.start();
    const faults = Object.entries(this.#faults);
    for (let count = 0; count < FAULTS_PER_RUN; count += 1) {
      this.runFor(2_500);
      // Consecutive seeds begin with each fault in turn.
      const at = count === 0 ? Number(seed % BigInt(faults.length)) : this.#random.below(faults.length);
      const [name, inject] = faults[at] as [string, () => void];
      this.world.trace.event(`fault: ${name}`);
      this.world.coverage.count(`fault: ${name}`);
      inject();
    }
    this.runFor(2_500);
    this.#isOver = true;
    moves?.end();
    awaitRunners(this.world, clients);
    moves?.finish(hosts);
    for (const client of clients) client.run(() => client.disconnect());
    awaitRunners(this.world, clients);
    this.checkReplicas();
    return this.#requests;
  }

  readonly #faults: Readonly<Record<string, () => void>> = {
    "a majority of the clocks jumps back": () => this.#jumpMajority(-DAY_MS),
    "a minority of the clocks jumps": () => {
      for (const errorMs of [DAY_MS, -DAY_MS]) {
        this.#setClocks(this.#split().minority, errorMs);
        this.runFor(3_000);
        this.#setClocks(this.hosts, 0);
        this.runFor(NOTICE_MS);
      }
    },
    "a majority of the clocks jumps ahead": () => this.#jumpMajority(DAY_MS),
    "a start with a wrong clock": () => this.#startWithWrongClock(),
    "a prepare arrives after log time was lowered": () => {
      let release = (): void => {};
      this.#jumpMajority(DAY_MS, () => {
        release = this.#holdPrepares();
      });
      this.runFor(2_000);
      release();
    },
  };

  #jumpMajority(errorMs: number, meanwhile?: () => void): void {
    const { hosts } = this;
    const period = { fromMs: this.#timeline.nowMs, untilMs: Number.POSITIVE_INFINITY, isAhead: errorMs > 0 };
    this.#timeline.wrongPeriods.push(period);
    // Active expiry would often delete the expired keys before the repair has to.
    const activeExpiry = this.#random.chance(0.3);
    for (const { node } of hosts) if (node !== undefined) node.activeExpiry = activeExpiry;
    this.#setClocks(this.#random.chance(0.5) ? hosts : this.#split().majority, errorMs);
    this.runFor(this.#random.between(meanwhile === undefined ? 0 : NOTICE_MS, 4_000));
    meanwhile?.();
    this.runFor(1_000);
    this.#setClocks(hosts, 0);
    period.untilMs = this.#timeline.nowMs + NOTICE_MS;
    this.runFor(NOTICE_MS + this.#random.between(0, 1_500));
    if (meanwhile === undefined && this.#random.chance(0.5)) {
      const victim = this.#random.pick(hosts);
      victim.process?.crash("power");
      this.runFor(500);
      victim.start();
    }
    // A batch whose prepare is held back may keep its locks, and the repair has to wait for those.
    const isRepaired = (): boolean =>
      hosts.every(({ node }) =>
        [...(node?.replicas() ?? [])].every(
          ({ group, stateMachine: { applied, lockingBatch } }) =>
            group === META_GROUP ||
            (meanwhile !== undefined && lockingBatch !== undefined) ||
            applied.logTimeMs < this.#timeline.nowMs + NOTICE_MS,
        ),
      );
    this.waitUntil("log time comes back", isRepaired, { msMax: REPAIR_MS_MAX });
  }

  /** The cluster is off for longer than any TTL. A bare majority starts again, and one of its clocks is wrong. */
  #startWithWrongClock(): void {
    const { hosts } = this;
    const { majority, minority } = this.#split();
    for (const { process } of hosts) process?.crash("power");
    this.#timeline.frozenUntilMs = Number.POSITIVE_INFINITY;
    this.runFor(500);
    this.#timeline.skippedMs += DAY_MS / 4;
    this.#setClocks(hosts, 0);
    if (minority.length > 0) this.#setClocks(majority.slice(0, 1), this.#random.pick([DAY_MS, -DAY_MS]));
    for (const host of majority) host.start();
    this.runFor(6_000);
    for (const host of minority) host.start();
    this.runFor(2 * NOTICE_MS);
    this.#timeline.frozenUntilMs = this.#timeline.nowMs;
    this.runFor(2_000);
    this.#setClocks(hosts, 0);
  }

  /** Delays the coordinator's `prepare` messages until the returned function is called. */
  #holdPrepares(): () => void {
    const releases: (() => void)[] = [];
    for (const { node, process } of this.hosts) {
      if (node === undefined) continue;
      const { routing } = node.components;
      const route = routing.route.bind(routing);
      routing.route = (group, request, args) => {
        if (request.spec.name !== PREPARE.name) route(group, request, args);
        else releases.push(() => process?.run(() => route(group, request, args)));
      };
      releases.push(() => Object.assign(routing, { route }));
    }
    return () => {
      for (const release of releases) release();
    };
  }

  #startClient(name: string, isCrossShard: boolean): ProgramRunner {
    const keys = new ExpiringKeys(name, this.world, this.#timeline);
    const setup = [["sherd.option", "atomic-multi-key-commands", "yes"]];
    const next = () => (this.#isOver ? keys.audit(isCrossShard) : keys.next(isCrossShard));
    const runner = new ProgramRunner(this.world, { name, setup, next }, () => this.hosts);
    const repeat = (): void => {
      this.#requests += 1;
      this.world.after(runner.random.between(...THINK_MS), () => this.#isOver || runner.run(repeat));
    };
    repeat();
    return runner;
  }

  #split(): { majority: SimHost[]; minority: SimHost[] } {
    const { hosts } = this;
    const first = this.#random.below(hosts.length);
    const minority = [...hosts.slice(first), ...hosts.slice(0, first)];
    return { majority: minority.splice(0, (hosts.length >> 1) + 1), minority };
  }

  #setClocks(hosts: readonly SimHost[], errorMs: number): void {
    for (const { clocks } of hosts) clocks.wallOffsetMs = START_MS + this.#timeline.skippedMs + errorMs;
  }
}
