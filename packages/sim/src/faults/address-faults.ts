import type { CrashKind, Machine } from "../node/index.ts";
import { drawAwayMs, drawTwo, type Fault, fault, makeUnsound } from "./fault.ts";
import { crash } from "./process-faults.ts";

/**
 * Nodes restart at other addresses or with an empty disk. Their identity is their id and data directory, not an
 * address.
 */
export const addressFaults: Readonly<Record<string, Fault>> = {
  readdress: fault<{ node: string; how: CrashKind; awayMs: number }>({
    draw: (random, cast) => ({
      node: random.pick(cast.nodes),
      how: random.chance(0.5) ? "process" : "power",
      awayMs: drawAwayMs(random, cast),
    }),
    inject(stage, { node, how, awayMs }) {
      const machine = stage.machine(node);
      crash(stage, machine, how, awayMs);
      moveAway(machine);
      return true;
    },
  }),

  /** Every known address becomes stale, including those in the cluster map. The nodes must use their seed addresses. */
  "readdress all": fault<{ awayMs: readonly number[] }>({
    draw: (random, cast) => ({ awayMs: cast.nodes.map(() => drawAwayMs(random, cast)) }),
    inject(stage, { awayMs }) {
      for (const [at, machine] of stage.machines.entries()) {
        crash(stage, machine, "power", awayMs[at] as number);
        moveAway(machine);
      }
      return true;
    },
  }),

  /** Two nodes swap addresses, so connections that are meant for one reach the other. */
  "swap addresses": fault<{ from: string; to: string; awayMs: number; otherAwayMs: number }>({
    draw(random, cast) {
      const two = drawTwo(random, cast);
      if (two === undefined) return undefined;
      return { ...two, awayMs: drawAwayMs(random, cast), otherAwayMs: drawAwayMs(random, cast) };
    },
    inject(stage, { from, to, awayMs, otherAwayMs }) {
      const [left, right] = [stage.machine(from), stage.machine(to)];
      crash(stage, left, "process", awayMs);
      crash(stage, right, "process", otherAwayMs);
      const [here, there] = [left.info.addresses.host, right.info.addresses.host];
      left.moveTo(there);
      right.moveTo(here);
      return true;
    },
  }),

  /**
   * The disk is replaced with an empty one. The node must be refused under its old identity, or it could vote twice.
   */
  "empty disk": fault<{ node: string; awayMs: number }>({
    draw: (random, cast) => ({ node: random.pick(cast.nodes), awayMs: drawAwayMs(random, cast) }),
    inject(stage, { node, awayMs }) {
      const machine = stage.machine(node);
      // Wipe only a minority, even beyond the budget: a majority of empty directories looks like a new cluster.
      if (!makeUnsound(stage, machine, "minority")) return false;
      crash(stage, machine, "power", awayMs);
      machine.emptyDisk();
      return true;
    },
  }),
};

function moveAway(machine: Machine): void {
  machine.moveTo(`${machine.name}-${machine.moves + 1}`);
}
