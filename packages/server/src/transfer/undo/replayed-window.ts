import { join } from "node:path";
import { Mirror, type Replay, type ReplayedGroup } from "../../core/archive/index.ts";
import { hasDatabase, SherdError } from "../../core/base/index.ts";
import { Opcode } from "../../core/execution/state-machine/index.ts";
import { rowsOf } from "../archive/catalog.ts";
import type { ArchivedCluster } from "../archive/types.ts";
import type { IndexEntry, KeyName } from "../data/index.ts";
import { textOf } from "../data/index.ts";
import type { Monitor } from "../driver/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import type { ReplayRunner } from "../restore/replay-runner.ts";
import { startAtTime } from "../standby/mirror-start.ts";
import { TimelineTail } from "../standby/mirror-tail.ts";
import { FlushStops } from "./flush-stops.ts";
import { LogFeed } from "./log-feed.ts";
import { NameSpool } from "./name-spool.ts";
import { type PastState, pinState } from "./past-state.ts";
import type { Window } from "./window.ts";
import { type HistoryOptions, WriteHistory } from "./write-history.ts";

/** One replay that has passed the window and has reached the present. */
export interface ReplayedWindow {
  readonly before: readonly PastState[];
  /** Returns the state before the window of a key in `names`. */
  readonly stateBefore: (name: KeyName) => PastState;
  readonly after: PastState | undefined;
  readonly history: WriteHistory;
  readonly names: NameSpool;
  readonly feed: LogFeed;
  readonly droppedIndexes: readonly IndexEntry[];
  readonly isExpirySuspended: (database: number) => boolean;
}

export interface ReplayOptions extends Pick<HistoryOptions, "isSelected" | "own" | "onRace"> {
  readonly objects: ObjectStore;
  readonly cluster: ArchivedCluster;
  readonly runner: ReplayRunner;
  readonly timeoutMs: number;
  readonly startProgress: Monitor["startProgress"];
}

const shardsOf = ({ groups }: Replay): ReplayedGroup[] => [...groups.values()].filter(({ slots }) => slots.length > 0);

export async function replayWindow(window: Window, options: ReplayOptions): Promise<ReplayedWindow> {
  const { objects, runner } = options;
  const { timeline, bases, last } = await startAtTime(objects, { timeline: window.timeline, timeMs: window.fromMs });
  const [base] = bases;
  const map = timeline.mapOf(await timeline.header(base.lastSegment));
  const { replay, scratch } = await runner.load(map, rowsOf(timeline, base));
  const [mirror, tail] = [new Mirror(replay, base.firstSegment), new TimelineTail(timeline, bases, last.number)];
  // LevelDB ignores a file with this name, and it is removed with the scratch store.
  const names = new NameSpool(join(scratch.path, "written-keys"));
  const progress = options.startProgress("replaying the log (segments)", last.number - tail.last.number);
  let isShown = true;
  const beforeStep = (): Promise<void> => {
    if (isShown) progress.update(tail.last.number + 1 - base.firstSegment);
    scratch.store.runIteration();
    return names.spill();
  };
  const feed = new LogFeed({ ...options, mirror, tail, beforeStep });
  const passage = { replay, mirror, feed, runner, history: { ...options, names } };
  try {
    const states = await ("toMs" in window ? passTimes(window, passage) : passFlush(window, passage));
    const isExpirySuspended = (database: number): boolean =>
      shardsOf(replay).some(({ machine }) => hasDatabase(machine.keyspace.suspended, database));
    return { ...states, names, feed, isExpirySuspended };
  } finally {
    isShown = false;
    progress.stop();
  }
}

interface Passage {
  readonly replay: Replay;
  readonly mirror: Mirror;
  readonly feed: LogFeed;
  readonly runner: ReplayRunner;
  readonly history: Omit<HistoryOptions, "periodOf">;
}

type States = Pick<ReplayedWindow, "before" | "stateBefore" | "after" | "history" | "droppedIndexes">;

function observe(replay: Replay, options: HistoryOptions, stops?: FlushStops): WriteHistory {
  const history = new WriteHistory(options);
  for (const shard of replay.groups.values()) history.observe(shard);
  replay.observer = {
    opened: (shard) => history.observe(shard),
    pausesAt: (shard, lsn) => stops?.pausesAt(shard, lsn) === true,
    pause: (shard) => (stops as FlushStops).pause(shard),
  };
  return history;
}

async function passTimes(window: Extract<Window, { toMs: number }>, passage: Passage): Promise<States> {
  const [{ fromMs, toMs, ofKeys }, { replay, mirror, feed, runner }] = [window, passage];
  const pin = (): Promise<PastState> => runner.run(pinState(replay.deps.store, shardsOf(replay)));
  await feed.advanceTo(fromMs);
  const before = await pin();
  // A shard runs past the window's end until it has finished a batch that was committed in the window.
  const periodOf: HistoryOptions["periodOf"] = ({ machine }, change) => {
    if (history.hasEnded) return "after";
    if (ofKeys !== undefined) return ofKeys.periodOf(change, mirror.runningMs);
    return mirror.runningMs > toMs && machine.runningOpcode !== Opcode.finish ? "after" : "inside";
  };
  const history: WriteHistory = observe(replay, { ...passage.history, periodOf });
  await ofKeys?.open(before, (timeMs) => feed.advanceTo(timeMs), pin);
  await feed.advanceTo(toMs);
  const after = await pin();
  history.hasEnded = true;
  await feed.catchUp();
  const kept = new Set(after.indexes.map(({ args }) => textOf(args[0])));
  const droppedIndexes = before.indexes.filter(({ args }) => !kept.has(textOf(args[0])));
  const stateBefore = (name: KeyName): PastState => ofKeys?.stateBefore(name) ?? before;
  return { before: [before], stateBefore, after, history, droppedIndexes };
}

async function passFlush({ markers }: Extract<Window, { markers: unknown }>, passage: Passage): Promise<States> {
  const stops = new FlushStops(passage.replay, markers);
  const periodOf: HistoryOptions["periodOf"] = (shard, change) => stops.periodOf(shard, change);
  const history = observe(passage.replay, { ...passage.history, periodOf }, stops);
  history.hasEnded = true;
  await passage.feed.catchUp();
  if (!stops.hasClearedAll)
    throw new SherdError("SHERD_NOT_RESTORABLE", "A shard has refused this flush, and may have run it later.", {
      advice: "Nothing was changed. Pass --from and --to with times around the flushes that --list shows.",
    });
  const droppedIndexes = history.replaced.databases.has(0) ? (stops.states[0]?.indexes ?? []) : [];
  // The window of a flush writes no single key, so `names` stays empty.
  const stateBefore = (): PastState => stops.states[0] as PastState;
  return { before: stops.states, stateBefore, after: undefined, history, droppedIndexes };
}
