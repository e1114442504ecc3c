import { join } from "node:path";
import { DATABASES, databasesIn, NO_DATABASES } from "../../core/base/index.ts";
import type { ReplayInput } from "../archive/types.ts";
import { type Coverage, covering, type ExportSource, type Sink } from "../data/index.ts";
import { describeExtras, extrasOf, readStoredKeys } from "../scratch/index.ts";
import { LogSpool } from "./log-spool.ts";
import { type ReplayOptions, ReplayRunner } from "./replay-runner.ts";

/** Replays up to the restore point. The source has the keys that existed then, with their original expiry times. */
export async function openReplay(
  input: ReplayInput,
  options: ReplayOptions & { readonly users: boolean },
): Promise<ExportSource> {
  const runner = new ReplayRunner(options);
  try {
    return await sourceOf(input, runner, options.users);
  } catch (error) {
    await runner.close();
    throw error;
  }
}

async function sourceOf(input: ReplayInput, runner: ReplayRunner, withUsers: boolean): Promise<ExportSource> {
  const { map, point } = input;
  const { replay, scratch } = await runner.load(map, input.base);
  const cut = replay.cutAt(point);
  // LevelDB ignores a file with this name, and it is removed with the scratch store.
  const spool = new LogSpool(join(scratch.path, "archived-runs"));
  const entries = await runner.forEachRun("reading the log", undefined, spool.record(input.runs()), (run) =>
    cut.scan(run),
  );
  cut.decide();
  await runner.forEachRun("replaying the log", entries, spool.drain(), (run) => runner.run(replay.apply(run, cut)));
  // A shard without slots may have missed a SCRIPT FLUSH or the end of a suspension.
  const shards = (await runner.run(replay.finish(cut))).filter(({ slots }) => slots.length > 0);
  const { timeMs } = cut;
  const extras = {
    ...extrasOf(shards, withUsers ? map : undefined),
    snapshotAtMs: timeMs,
    cluster: map.clusterId,
    expirySuspended: databasesIn(shards.reduce((set, { machine }) => set | machine.keyspace.suspended, NO_DATABASES)),
  };
  const moment = "before" in point ? `just before the ${point.before.command} of` : "at";
  return {
    total: shards.reduce((sum, { machine }) => sum + machine.keyspace.keys, 0) || undefined,
    isSnapshot: true,
    extras,
    note: `the state ${moment} ${new Date(timeMs).toISOString()}\n${describeExtras(extras)}`,
    read: async (sink) => {
      const interruptible: Sink = {
        take: (records) => {
          runner.checkInterrupt();
          return sink.take(records);
        },
        leaveOut: (key) => sink.leaveOut(key),
      };
      const completed: Coverage[] = [];
      for (let database = 0; database < DATABASES; database += 1) {
        for (const shard of shards) {
          await readStoredKeys(scratch.rows, shard, { database, ranges: shard.slots, nowMs: timeMs }, interruptible);
          completed.push(covering(database, shard.slots));
        }
      }
      return completed.flat();
    },
    close: () => runner.close(),
  };
}
