import { Cut, Replay, type ReplayedGroup, Rounds, type StoreTask } from "sherd/core/archive";
import { withDatabaseNumber } from "sherd/core/base";
import { BatchContext } from "sherd/core/execution/cross-shard";
import { compareBatchIds } from "sherd/core/execution/state-machine";
import type { Sabotage } from "../node/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

/** A restore checks its own cut. These bugs remove that check, so that the comparison with the clients must find them. */
const uncheckedCut = (change: (original: Cut) => Partial<Cut> & ThisType<Cut>): Sabotage =>
  patched(Cut, (original) => ({ ...change(original), check() {} }));

/** The current leader still asks a quorum, so that only a deposed one can reveal the bug. */
const deposedLeaderConfirms: Sabotage = {
  node(node) {
    const led = new Set<number>();
    const queryProgress = node.queryProgress.bind(node);
    node.queryProgress = (group, complete) => {
      const replica = node.replicaOf(group);
      if (replica?.leads === true) led.add(group);
      if (replica?.leads !== false || !led.has(group)) return queryProgress(group, complete);
      const applied = replica.stateMachine.applied.index;
      complete({ applied, own: applied, matched: [] });
    };
    return node;
  },
};

function* deleteUnownedKeys(shard: ReplayedGroup): StoreTask {
  const { ownership, databaseNumbers } = shard.machine.slotSource;
  const database = databaseNumbers[0] as number;
  const pinned = yield* shard.pinRows();
  for (const range of ownership.report.foreign) {
    yield (resume) =>
      pinned.keys(database, range, undefined, (found) => {
        for (const { slot, key } of found?.rows ?? []) shard.keyspace.delete(withDatabaseNumber(database, slot), key);
        shard.keyspace.setAppliedIndex(shard.machine.applied.index);
        resume();
      });
  }
  pinned.close();
}

const baseLacksUnownedKeys: Sabotage = patched(Replay, ({ load }) => ({
  *load(group) {
    const { groups } = this;
    const loader = yield* load.call(this, group);
    return {
      ...loader,
      *end() {
        yield* loader.end();
        yield* deleteUnownedKeys(groups.get(group) as ReplayedGroup);
      },
    };
  },
}));

const earlierBatchDropped: Sabotage = patched(Replay, ({ finish }) => ({
  finish(cut) {
    const batchToCommit = cut.batchToCommit.bind(cut);
    const included = [...this.groups.values()].map((shard) => batchToCommit(shard) ?? shard.machine.lastAppliedBatch);
    cut.batchToCommit = (shard) => {
      const batch = batchToCommit(shard);
      return batch !== undefined && included.every((other) => compareBatchIds(other, batch) <= 0) ? batch : undefined;
    };
    cut.check = () => {};
    return finish.call(this, cut);
  },
}));

export const archiveBugs: readonly Bug[] = withProfile("archive", [
  {
    name: "base-lacks-copied-rows",
    what: "a base that is taken during a move lacks the keys that the destination does not own yet",
    make: () => baseLacksUnownedKeys,
    breaks: ["a base and the logs give the next base", "a restore has every earlier write"],
  },
  {
    name: "cut-drops-earlier-batch",
    what: "a restore completes only its highest batch, so one shard drops an earlier batch that another has applied",
    make: () => earlierBatchDropped,
    breaks: "a restore has whole transactions",
  },
  {
    name: "cut-without-extension",
    what: "a restore ends each shard's log at the time, also before the prepare of an included batch",
    make: () => uncheckedCut(() => ({ hasReached: () => true })),
    breaks: "a restore has whole transactions",
  },
  {
    name: "cut-ignores-finish",
    what: "a restore drops a batch whose commit record is after the time, although a shard has applied it",
    make: () => uncheckedCut(() => ({ noteFinish() {} })),
    breaks: "a restore has whole transactions",
  },
  {
    name: "cut-commits-any-prepare",
    what: "a restore applies a prepared batch that is not included",
    make: () => uncheckedCut(() => ({ batchToCommit: ({ machine }) => machine.lockingBatch?.prepared?.batch })),
    breaks: "a restorable point can be restored",
  },
  {
    name: "new-shard-not-replayed",
    what: "a restore ignores the shards that were created after its base",
    make: () =>
      patched(Replay, ({ apply }) => ({
        *apply(run, cut) {
          if (this.groups.has(run.group)) yield* apply.call(this, run, cut);
        },
      })),
    breaks: "a restorable point can be restored",
  },
  {
    name: "flush-shares-batch",
    what: "a flush joins the batch of earlier requests, so a restore to before it lacks their writes",
    make: () => patched(BatchContext, () => ({ mayChangeDatabases: () => true })),
    breaks: "a restore has every earlier write",
  },
  {
    name: "deposed-leader-confirms",
    what: "a deposed leader tells the archiver where its log ends without asking a quorum",
    make: () => deposedLeaderConfirms,
    breaks: "a confirmed index covers all committed entries",
  },
  {
    name: "restorable-round-early",
    what: "the time of a round is restorable before the next round is complete",
    make: () => patched(Rounds, () => ({ restorableAfter: (_previousMs, latestMs) => latestMs })),
    breaks: "a restorable point can be restored",
  },
  {
    name: "base-usable-early",
    what: "a base is used for times before its last snapshot",
    make: () =>
      patched(Rounds, () => ({
        baseUsableFromMs() {
          return this.restorableToMs;
        },
      })),
    breaks: "a restorable point can be restored",
  },
]);
