import type { NodeId } from "sherd/core/base";
import type { Random } from "../world/index.ts";
import { drawTwo, type Fault, fault, type Stage } from "./fault.ts";

const PARTITION_MS = [50, 5_000] as const;
/** Longer than the timeout of a silent peer connection. */
const LONG_PARTITION_MS = [5_000, 15_000] as const;

const drawPartitionMs = (random: Random): number =>
  random.chance(0.2) ? random.between(...LONG_PARTITION_MS) : random.between(...PARTITION_MS);

/** Partitions in one or both directions, slow links and broken connections. */
export const networkFaults: Readonly<Record<string, Fault>> = {
  isolate: fault<{ node: string; forMs: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), forMs: drawPartitionMs(random) }),
    inject: (stage, { node, forMs }) => separate(stage, [node], forMs),
  }),

  /** Partitions the nodes into two sides of any size. */
  split: fault<{ side: readonly string[]; forMs: number }>({
    draw(random, { nodes }) {
      const side = nodes.filter(() => random.chance(0.5));
      return { side, forMs: drawPartitionMs(random) };
    },
    inject: (stage, { side, forMs }) => separate(stage, side, forMs),
  }),

  /** Isolates every node. */
  "partition all": fault<{ forMs: number }>({
    draw: (random) => ({ forMs: drawPartitionMs(random) }),
    inject(stage, { forMs }) {
      for (const { name } of stage.machines) separate(stage, [name], forMs);
      return stage.machines.length > 1;
    },
  }),

  /** Adds latency and limits the bandwidth in one direction. */
  "slow link": fault<{ from: string; to: string; addedMs: number; bytesPerMs: number; forMs: number }>({
    draw(random, cast) {
      const two = drawTwo(random, cast);
      if (two === undefined) return undefined;
      const addedMs = random.pick([20, 200, 800]);
      return { ...two, addedMs, bytesPerMs: random.pick([5, 50, 1_000]), forMs: drawPartitionMs(random) };
    },
    inject({ machine, network, after }, { from, to, addedMs, bytesPerMs, forMs }) {
      const way = [machine(from).info.id, machine(to).info.id] as const;
      network.slow(...way, addedMs, bytesPerMs);
      after(forMs, () => network.slow(...way, 0, Number.POSITIVE_INFINITY));
      return true;
    },
  }),

  "one way": fault<{ from: string; to: string; forMs: number }>({
    draw(random, cast) {
      const two = drawTwo(random, cast);
      return two === undefined ? undefined : { ...two, forMs: drawPartitionMs(random) };
    },
    inject(stage, { from, to, forMs }) {
      const ids = [stage.machine(from).info.id, stage.machine(to).info.id] as const;
      stage.network.block(...ids);
      stage.after(forMs, () => stage.network.unblock(...ids));
      return true;
    },
  }),

  /** Breaks the connections between two nodes, which may reconnect at once. */
  cut: fault<{ from: string; to: string }>({
    draw: drawTwo,
    inject: (stage, { from, to }) => stage.network.cut(stage.machine(from).info.id, stage.machine(to).info.id),
  }),
};

/** Partitions the nodes of `side` from all others, in both directions. */
function separate({ network, machines, after }: Stage, side: readonly string[], forMs: number): boolean {
  const ways: (readonly [NodeId, NodeId])[] = [];
  for (const here of machines.filter(({ name }) => side.includes(name))) {
    for (const there of machines.filter(({ name }) => !side.includes(name))) {
      ways.push([here.info.id, there.info.id], [there.info.id, here.info.id]);
    }
  }
  for (const way of ways) network.block(...way);
  after(forMs, () => {
    for (const way of ways) network.unblock(...way);
  });
  return ways.length > 0;
}
