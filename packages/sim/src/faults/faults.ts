import { assert } from "sherd/core/base";
import type { ClusterMap } from "sherd/core/replication/cluster";
import type { SimNetwork } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Random, World } from "../world/index.ts";
import { Budget } from "./budget.ts";
import type { FaultContext, FaultPlan } from "./fault.ts";
import { isDispensable, LASTING_FAULTS } from "./lasting-faults.ts";
import { Launcher } from "./launcher.ts";
import { drawSchedule, FAULTS, streamOf } from "./schedule.ts";
import type { FaultStep } from "./step.ts";

export interface FaultsOptions {
  readonly world: World;
  readonly hosts: readonly SimHost[];
  readonly network: SimNetwork;
  readonly map: ClusterMap;
  readonly plan: FaultPlan;
  /** No fault is scheduled after this time. */
  readonly untilMs: number;
  /** If set, only the steps with these ordinals are injected. Omitting a step does not change the others. */
  readonly only?: ReadonlySet<number> | undefined;
  /** A step is skipped if this returns true at its time. */
  readonly mustSkip?: () => boolean;
}

/** Injects the faults of a schedule until it is stopped, and then heals the cluster. */
export class Faults {
  /** The seed's whole schedule in time order, including omitted steps. */
  readonly schedule: readonly FaultStep[];
  /** The steps that were injected so far. */
  readonly injected: FaultStep[] = [];
  /** Tracks the corrupted disks, and with them the guarantees that still apply. */
  readonly budget: Budget;
  readonly #options: FaultsOptions;
  readonly #random: Random;
  readonly #context: FaultContext;
  #stopped = false;

  constructor(options: FaultsOptions) {
    const { world, hosts, network, map, plan, untilMs } = options;
    this.#options = options;
    this.#random = world.random.stream("faults");
    this.budget = new Budget(map, plan.beyondBudget);
    this.schedule = drawSchedule(this.#random, { nodes: hosts.map(({ name }) => name), plan }, untilMs);
    this.#context = {
      world,
      hosts,
      network,
      budget: this.budget,
      launcher: new Launcher(world, hosts),
      host(name) {
        const host = hosts.find((candidate) => candidate.name === name);
        assert(host !== undefined, `there is a node ${name}`);
        return host;
      },
      after: (delayMs, event) => world.after(delayMs, () => this.#stopped || event()),
    };
  }

  start(): void {
    const { world, only } = this.#options;
    for (const step of this.schedule) {
      if (only?.has(step.ordinal) !== false) world.after(step.atMs - world.nowMs, () => this.#inject(step));
    }
  }

  /** Stops injecting faults, heals the network and the hosts, and starts all nodes. */
  stop(): void {
    const { world, network, hosts } = this.#options;
    this.#stopped = true;
    world.trace.event("faults end");
    network.heal();
    for (const host of hosts) host.heal();
    this.#context.launcher.endFaults();
  }

  /**
   * Makes one of the hosts fail while `check` runs with the others, and heals it afterwards. Does nothing if the cluster
   * needs that host. Call it after `stop`.
   */
  whileOneNodeFails(intactHosts: readonly SimHost[], check: (others: readonly SimHost[]) => void): void {
    const [{ world }, random] = [this.#options, this.#random.stream("lasting")];
    const [kind, inject] = random.pick(Object.entries(LASTING_FAULTS));
    const victim = random.pick(intactHosts);
    const others = intactHosts.filter((host) => host !== victim);
    if (!isDispensable(victim, others)) return;
    world.trace.event(`lasting fault: ${victim.name} ${kind}`);
    world.coverage.count(`run with a node that ${kind}`);
    inject(this.#context, victim);
    check(others);
    this.stop();
  }

  #inject(step: FaultStep): void {
    if (this.#stopped) return;
    const { ordinal, kind, parameters } = step;
    const { world } = this.#options;
    if (this.#options.mustSkip?.() === true) {
      world.coverage.count("skipped a fault while a write waited without an excuse");
      return;
    }
    world.trace.event(`fault ${ordinal}: ${kind} ${JSON.stringify(parameters)}`);
    const broken = FAULTS[kind]?.inject(this.#context, parameters, streamOf(this.#random, ordinal, "effect"));
    if (broken === false) {
      world.trace.event(`fault ${ordinal}: nothing to break`);
      return;
    }
    this.injected.push(step);
    world.coverage.count(`fault: ${kind}`);
  }
}
