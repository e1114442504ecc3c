import type { ObjectStore } from "../objects/index.ts";
import { essential, optional } from "./failures.ts";
import { type TaskOptions, Tasks } from "./tasks.ts";
import { Timeline } from "./timeline.ts";
import type { ArchivedCluster } from "./types.ts";

/** An archiver that stands by takes over if the archive has not changed between two looks this many intervals apart. */
export const STANDBY_INTERVALS = 10;
/** The nodes forget a waiting archiver after 10 s. */
const ANNOUNCEMENT_INTERVALS = 3;
/** The permission to write is tested once in this many looks, which is once a minute. */
const WRITE_CHECK_LOOKS = 6;

async function lookAt(objects: ObjectStore): Promise<{ readonly progress: string; readonly isStopped: boolean }> {
  const { header, isStopped = false } = (await (await Timeline.allIn(objects)).at(-1)?.end()) ?? {};
  return { progress: `${header?.id} ${header?.state.restorableToMs}`, isStopped };
}

/**
 * Waits until no other process writes to the archive. It compares no clocks, and changes nothing. A wrong guess is safe,
 * because only one of two archivers can create the next segment. `endsAtStop` also ends the wait if the other has
 * stopped cleanly. While this archiver cannot read or write, it does not tell the nodes that it waits.
 */
export async function standBy(
  objects: ObjectStore,
  cluster: ArchivedCluster,
  options: TaskOptions,
  endsAtStop: boolean,
): Promise<void> {
  const tasks = new Tasks(options);
  const announce = (isWaiting: boolean) =>
    tasks.once(optional("report to the cluster"), () => cluster.setWaiting(isWaiting));
  let before: string | undefined;
  for (let looks = 0; ; looks += 1) {
    if (looks % WRITE_CHECK_LOOKS === 0)
      await tasks.retry(essential("write to the archive"), () => objects.checkWrites());
    const { progress, isStopped } = await tasks.retry(essential("read the archive"), () => lookAt(objects));
    if (progress === before || (isStopped && endsAtStop)) break;
    if (before !== undefined) options.failures.hasWorked = true;
    before = progress;
    for (let waited = 0; waited < STANDBY_INTERVALS; waited += 1) {
      const startedMs = performance.now();
      if (waited % ANNOUNCEMENT_INTERVALS === 0) await announce(true);
      await tasks.pause(startedMs);
    }
  }
  await announce(false);
}
