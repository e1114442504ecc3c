import type { CrashKind, SimHost } from "../node/index.ts";
import { allowDataLoss, drawAwayMs, drawTwo, type Fault, fault } from "./fault.ts";
import { crash } from "./process-faults.ts";

/**
 * Nodes restart at other addresses or with an empty disk. Their identity is their id and data directory, not an
 * address.
 */
export const addressFaults: Readonly<Record<string, Fault>> = {
  readdress: fault<{ node: string; how: CrashKind; awayMs: number }>({
    draw: (random, inputs) => ({
      node: random.pick(inputs.nodes),
      how: random.chance(0.5) ? "process" : "power",
      awayMs: drawAwayMs(random, inputs),
    }),
    inject(context, { node, how, awayMs }) {
      const host = context.host(node);
      crash(context, host, how, awayMs);
      moveAway(host);
      return true;
    },
  }),

  /** Every known address becomes stale, including those in the cluster map. The nodes must use their seed addresses. */
  "readdress all": fault<{ awayMs: readonly number[] }>({
    draw: (random, inputs) => ({ awayMs: inputs.nodes.map(() => drawAwayMs(random, inputs)) }),
    inject(context, { awayMs }) {
      for (const [at, host] of context.hosts.entries()) {
        crash(context, host, "power", awayMs[at] as number);
        moveAway(host);
      }
      return true;
    },
  }),

  /** Two nodes swap addresses, so connections that are meant for one reach the other. */
  "swap addresses": fault<{ from: string; to: string; awayMs: number; otherAwayMs: number }>({
    draw(random, inputs) {
      const two = drawTwo(random, inputs);
      if (two === undefined) return undefined;
      return { ...two, awayMs: drawAwayMs(random, inputs), otherAwayMs: drawAwayMs(random, inputs) };
    },
    inject(context, { from, to, awayMs, otherAwayMs }) {
      const [left, right] = [context.host(from), context.host(to)];
      crash(context, left, "process", awayMs);
      crash(context, right, "process", otherAwayMs);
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
    draw: (random, inputs) => ({ node: random.pick(inputs.nodes), awayMs: drawAwayMs(random, inputs) }),
    inject(context, { node, awayMs }) {
      const host = context.host(node);
      // Wipe only a minority, even beyond the budget: a majority of empty directories looks like a new cluster.
      if (!allowDataLoss(context, host, "minority")) return false;
      crash(context, host, "power", awayMs);
      host.emptyDisk();
      return true;
    },
  }),
};

function moveAway(host: SimHost): void {
  host.moveTo(`${host.name}-${host.moves + 1}`);
}
