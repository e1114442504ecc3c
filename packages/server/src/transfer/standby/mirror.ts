/* Feeds the segments of an archive to a `Mirror` in a scratch store. */

import { setImmediate } from "node:timers/promises";
import { Mirror, type MirrorGoal, type RoundLimits, readRuns, type SegmentHeader } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import type { Store } from "../../core/storage/store/index.ts";
import { rowsOf } from "../archive/catalog.ts";
import type { ObjectStore } from "../objects/index.ts";
import { type ReplayOptions, ReplayRunner } from "../restore/replay-runner.ts";
import { LastingFailure } from "./changes/index.ts";
import { type MirrorStart, newestStart, noBaseYet, notCovered, startAtTime, startBefore } from "./mirror-start.ts";
import { keysOf, roundOf, stateOf } from "./mirror-state.ts";
import { openMirrorStore } from "./mirror-store.ts";
import { cannotContinue, TimelineTail } from "./mirror-tail.ts";
import type { ArchiveMirror, MirrorPosition, MirrorTime } from "./mirror-types.ts";
import { upstreamOf } from "./mirror-upstream.ts";

const ROUND_LIMITS: RoundLimits = { keysMax: 5_000, logBytesMax: 4 * 1024 * 1024 };
/** A round also ends after this many segments, so that the position advances while a quiet log is caught up. */
const ROUND_SEGMENTS_MAX = 256;

type MirrorOptions = ReplayOptions & {
  readonly at?: MirrorPosition | undefined;
  readonly atTime?: MirrorTime | undefined;
};

/** Builds a mirror at the position `at`, at `atTime`, or at the newest restorable time. The caller must close it. */
export async function openMirror(objects: ObjectStore, options: MirrorOptions): Promise<ArchiveMirror> {
  const runner = new ReplayRunner(options, openMirrorStore);
  try {
    return await roundsOf(await build(objects, runner, options), runner, options.at);
  } catch (error) {
    await runner.close();
    return rethrow(error);
  }
}

/** The usual advice for an unknown format is meant for a node. */
function rethrow(error: unknown): never {
  if (!(error instanceof SherdError && ["SHERD_ENTRY_UNREADABLE", "SHERD_DATA_FORMAT"].includes(error.code)))
    throw error;
  const advice = "Upgrade the replayer to the source's release. It then continues from the target's checkpoint.";
  throw new LastingFailure(error.code, error.detail, { advice, cause: error });
}

function startOf(objects: ObjectStore, { at, atTime }: MirrorOptions): Promise<MirrorStart> {
  if (at !== undefined) return startBefore(objects, at);
  return atTime === undefined ? newestStart(objects) : startAtTime(objects, atTime);
}

async function build(objects: ObjectStore, runner: ReplayRunner, options: MirrorOptions): Promise<Feeder> {
  const { at, atTime, startProgress } = options;
  const { timeline, bases, last } = await startOf(objects, options);
  const [base] = bases;
  const header = await timeline.header(base.lastSegment);
  const { replay, scratch } = await runner.load(timeline.mapOf(header), rowsOf(timeline, base));
  const [mirror, tail] = [new Mirror(replay, base.firstSegment), new TimelineTail(timeline, bases, last.number)];
  tail.doubt = at?.doubt;
  const feeder = new Feeder(mirror, tail, runner, scratch.store, header);
  const total = atTime === undefined ? (at?.segment ?? last).number - tail.last.number : undefined;
  const progress = startProgress?.("replaying the log (segments)", total);
  const goesOn = (): boolean => {
    progress?.update(tail.last.number + 1 - base.firstSegment);
    return true;
  };
  try {
    const toMs = atTime?.timeMs ?? last.state.restorableToMs;
    const end = await feeder.feed(at === undefined ? { toMs } : { point: at }, goesOn);
    if (end instanceof SherdError) throw end;
    if (atTime !== undefined && end === "paused") throw notCovered(atTime);
    if (at !== undefined && end === "paused") throw cannotContinue("the archive ends before its position");
    if (!mirror.isWhole || mirror.point.timeMs < base.fromMs) throw noBaseYet(objects);
  } finally {
    progress?.stop();
  }
  return feeder;
}

