import { PendingRead } from "sherd/core/replication/replica";
import type { Sabotage } from "../node/index.ts";

/** A time-sliced read transaction keeps its earlier results even if the keys have changed since. */
export const slicedReadNotRestarted: Sabotage = {
  node(node) {
    const { admission } = node;
    const wait = admission.enqueue.bind(admission);
    admission.enqueue = (work, ...rest) => {
      const runTimeSlice = work.runTimeSlice.bind(work);
      work.runTimeSlice = (workMax) => {
        if (work instanceof PendingRead) work.slicesVersion = Number.MAX_SAFE_INTEGER;
        return runTimeSlice(workMax);
      };
      wait(work, ...rest);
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
