import { SherdError } from "../../core/base/index.ts";
import type { ArchivedCluster } from "../archive/types.ts";
import * as data from "../data/index.ts";
import { clockMs } from "../data/store/replies.ts";
import { KeyFilter, type Monitor, type Selection } from "../driver/index.ts";
import { hasIndexes } from "../driver/selection.ts";
import type { ObjectStore } from "../objects/index.ts";
import { ReplayRunner } from "../restore/replay-runner.ts";
import { openMirrorStore } from "../standby/mirror-store.ts";
import { findDifferences } from "./differences.ts";
import { OwnKeys } from "./own-keys.ts";
import { type ReplayedWindow, replayWindow } from "./replayed-window.ts";
import { UndoReport } from "./report.ts";
import { Undoer } from "./undoer.ts";
import { findWindow, type UndoTarget, type WindowOptions } from "./window.ts";

/** The nodes drop entries that the archiver has stored, so the logs are also read while no transaction waits. */
const FOLLOW_EVERY_MS = 250;

export interface UndoJob extends Pick<WindowOptions, "timeline" | "allowDoubtful" | "timeoutMs" | "signal"> {
  readonly objects: ObjectStore;
  /** Two clients of the same cluster. */
  readonly store: data.Store;
  readonly cluster: ArchivedCluster;
  readonly target: UndoTarget;
  readonly selection: Selection;
  readonly isDryRun: boolean;
  /** The old value of a conflict is stored under this prefix, unless that key exists. */
  readonly prefix: Uint8Array | undefined;
  readonly monitor: Monitor;
}

export async function undo(job: UndoJob): Promise<UndoReport> {
  const { store, signal, monitor } = job;
  if (store.topology.kind !== "sherd")
    throw new SherdError("SHERD_NOT_RESTORABLE", `${store.name} is not a sherd cluster, so it has no archive.`);
  const map = await job.cluster.map();
  const offsetMs = Math.ceil(clockMs(await store.call(data.keyInSlot(0), ["TIME"]))) - Date.now();
  const nowMs = (): number => Date.now() + offsetMs;
  const window = await findWindow(job.objects, job.target, { ...job, map, nowMs: nowMs(), warn: monitor.warn });
  const [report, filter, own] = [new UndoReport(monitor.warn), new KeyFilter(job.selection), new OwnKeys(window.name)];
  const isSelected = (name: data.KeyName): boolean => filter.matches(name);
  const onRace = ({ database, key }: data.KeyName): void => report.raced.add({ database, key: Buffer.from(key) });
  const { startProgress } = monitor;
  let hasEnded = false;
  const runner = new ReplayRunner({ isInterrupted: () => hasEnded || signal.aborted, startProgress }, openMirrorStore);
  let replayed: ReplayedWindow | undefined;
  try {
    replayed = await replayWindow(window, { ...job, runner, startProgress, own, isSelected, onRace });
    await restoreIndexes(job, replayed.droppedIndexes, report);
    // The first filter also sees the later writes.
    const inWindow = new KeyFilter(job.selection);
    await undoKeys(job, replayed, { report, own, isSelected: (name) => inWindow.matches(name), nowMs });
    for (const key of inWindow.unseen()) report.notInWindow.add(key);
    return report;
  } finally {
    hasEnded = true;
    report.close();
    await replayed?.feed.idle();
    await runner.close();
  }
}

/** An index that exists again stays as it is. */
async function restoreIndexes(job: UndoJob, dropped: readonly data.IndexEntry[], report: UndoReport): Promise<void> {
  const names = dropped.map(({ args }) => args[0]);
  if (!hasIndexes(job.selection)) report.unselectedIndexes = names;
  else if (job.isDryRun) report.indexes = { ...report.indexes, names };
  else {
    const writer = new data.IndexWriter(job.store, false);
    await writer.catchUp(dropped);
    report.indexes = writer.stored;
  }
}

interface Context {
  readonly report: UndoReport;
  readonly own: OwnKeys;
  readonly isSelected: (name: data.KeyName) => boolean;
  readonly nowMs: () => number;
}

async function undoKeys(job: UndoJob, replayed: ReplayedWindow, context: Context): Promise<void> {
  const { store, isDryRun, prefix } = job;
  const { report, nowMs } = context;
  const { feed, history } = replayed;
  const cutoffMs = (database: number): number => (replayed.isExpirySuspended(database) ? 0 : nowMs());
  const copies = prefix === undefined || isDryRun ? undefined : await data.Writer.open(store, "compare");
  const keepOld =
    prefix &&
    copies &&
    ((records: readonly data.DataRecord[]) =>
      copies.take(records.map((record) => ({ ...record, key: Buffer.concat([prefix, record.key]) }))));
  const catchUp = (): Promise<void> => feed.catchUp();
  const undoer = new Undoer({ ...context, store, history, isDryRun, catchUp, cutoffMs, keepOld });
  const progress = job.monitor.startProgress("undo", undefined);
  // The last call of `catchUp` below repeats any failure of these.
  const timer = setInterval(() => {
    progress.update(report.restored.count + report.deleted.count + report.conflicts.count + report.alreadyUndone);
    void Promise.allSettled([catchUp()]);
  }, FOLLOW_EVERY_MS);
  try {
    const take = undoer.take.bind(undoer);
    await findDifferences({ ...replayed, ...context, replaced: history.replaced, cutoffMs, take });
    await undoer.end();
    await copies?.end();
    if (copies !== undefined) report.copies = copies.written;
    // This finds the keys that were written while their transaction was in flight.
    await catchUp();
  } finally {
    clearInterval(timer);
    progress.stop();
  }
}