async function roundsOf(feeder: Feeder, runner: ReplayRunner, at: MirrorPosition | undefined): Promise<ArchiveMirror> {
  const { mirror } = feeder;
  let view = await runner.run(mirror.pin());
  let [state, position] = [stateOf(view), feeder.positionAfter(at)];
  // Another base may list other shards without slots.
  if (at !== undefined) position = { ...position, lsns: at.lsns, lastGroup: at.lastGroup };
  position = { ...position, upstream: await upstreamOf(state) };
  return {
    get position() {
      return position;
    },
    get state() {
      return state;
    },
    keys: () => keysOf(view),
    async next(limits = ROUND_LIMITS, toMs = Number.POSITIVE_INFINITY) {
      const hasRound = (): boolean => mirror.isWhole && (mirror.hasApplied || mirror.point.timeMs > position.timeMs);
      const end = await feeder
        .feed({ limits, toMs }, (segments) => segments < ROUND_SEGMENTS_MAX || !hasRound())
        .catch(rethrow);
      if (!hasRound()) {
        if (end instanceof SherdError) throw end;
        return undefined;
      }
      const changes = await runner.run(mirror.endRound());
      const round = roundOf(changes, state, feeder.positionAfter(position));
      [view, state, position] = [
        changes.after,
        round.after,
        { ...round.position, upstream: await upstreamOf(round.after) },
      ];
      return { ...round, position };
    },
    close: () => runner.close(),
  };
}

class Feeder {
  readonly mirror: Mirror;
  #map: ClusterMap;
  readonly #tail: TimelineTail;
  readonly #runner: ReplayRunner;
  readonly #store: Store;
  #newest: SegmentHeader;

  constructor(mirror: Mirror, tail: TimelineTail, runner: ReplayRunner, store: Store, header: SegmentHeader) {
    this.mirror = mirror;
    this.#map = tail.timeline.mapOf(header);
    this.#tail = tail;
    this.#runner = runner;
    this.#store = store;
    this.#newest = header;
  }

  /** A rebuilt mirror reads only the segments that its LSNs need, so the known position may name a later one. */
  positionAfter(known: MirrorPosition | undefined): MirrorPosition {
    const { timeline, last, bases, doubt } = this.#tail;
    const { history, directories } = this.#newest.state;
    const { segment, cluster } =
      known !== undefined && known.segment.number >= last.number
        ? known
        : { segment: last, cluster: { history, directories } };
    return {
      ...this.mirror.point,
      timeline: timeline.number,
      segment,
      cluster,
      bases: bases.map(({ id }) => id),
      doubt,
    };
  }

  /** Advances as far as the archive allows, while `goesOn` accepts the number of segments that it has read. */
  async feed(goal: MirrorGoal, goesOn: (segments: number) => boolean): Promise<"reached" | "paused" | SherdError> {
    const [mirror, tail] = [this.mirror, this.#tail];
    for (let segments = 0; ; segments += 1) {
      const number = await this.#advance(goal);
      if (number === undefined) return "reached";
      if (!goesOn(segments)) return "paused";
      const segment = await tail.read(number);
      if (segment === undefined || segment instanceof SherdError) {
        if (tail.head?.id === tail.last.id) mirror.extend(tail.last.number, tail.head.restorableToMs);
        if ((await this.#advance(goal)) === number) return segment ?? "paused";
        continue;
      }
      const { header, runs } = segment;
      mirror.add({ number, state: header.state, map: this.#decode(header), runs: [...readRuns(runs)] });
    }
  }

  /** Returns the segment's map, and keeps it if it is the newest one. */
  #decode(header: SegmentHeader): ClusterMap {
    const map = header.map === this.#newest.map ? this.#map : this.#tail.timeline.mapOf(header);
    if (header.number > this.#newest.number) [this.#newest, this.#map] = [header, map];
    this.#tail.review(header.number, map);
    return map;
  }

  async #advance(goal: MirrorGoal): Promise<number | undefined> {
    // This lets the store evict and flush, and lets signals arrive.
    this.#store.runIteration();
    await setImmediate();
    this.#runner.checkInterrupt();
    return this.#runner.run(this.mirror.advance(goal));
  }
}
