/* Keeps `--start-over` from deleting the only current copy of the data. */
import { setTimeout as sleep } from "node:timers/promises";
import { STANDBY_CHECKPOINT_KEY } from "../../core/archive/index.ts";
import { clusterSettingsOf } from "../../core/replication/cluster/index.ts";
import { timeText } from "../../terminal/output.ts";
import { type Store, textOf } from "../data/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { FORCE_START_OVER, isCheckpointKey, mustBeEmpty } from "../replay/index.ts";
import { LastingFailure } from "./changes/index.ts";
import { newestStart } from "./mirror-start.ts";
import type { ArchiveMirror } from "./mirror-types.ts";
import { isMarkedPromoted } from "./promoted-mark.ts";
import { askTarget, currentMapOf } from "./target-checks.ts";

const POLL_MS = 200;

export interface StartOverOptions {
  readonly objects: ObjectStore;
  /** How long the archive may stand still. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly notify: (line: string) => void;
}

/** Throws if the target has keys, and they may be newer than the archive's. It changes nothing. */
export async function mustBeReplaceable(
  target: Store,
  mirror: ArchiveMirror,
  options: StartOverOptions,
): Promise<void> {
  const reason = await whyTargetMayBeNewer(target, mirror, options);
  if (reason === undefined) return;
  await mustBeEmpty(target, { only: undefined }, (key) => {
    const detail = `${target.name} has data, such as ${key}, and ${reason}.`;
    return new LastingFailure("SHERD_TARGET_NOT_EMPTY", detail, {
      advice:
        "Nothing was changed. Check that the archive is that of the site in use, and that the target is the other one.",
      lastResort: FORCE_START_OVER,
    });
  });
}

async function isEmpty(mirror: ArchiveMirror): Promise<boolean> {
  for await (const part of mirror.keys()) if (part.some(({ key }) => !isCheckpointKey(key))) return false;
  return true;
}

async function whyTargetMayBeNewer(
  target: Store,
  mirror: ArchiveMirror,
  options: StartOverOptions,
): Promise<string | undefined> {
  if (await isEmpty(mirror)) return "the archive's source has no keys";
  const role = await roleOf(target);
  if (role === "standby") return undefined;
  // The former source may have returned, and its archive then looks healthy.
  return role === "promoted" ? "has accepted writes since its promotion" : whySourceIsRetired(options);
}

/** A promoted cluster that a later switch has made read-only counts as `other`. */
async function roleOf(target: Store): Promise<"standby" | "promoted" | "other"> {
  if (target.topology.kind === "sherd") {
    const map = await currentMapOf(target);
    if (map.standby !== undefined) return "standby";
    return map.wasStandby === true && !clusterSettingsOf(map).readOnly ? "promoted" : "other";
  }
  // The checkpoint may be of any release, so it is not parsed.
  if (/"phase":"(loading|following)"/.test(textOf(await askTarget(target, "GET", STANDBY_CHECKPOINT_KEY))))
    return "standby";
  return (await isMarkedPromoted(target)) ? "promoted" : "other";
}

/** Returns a clause if a switch has fenced the source, or if it may be lost. A running archiver's time always advances. */
async function whySourceIsRetired({
  objects,
  timeoutMs,
  signal,
  notify,
}: StartOverOptions): Promise<string | undefined> {
  const untilMs = performance.now() + timeoutMs;
  for (let firstMs: number | undefined; ; await sleep(POLL_MS, undefined, { signal })) {
    const { timeline, last } = await newestStart(objects);
    const map = timeline.mapOf(last);
    if (clusterSettingsOf(map).readOnly && (map.standby === undefined || map.standby.isFenced === true))
      return "the archive's source is read-only";
    const endMs = Math.max(last.state.restorableToMs, (await timeline.head())?.restorableToMs ?? 0);
    if (firstMs === undefined) notify("waiting for the archive to grow, which shows that its source is running");
    firstMs ??= endMs;
    if (endMs > firstMs) return undefined;
    if (performance.now() >= untilMs) return `the archive ends at ${timeText(endMs)}, so its source may be lost`;
  }
}
