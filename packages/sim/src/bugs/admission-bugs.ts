import type { Sabotage } from "../node/index.ts";

/** A time-sliced read transaction keeps its earlier results even if the keys have changed since. */
export const slicedReadNotRestarted: Sabotage = {
  node(node) {
    const { admission } = node;
    const wait = admission.enqueue.bind(admission);
    admission.enqueue = (turn, ...rest) => {
      const runTimeSlice = turn.runTimeSlice.bind(turn);
      turn.runTimeSlice = (workMax) => {
        if ("partsLsn" in turn) turn.partsLsn = Number.MAX_SAFE_INTEGER;
        return runTimeSlice(workMax);
      };
      wait(turn, ...rest);
    };
    return node;
  },
};

/** Admission control queues each request twice. */
export const readQueuedTwice: Sabotage = {
  node(node) {
    const { admission } = node;
    const wait = admission.enqueue.bind(admission);
    admission.enqueue = (...waiting) => {
      wait(...waiting);
      wait(...waiting);
    };
    return node;
  },
};
