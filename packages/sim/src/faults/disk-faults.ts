import { DISK_OPERATION_KINDS, type DiskOperationKind } from "sherd/core/env";
import type { SimHost } from "../node/index.ts";
import { badBlockFaults } from "./bad-blocks.ts";
import { allowDataLoss, drawAwayMs, type Fault, type FaultContext, fault } from "./fault.ts";

/** Hangs range from less than an election timeout to more than the 10 s after which a node gives up on its disk. */
const HANG_MS = [50, 4_000] as const;
const LONG_HANG_MS = [4_000, 14_000] as const;
const SLOW_MS = [500, 10_000] as const;
const FULL_MS = [500, 8_000] as const;
const KIB = 1024;
/** This is below the reserve at which a node stops accepting data, but enough for the node to keep running. */
export const NEARLY_FULL_BYTES: number = 100 * KIB * KIB;
const NO_ROOM_BYTES = 64 * KIB;

/** Disks that are slow, fill up, return errors or corrupt data. */
export const diskFaults: Readonly<Record<string, Fault>> = {
  "disk hangs": fault<{ node: string; forMs: number }>({
    draw: (random, { nodes }) => ({
      node: random.pick(nodes),
      forMs: random.chance(0.2) ? random.between(...LONG_HANG_MS) : random.between(...HANG_MS),
    }),
    inject(context, { node, forMs }) {
      const host = context.host(node);
      host.disk.hang();
      context.after(forMs, () => host.resumeDisk());
      return true;
    },
  }),

  "disk slow": fault<{ node: string; times: number; forMs: number }>({
    draw: (random, { nodes }) => ({
      node: random.pick(nodes),
      times: random.pick([10, 100, 1_000]),
      forMs: random.between(...SLOW_MS),
    }),
    inject(context, { node, times, forMs }) {
      const { disk } = context.host(node);
      disk.slowFactor = times;
      context.after(forMs, () => {
        disk.slowFactor = 1;
      });
      return true;
    },
  }),

  /** Only one kind of operation is slow, so the node may still write its WAL or serve from its cache. */
  "disk operation slow": fault<{ node: string; kind: DiskOperationKind; delayMs: number; forMs: number }>({
    draw: (random, { nodes }) => ({
      node: random.pick(nodes),
      kind: random.pick(DISK_OPERATION_KINDS),
      delayMs: random.pick([50, 400, 6_000]),
      forMs: random.between(...SLOW_MS),
    }),
    inject(context, { node, kind, delayMs, forMs }) {
      const { delays } = context.host(node).disk.operations;
      delays.set(kind, () => delayMs);
      context.after(forMs, () => delays.delete(kind));
      return true;
    },
  }),

  /** `bytes` is the remaining free space. */
  "disk full": fault<{ node: string; bytes: number; forMs: number }>({
    draw: (random, { nodes }) => ({
      node: random.pick(nodes),
      bytes: random.chance(0.4) ? NEARLY_FULL_BYTES : random.below(NO_ROOM_BYTES),
      forMs: random.between(...FULL_MS),
    }),
    inject(context, { node, bytes, forMs }) {
      const { disk } = context.host(node);
      disk.capacityBytes = disk.usedBytes() + bytes;
      context.after(forMs, () => {
        disk.capacityBytes = Number.POSITIVE_INFINITY;
      });
      return true;
    },
  }),

  "disk write fails": failure("write"),
  "disk read fails": failure("read"),

  "bit flips in the log": fault<{ node: string; bits: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), bits: random.pick([1, 1, 3, 20]) }),
    inject: (context, { node, bits }, random) =>
      corruptDisk(context, node, ({ disk }) => {
        let flipped = false;
        for (let bit = 0; bit < bits; bit += 1) flipped = disk.corruption.flipBit(() => random.u32()) || flipped;
        return flipped;
      }),
  }),

  "bit flips in rows": fault<{ node: string; bits: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), bits: random.pick([1, 1, 3, 20]) }),
    inject: (context, { node, bits }, random) =>
      corruptDisk(context, node, (host) => {
        let flipped = false;
        for (let bit = 0; bit < bits; bit += 1) {
          // A real engine detects most bit flips itself, and then cannot read the surrounding block.
          flipped = (random.chance(0.5) ? host.loseRows(random) : host.flipRowBit(random)) || flipped;
        }
        return flipped;
      }),
  }),

  "write misdirected": fault<{ node: string }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes) }),
    inject: (context, { node }, random) =>
      corruptDisk(context, node, ({ disk }) => {
        disk.corruption.misdirectNextWrite(() => random.u32());
        return true;
      }),
  }),

  ...badBlockFaults,
};

/** Makes the next read or write fail, whether the WAL or the engine issues it. */
function failure(what: "read" | "write"): Fault {
  return fault<{ node: string; awayMs: number }>({
    draw: (random, inputs) => ({ node: random.pick(inputs.nodes), awayMs: drawAwayMs(random, inputs) }),
    inject(context, { node, awayMs }) {
      const host = context.host(node);
      host.disk.failNext[what] = true;
      context.launcher.setDowntime(host, awayMs);
      return true;
    },
  });
}

/** Corrupts a node's disk if the budget allows it. */
function corruptDisk(context: FaultContext, node: string, corrupt: (host: SimHost) => boolean): boolean {
  const host = context.host(node);
  return allowDataLoss(context, host) && corrupt(host);
}
