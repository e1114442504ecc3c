import { statSync } from "node:fs";
import { SherdError } from "../../core/base/index.ts";
import { type ClusterSettings, clusterSettingsOf } from "../../core/replication/cluster/index.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { timeText } from "../../terminal/output.ts";
import { startProgress } from "../../terminal/progress.ts";
import { Catalog } from "../../transfer/archive/index.ts";
import * as data from "../../transfer/data/index.ts";
import { isObjectUrl, openObjectStore, parseObjectUrl } from "../../transfer/objects/index.ts";
import { isRedisFile } from "../../transfer/rdb/index.ts";
import {
  type ArchiveChoice,
  type ChoiceOptions,
  choose,
  describeDoubts,
  describeRestorable,
  type Restorable,
} from "../../transfer/restore/choice.ts";
import { openReplay } from "../../transfer/restore/index.ts";
import { describeOlderTimelines } from "../../transfer/restore/timelines.ts";
import { withSource } from "../copying/exporting.ts";
import type { ReadKeys } from "../copying/importing.ts";

/** Only an archive has `settings`. */
export type UseKeys<T> = (read: ReadKeys, origin: data.Origin, settings?: ClusterSettings) => Promise<T>;

/** The state that a restore has chosen, in an archive or in a file. */
export interface Backup {
  readonly description: string;
  readonly isFile?: true;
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

export async function list(location: string): Promise<ExitCode> {
  const found = await survey(location);
  if (found === undefined) throw onlyOneState(location);
  const text = describeRestorable(found);
  process.stdout.write(text || `${location} has no ${found.catalog.isEmpty ? "backups" : "restorable time yet"}.\n`);
  process.stderr.write(describeOlderTimelines(found.catalog, found.spans));
  if (text !== "") process.stderr.write("This list is not checked for damage. `sherd backup --verify` does that.\n");
  return text === "" ? EXIT.no : EXIT.ok;
}

export async function findBackup(location: string, options: ChoiceOptions): Promise<Backup> {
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
  process.stderr.write(describeOlderTimelines(found.catalog, upToChoice));
  return "path" in choice ? fileBackup(choice.path) : archivedBackup(found.catalog, choice);
}

function fileBackup(path: string): Backup {
  const withKeys: Backup["withKeys"] = async (_signal, body) => {
    await data.backups.checkChecksum(path);
    const input = await data.openInput(path);
    if (!isRedisFile(input))
      return body((handlers) => data.readInput(input, handlers), (await data.originOf(input)) ?? {});
    // Leaving the loop closes the input.
    for await (const _ of input.open()) break;
    throw new SherdError("SHERD_NOT_RESTORABLE", `${path} is an RDB file or an append-only file.`, {
      advice: "Load it with `sherd import`.",
    });
  };
  return { description: path, isFile: true, withKeys };
}

export function archivedBackup(catalog: Catalog, { span, point }: ArchiveChoice): Backup {
  const timeMs = "atMs" in point ? point.atMs : point.before.timeMs;
  return {
    description: `the state ${"atMs" in point ? "" : `before the ${point.before.command} `}of ${timeText(timeMs)}`,
    async withKeys(signal, body) {
      process.stderr.write(describeDoubts(span, point).join(""));
      const input = await catalog.replayInput(span.timeline, point);
      const open = () => openReplay(input, { users: true, isInterrupted: () => signal.aborted, startProgress });
      return withSource(open, false, (source) =>
        body((handlers) => readSource(source, handlers), source.extras, clusterSettingsOf(input.map)),
      );
    },
  };
}

async function readSource(source: data.ExportSource, handlers: data.ExportHandlers): Promise<data.ExportSummary> {
  const summary = { keys: 0, leftOut: new data.LeftOut() };
  process.stderr.write(data.describeSuspension(source.extras.expirySuspended ?? []));
  if (source.total !== undefined) handlers.onChecked(source.total);
  const coverage = await source.read({
    take(records) {
      summary.keys += records.length;
      return handlers.take(records);
    },
    leaveOut: async (key) => summary.leftOut.add(key),
  });
  data.mustCover(coverage);
  await handlers.takeExtras(source.extras);
  return summary;
}
