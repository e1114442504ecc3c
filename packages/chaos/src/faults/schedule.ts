import type { Random } from "@sherd/sim/world";

/** The values that --faults accepts. */
export const FAULT_KINDS = ["kill", "pause", "disk", "partition", "restart-all", "addresses"] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

interface Timed {
  readonly node: string;
  /** The delay from the start of the round. */
  readonly afterMs: number;
  readonly forMs: number;
}

/** A temporary fault of one node or, for `restart-all`, of all nodes. */
export type Fault =
  /** SIGKILL, and a restart after `forMs`. For `addresses`, the node restarts with a new address and new ports. */
  | (Timed & { readonly kind: "kill" | "addresses" })
  /** SIGSTOP, followed by SIGCONT. */
  | (Timed & { readonly kind: "pause" })
  /** Fills the disk completely, or else until less than the node's reserve is free. */
  | (Timed & { readonly kind: "disk"; readonly completely: boolean })
  /** The node's link is down, so neither peers nor clients can reach it. */
  | (Timed & { readonly kind: "unplug" })
  /** The node is partitioned from its peers in both directions. Clients can still reach it. */
  | (Timed & { readonly kind: "cut-off" })
  /** An asymmetric partition: packets from the node to `to` are dropped. */
  | (Timed & { readonly kind: "one-way"; readonly to: string })
  | (Timed & { readonly kind: "slow"; readonly delayMs: number; readonly lossPercent: number })
  | { readonly kind: "restart-all"; readonly afterMs: number; readonly forMs: number; readonly moves: boolean };

/** Overlapping faults of different nodes. The next round starts when all of them are healed. */
export interface Round {
  readonly pauseMs: number;
  readonly faults: readonly Fault[];
}

export interface ScheduleOptions {
  readonly nodes: readonly string[];
  readonly kinds: readonly FaultKind[];
  /** Maximum number of nodes that may be faulty at the same time. */
  readonly faultyMax: number;
  /** The node whose disk can be filled. */
  readonly diskNode: string;
  /** True if latency and packet loss can be injected. */
  readonly slow: boolean;
}

const PAUSE_MS = [200, 4_000] as const;
const DOWN_MS = [0, 6_000] as const;
/** Less than the 10 s after which a node concludes that its disk hangs, and exits. */
const STOPPED_MS = [100, 8_000] as const;
const PARTITION_MS = [300, 10_000] as const;
const FULL_MS = [2_000, 8_000] as const;
const ALL_DOWN_MS = [0, 2_000] as const;
/** All faults of a round start within this time. */
const SPREAD_MS = 3_000;
/** Most rounds fail as many nodes as are tolerated. With this probability, a round fails one fewer. */
const ONE_LESS_PROBABILITY = 0.3;
const RESTART_ALL_PROBABILITY = 0.15;

/** Generates an endless sequence of rounds that depends only on the seed and the options. */
export function* schedule(random: Random, options: ScheduleOptions): Generator<Round, never> {
  const single = options.kinds.filter((kind) => kind !== "restart-all");
  const restartAll = options.kinds.includes("restart-all");
  if (single.length === 0 && !restartAll) throw new RangeError("a schedule needs at least one kind of fault");
  for (;;) {
    const pauseMs = Math.round(random.between(...PAUSE_MS));
    if (restartAll && (single.length === 0 || random.chance(RESTART_ALL_PROBABILITY))) {
      const moves = options.kinds.includes("addresses") && random.chance(0.5);
      yield { pauseMs, faults: [{ kind: "restart-all", afterMs: 0, forMs: within(random, ALL_DOWN_MS), moves }] };
      continue;
    }
    const left = [...options.nodes];
    const count = Math.max(1, options.faultyMax - (random.chance(ONE_LESS_PROBABILITY) ? 1 : 0));
    const faults: Fault[] = [];
    for (let at = 0; at < count; at += 1) {
      const fault = faultOfOne(random, options, random.pick(single), left, at === 0 ? 0 : random.below(SPREAD_MS));
      if (fault !== undefined) faults.push(fault);
    }
    yield { pauseMs, faults };
  }
}

const within = (random: Random, [low, high]: readonly [number, number]): number =>
  Math.round(random.between(low, high));

/**
 * Generates a fault for a node in `left`, and removes the node from it. Returns undefined for a disk fault if the node
 * with the small disk is already taken.
 */
function faultOfOne(
  random: Random,
  options: ScheduleOptions,
  kind: Exclude<FaultKind, "restart-all">,
  left: string[],
  afterMs: number,
): Fault | undefined {
  const node = kind === "disk" ? options.diskNode : random.pick(left);
  if (!left.includes(node)) return undefined;
  left.splice(left.indexOf(node), 1);
  switch (kind) {
    case "kill":
    case "addresses":
      return { kind, node, afterMs, forMs: within(random, DOWN_MS) };
    case "pause":
      return { kind, node, afterMs, forMs: within(random, STOPPED_MS) };
    case "disk":
      return { kind, node, afterMs, forMs: within(random, FULL_MS), completely: random.chance(0.4) };
    case "partition":
      return partitionFault(random, options, { node, afterMs, forMs: within(random, PARTITION_MS) });
  }
}

function partitionFault(random: Random, { nodes, slow }: ScheduleOptions, timed: Timed): Fault {
  const others = nodes.filter((name) => name !== timed.node);
  switch (random.below(slow ? 4 : 3)) {
    case 0:
      return { kind: "unplug", ...timed };
    case 1:
      return { kind: "cut-off", ...timed };
    case 2:
      return others.length === 0
        ? { kind: "unplug", ...timed }
        : { kind: "one-way", ...timed, to: random.pick(others) };
    default:
      return { kind: "slow", ...timed, delayMs: 20 + random.below(180), lossPercent: random.below(6) };
  }
}

export function describeFault(fault: Fault): string {
  const { kind, forMs } = fault;
  switch (kind) {
    case "restart-all":
      return `kill -9 of all nodes for ${forMs} ms${fault.moves ? ", to other addresses" : ""}`;
    case "kill":
      return `kill -9 of ${fault.node} for ${forMs} ms`;
    case "addresses":
      return `kill -9 of ${fault.node} for ${forMs} ms, to other addresses`;
    case "pause":
      return `SIGSTOP of ${fault.node} for ${forMs} ms`;
    case "disk":
      return `${fault.node}'s disk ${fault.completely ? "completely full" : "nearly full"} for ${forMs} ms`;
    case "unplug":
      return `${fault.node} unplugged for ${forMs} ms`;
    case "cut-off":
      return `${fault.node} cut off from its peers for ${forMs} ms`;
    case "one-way":
      return `${fault.node} does not reach ${fault.to} for ${forMs} ms`;
    case "slow":
      return `${fault.node}'s link ${fault.delayMs} ms slower, ${fault.lossPercent} % lost, for ${forMs} ms`;
  }
}
