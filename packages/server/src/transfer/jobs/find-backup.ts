import { statSync } from "node:fs";
import { SherdError } from "../../core/base/index.ts";
import { timeText } from "../../terminal/output.ts";
import { Catalog } from "../archive/index.ts";
import * as data from "../data/index.ts";
import { fileSource, type Monitor, openedSource, type TransferSource, withSource } from "../driver/index.ts";
import { isObjectUrl, openObjectStore, parseObjectUrl } from "../objects/index.ts";
import { isRedisFile } from "../rdb/index.ts";
import { type ArchiveChoice, type ChoiceOptions, choose, describeDoubts, type Restorable } from "../restore/choice.ts";
import { openReplay } from "../restore/index.ts";
import type { Configuration } from "../restore/settings.ts";
import { describeOlderTimelines } from "../restore/timelines.ts";

/** Only an archive has `settings`. */
export type UseKeys<T> = (source: TransferSource, settings?: Configuration) => Promise<T>;

/** The state that a restore has chosen, in an archive or in a file. */
export interface Backup {
  readonly description: string;
  readonly place: { readonly path: string } | { readonly timeline: string; readonly timeMs: number };
  /** Checks or replays the backup, and then lets `body` read its keys once. */
  withKeys<T>(signal: AbortSignal, body: UseKeys<T>): Promise<T>;
}

const EXPORT_NAME = /\.jsonl(\.\w+)*$/;

/** Whether a regular file or an object has this name. */
export function isFile(path: string): Promise<boolean> {
  return data.namingFile(path, async () => {
    if (!isObjectUrl(path)) return statSync(path, { throwIfNoEntry: false })?.isFile() === true;
    return /[^/]$/.test(parseObjectUrl(path).key) && (await data.filesAt(path).sizeOf(path)) !== undefined;
  });
}

/** Returns undefined if the location is one file. */
async function survey(location: string): Promise<(Restorable & { readonly catalog: Catalog }) | undefined> {
  // A policy may allow only a prefix or only an object, so the more likely one is tried first.
  if ((!isObjectUrl(location) || EXPORT_NAME.test(location)) && (await isFile(location))) return undefined;
  const paths = await data.namingFile(location, () => data.backups.backupsIn(location));
  const catalog = await Catalog.open(await openObjectStore(location));
  if (paths.length === 0 && catalog.isEmpty && (await isFile(location))) return undefined;
  const backups = paths.map((path) => ({ path, timeMs: data.backups.timeOfBackup(path) }));
  return { location, catalog, backups, spans: await catalog.spans() };
}

const onlyOneState = (file: string): SherdError =>
  new SherdError("SHERD_NOT_RESTORABLE", `${file} is one file, so it has no times to choose from.`, {
    advice: "Name the destination of `sherd backup`, or leave out --list, --at, --before and --timeline.",
  });

export interface Listing extends Restorable {
  readonly isArchive: boolean;
  /** Lines about the timelines that may have writes which later ones lack. */
  readonly note: string;
}

export async function listBackups(location: string): Promise<Listing> {
  const found = await survey(location);
  if (found === undefined) throw onlyOneState(location);
  const { catalog, ...restorable } = found;
  return { ...restorable, isArchive: !catalog.isEmpty, note: describeOlderTimelines(catalog, found.spans) };
}

export async function findBackup(location: string, options: ChoiceOptions, monitor: Monitor): Promise<Backup> {
  const found = await survey(location);
  const wantsNewest = (options.at ?? options.before ?? options.timeline) === undefined;
  if (found === undefined) {
    if (!wantsNewest) throw onlyOneState(location);
    return fileBackup(location);
  }
  const { whyNotLater } = found.catalog;
  if (wantsNewest && whyNotLater !== undefined)
    throw new SherdError(
      "SHERD_NOT_RESTORABLE",
      `The end of the archive cannot be restored, because ${whyNotLater}. Choose another time with --at.`,
    );
  const choice = choose(found, options);
  const upToChoice =
    "span" in choice
      ? found.spans.slice(0, found.spans.indexOf(choice.span) + 1)
      : found.spans.filter(({ fromMs }) => fromMs <= choice.timeMs);
  monitor.warn(describeOlderTimelines(found.catalog, upToChoice));
  return "path" in choice ? fileBackup(choice.path) : archivedBackup(found.catalog, choice, monitor);
}

function fileBackup(path: string): Backup {
  const withKeys: Backup["withKeys"] = async (_signal, body) => {
    await data.backups.checkChecksum(path);
    const input = await data.openInput(path);
    if (!isRedisFile(input)) return body(fileSource(input, await data.originOf(input)));
    // Leaving the loop closes the input.
    for await (const _ of input.open()) break;
    throw new SherdError("SHERD_NOT_RESTORABLE", `${path} is an RDB file or an append-only file.`, {
      advice: "Load it with `sherd import`.",
    });
  };
  return { description: path, place: { path }, withKeys };
}

export function archivedBackup(catalog: Catalog, { span, point }: ArchiveChoice, monitor: Monitor): Backup {
  const { warn, startProgress } = monitor;
  const timeMs = "atMs" in point ? point.atMs : point.before.timeMs;
  return {
    description: `the state ${"atMs" in point ? "" : `before the ${point.before.command} `}of ${timeText(timeMs)}`,
    place: { timeline: span.timeline, timeMs },
    async withKeys(signal, body) {
      warn(describeDoubts(span, point).join(""));
      const input = await catalog.replayInput(span.timeline, point);
      const open = () => openReplay(input, { users: true, isInterrupted: () => signal.aborted, startProgress });
      return withSource(open, { mayRepeat: false, warn }, (source) => {
        warn(data.describeSuspension(source.extras.expirySuspended ?? []));
        return body(replayedSource(source), input.map);
      });
    },
  };
}

/** Like a file, an archive reports the keys that it lacks at its end. */
function replayedSource(source: data.ExportSource): TransferSource {
  const opened = openedSource(source);
  return {
    ...opened,
    async read(handlers) {
      const leftOut = new data.LeftOut();
      await opened.read({ ...handlers, leaveOut: async (key) => leftOut.add(key) });
      return { leftOut };
    },
  };
}
