import type { Sabotage } from "../node/index.ts";

/** A time-sliced read transaction keeps its earlier results even if the keys have changed since. */
export const slicedReadNotRestarted: Sabotage = {
  node(node) {
    const { gate } = node;
    const wait = gate.wait.bind(gate);
    gate.wait = (turn, ...rest) => {
      const takeTurn = turn.takeTurn.bind(turn);
      turn.takeTurn = (workMax) => {
        if ("partsPlace" in turn) turn.partsPlace = Number.MAX_SAFE_INTEGER;
        return takeTurn(workMax);
      };
      wait(turn, ...rest);
    };
    return node;
  },
};

/** Admission control queues each request twice. */
export const readQueuedTwice: Sabotage = {
  node(node) {
    const { gate } = node;
    const wait = gate.wait.bind(gate);
    gate.wait = (...waiting) => {
      wait(...waiting);
      wait(...waiting);
    };
    return node;
  },
};
