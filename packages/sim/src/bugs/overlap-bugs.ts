/** Bugs in the shortcuts by which a cross-shard batch overlaps with the previous one, and skips its fetch. */

import {
  compareBatchIds,
  FINISH,
  NO_BATCH,
  ParticipantFeature,
  PREPARE,
  UNREPORTED_VERSION,
} from "sherd/core/execution/state-machine";
import { FetchPolicy } from "sherd/core/replication/coordinator";
import { FinishDeferral } from "sherd/core/replication/routing";
import type { Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** A pipeline may wait for many delayed batches, and must still be answered within the limit of a run without faults. */
const DELAY_MS = 20;

/** The timing that makes such a bug likely to show: no batch fetches needlessly, and a slow link delays a message. */
export function provoked(delayed?: "finish" | "prepare"): Sabotage {
  const trusting = patched(FetchPolicy, ({ trusts }) => ({
    trusts(batch, nowMs) {
      this.isEager = true;
      return trusts.call(this, batch, nowMs);
    },
  }));
  return {
    ...trusting,
    node(node, { world, process }) {
      const { routing } = node.components;
      const route = routing.route.bind(routing);
      const later = (step: () => void): void => {
        const run = (): void => {
          step();
          node.requestIteration();
        };
        world.after(DELAY_MS, () => process.run(run));
      };
      routing.route = (group, request, args) => {
        const { name } = delayed === "prepare" ? PREPARE : FINISH;
        if (request.spec.name !== name || delayed === undefined) return route(group, request, args);
        later(() => route(group, request, args));
      };
      return node;
    },
  };
}

const readsUnchecked = (): Sabotage =>
  patched(ParticipantFeature, ({ areUnchanged }) => ({
    areUnchanged(reads, previousVersion) {
      const isUnchanged = areUnchanged.call(this, reads, previousVersion);
      return previousVersion === undefined || isUnchanged === undefined ? isUnchanged : true;
    },
  }));

const unreportedUnchecked = (): Sabotage =>
  patched(ParticipantFeature, ({ areUnchanged }) => ({
    areUnchanged(reads, previousVersion) {
      if (areUnchanged.call(this, reads, previousVersion) === undefined) return undefined;
      const reported = reads.filter(({ version }) => version !== UNREPORTED_VERSION);
      return areUnchanged.call(this, reported);
    },
  }));

const earlierBatchDiscarded = (): Sabotage =>
  patched(ParticipantFeature, ({ prepare }) => ({
    prepare(given, bytes) {
      const previous = given.unfetched?.previous ?? NO_BATCH;
      if (compareBatchIds(previous, NO_BATCH) > 0) this.finish({ upTo: previous, committed: NO_BATCH }, 0);
      return prepare.call(this, given, bytes);
    },
  }));

const unlockedWhenQueued = (): Sabotage =>
  patched(FinishDeferral, ({ submit }) => ({
    submit(replica, finish, args) {
      const { lockingBatch } = replica.stateMachine;
      if (lockingBatch !== undefined) lockingBatch.reads.blocksKey = () => false;
      submit.call(this, replica, finish, args);
    },
  }));

const QUIET = { profile: "fault-free", workloads: ["transactions"], startsNew: true } as const;

export const overlapBugs: readonly Bug[] = [
  {
    name: "unfetched-rows-trusted",
    what: "a shard does not validate the rows of a batch that has skipped its fetch",
    make: readsUnchecked,
    timing: () => provoked(),
    ...QUIET,
    breaks: "strict serializability",
  },
  {
    name: "previous-batch-trusted",
    what: "a prepare accepts a row that the previous batch has written, although a later write has changed it",
    make: unreportedUnchecked,
    timing: () => provoked("prepare"),
    ...QUIET,
    breaks: "strict serializability",
  },
  {
    name: "prepare-overtakes-finish",
    what: "a prepare that arrives before the previous finish takes over the locks, so a committed batch is lost",
    make: earlierBatchDiscarded,
    timing: () => provoked("finish"),
    ...QUIET,
    breaks: "strict serializability",
  },
  {
    name: "queued-finish-unlocks",
    what: "reads ignore a batch's locks once its finish is queued, so they miss an acknowledged write",
    make: unlockedWhenQueued,
    timing: () => provoked(),
    ...QUIET,
    breaks: ["strict serializability", "the bank's total never changes"],
  },
];
