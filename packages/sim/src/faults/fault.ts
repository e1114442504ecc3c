import type { SimNetwork } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Random, World } from "../world/index.ts";
import type { Budget } from "./budget.ts";
import type { Launcher } from "./launcher.ts";
import type { FaultStep } from "./step.ts";

/** The parameters of a sequence of faults. */
export interface FaultSeries {
  /** The relative frequency of each fault kind. Kinds that are not listed never occur. */
  readonly weights: Readonly<Record<string, number>>;
  /** The minimum and maximum time between two faults. */
  readonly everyMs: readonly [number, number];
}

/** The parameters from which a run's fault schedule is drawn. */
export interface FaultPlan extends FaultSeries {
  /** A second series, of targeted faults (`targeted-faults.ts`). It does not affect the first series. */
  readonly targeted?: FaultSeries;
  /**
   * The usual downtime of a crashed node. With `longAwayProbability`, the node instead stays down until the others may
   * have truncated the entries that it lacks.
   */
  readonly awayMs: readonly [number, number];
  readonly longAwayProbability: number;
  /** Whether a majority of disks may be corrupted. Only safety is checked then, not availability. */
  readonly beyondBudget: boolean;
  /** Clocks drift no more than read leases assume. */
  readonly hasGoodClocks?: boolean;
}

/** The inputs for drawing a fault. */
export interface FaultInputs {
  /** The names of the nodes. There is at least one. */
  readonly nodes: readonly string[];
  readonly plan: FaultPlan;
}

/** What a fault acts on. */
export interface FaultContext {
  readonly world: World;
  readonly network: SimNetwork;
  readonly hosts: readonly SimHost[];
  readonly launcher: Launcher;
  readonly budget: Budget;
  host(name: string): SimHost;
  /** Schedules the end of a lasting fault. The event is skipped if fault injection has stopped by then. */
  after(delayMs: number, event: () => void): void;
}

/** One kind of fault. Each method gets a random stream that belongs to this step alone. */
export interface Fault<P extends FaultStep["parameters"] = FaultStep["parameters"]> {
  /** Draws the parameters. Returns undefined if the fault is impossible in this cluster. */
  draw(random: Random, inputs: FaultInputs): P | undefined;
  /**
   * Injects the fault, and returns false if it had no target. `random` is for choices that depend on the current state.
   */
  inject(context: FaultContext, parameters: P, random: Random): boolean;
}

/** Erases a fault's parameter type, so that different kinds fit into one table. */
export function fault<P extends FaultStep["parameters"]>(kind: Fault<P>): Fault {
  return kind as unknown as Fault;
}

const LONG_AWAY_MS = [4_000, 12_000] as const;

export function drawAwayMs(random: Random, { plan }: FaultInputs): number {
  return random.chance(plan.longAwayProbability) ? random.between(...LONG_AWAY_MS) : random.between(...plan.awayMs);
}

/** Draws two different nodes, or returns undefined if there is only one. */
export function drawTwo(random: Random, { nodes }: FaultInputs): { from: string; to: string } | undefined {
  const from = random.pick(nodes);
  const others = nodes.filter((name) => name !== from);
  return others.length === 0 ? undefined : { from, to: random.pick(others) };
}

/**
 * Marks a host's disk as unreliable. Returns false if the budget forbids it, or if the cluster is still bootstrapping,
 * which needs the disks of all initial nodes.
 */
export function allowDataLoss({ hosts, budget }: FaultContext, host: SimHost, limit?: "minority"): boolean {
  if (!hosts.every(({ begun }) => begun) || !budget.spend(host.info.id, limit)) return false;
  host.mayHaveLostData = true;
  return true;
}
