import { type Fault, fault } from "./fault.ts";

const JUMP_MS = 20_000;
const FAR_MS = 3_600_000;
/** The range of clock rates. It is worse than any oscillator, but realistic for some virtual machines. */
const RATE = [0.7, 1.4] as const;
/** The extremes that read leases tolerate. */
const GOOD_RATES = [0.95, 1.05] as const;

/** Faults of the hosts' clocks. */
export const clockFaults: Readonly<Record<string, Fault>> = {
  /** The wall clock jumps. The monotonic clock never does. */
  "clock jumps": fault<{ node: string; byMs: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), byMs: random.between(-JUMP_MS, JUMP_MS) }),
    inject(context, { node, byMs }) {
      context.host(node).clocks.wallOffsetMs += byMs;
      return true;
    },
  }),

  /** The wall clock jumps by up to an hour, as after a time zone correction or with a dead battery. */
  "clock jumps far": fault<{ node: string; byMs: number }>({
    draw: (random, { nodes }) => ({ node: random.pick(nodes), byMs: random.between(-FAR_MS, FAR_MS) }),
    inject(context, { node, byMs }) {
      context.host(node).clocks.wallOffsetMs += byMs;
      return true;
    },
  }),

  /** Both clocks run fast or slow from now on, which also changes the rate of the node's ticks. */
  "clock drifts": fault<{ node: string; rate: number }>({
    draw: (random, { nodes, plan }) => ({
      node: random.pick(nodes),
      rate: plan.hasGoodClocks === true ? random.pick(GOOD_RATES) : random.between(...RATE),
    }),
    inject(context, { node, rate }) {
      context.host(node).setClockRate(rate);
      return true;
    },
  }),
};
