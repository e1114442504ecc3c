import { identityOf, isSameCluster, type SegmentHeader } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { essential, Failures } from "./failures.ts";
import { asDamage } from "./frames.ts";
import { Superseded } from "./segment-writer.ts";
import { standBy } from "./standby.ts";
import { Tasks } from "./tasks.ts";
import { Timeline } from "./timeline.ts";
import { type FollowerOptions, TimelineFollower } from "./timeline-follower.ts";
import type { ArchivedCluster } from "./types.ts";

const INTERVAL_MS = 1_000;
/** How long a stop waits for the last entries to be stored. Docker kills a container after 10 s. */
const STOP_MS_MAX = 5_000;

export type FollowOptions = Omit<FollowerOptions, "intervalMs" | "failures"> & {
  readonly intervalMs?: number;
  readonly stopMsMax?: number;
};

/** Where an archiver continues. Without `last`, the timeline is new. */
interface Start {
  readonly timeline: Timeline;
  readonly last?: SegmentHeader;
  /** The archive's last writer has not stopped cleanly, and may still be running. */
  readonly mayBeInUse?: boolean;
}

/**
 * Archives until the signal is aborted, then stores what has been committed so far, and closes the store and the cluster.
 * `Failures` decides which errors it throws.
 */
export async function follow(objects: ObjectStore, cluster: ArchivedCluster, options: FollowOptions): Promise<void> {
  const { signal: stop, stopMsMax = STOP_MS_MAX, intervalMs = INTERVAL_MS } = options;
  const failures = new Failures(intervalMs, options.notify);
  const closer = new AbortController();
  const close = (): void => {
    closer.abort();
    objects.close();
    cluster.close();
  };
  let timer: NodeJS.Timeout | undefined;
  const closeSoon = (): void => {
    timer = setTimeout(close, stopMsMax);
  };
  stop.addEventListener("abort", closeSoon);
  try {
    await followTimelines(objects, cluster, { ...options, intervalMs, failures, signal: closer.signal }, stop);
  } catch (error) {
    if (closer.signal.aborted) options.notify("stopped before the latest writes could be archived");
    else if (error !== stop.reason) throw error;
  } finally {
    stop.removeEventListener("abort", closeSoon);
    clearTimeout(timer);
    close();
  }
}

async function followTimelines(
  objects: ObjectStore,
  cluster: ArchivedCluster,
  options: FollowerOptions,
  stop: AbortSignal,
): Promise<void> {
  const { notify } = options;
  const tasks = new Tasks({ ...options, signal: stop });
  const find = (): Promise<Start> => tasks.retry(essential("read the archive"), () => findStart(objects, notify));
  const wait = (endsAtStop: boolean) => standBy(objects, cluster, { ...options, signal: stop }, endsAtStop);
  for (let next = await find(); ; ) {
    if (next.last !== undefined) cluster.recall(next.timeline.mapOf(next.last), next.last.seed);
    const identity = identityOf(await tasks.retry(essential("reach the cluster"), () => cluster.map()));
    if (next.last !== undefined && !isSameCluster(next.last.state, identity)) {
      notify(
        `${objects.locationOf()} has the archive of another cluster, whose timelines are kept until you remove them. ` +
          "A new timeline begins once no other process writes there. Use one destination for each cluster.",
      );
      await wait(false);
      next = await find();
    } else if (next.mayBeInUse === true) {
      notify(`standing by until no other process writes to ${objects.locationOf()}`);
      await wait(true);
      next = { ...(await find()), mayBeInUse: false };
      continue;
    }
    const { timeline, last }: Start = next;
    notify(`${last === undefined ? "beginning" : "continuing"} timeline ${timeline.number} in ${objects.locationOf()}`);
    try {
      const reason = await new TimelineFollower(timeline, last, cluster, options).run(stop);
      if (reason === undefined) return;
      notify(`timeline ${timeline.number} ends, because ${reason}. The time until the next base is not restorable.`);
      next = { timeline: new Timeline(objects, timeline.number + 1) };
      await tasks.pause();
    } catch (error) {
      if (!(error instanceof Superseded)) throw error;
      notify(`another process has taken over ${objects.locationOf()}`);
      options.failures.hasWorked = true;
      next = { ...(await find()), mayBeInUse: true };
    }
  }
}

async function findStart(objects: ObjectStore, notify: (line: string) => void): Promise<Start> {
  const timeline = (await Timeline.allIn(objects)).at(-1);
  if (timeline === undefined) return { timeline: new Timeline(objects, 1) };
  const { number, header, isStopped } = await timeline.end();
  const mayBeInUse = header !== undefined && isStopped !== true;
  const segment = number === 0 ? undefined : await timeline.segment(number).catch(asDamage);
  if (segment instanceof SherdError) notify(`timeline ${timeline.number} ends, because ${segment.detail}`);
  else if (header?.number === number) return { timeline, last: header, mayBeInUse };
  return { timeline: new Timeline(objects, timeline.number + 1), mayBeInUse };
}
