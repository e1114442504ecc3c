import { Glob, SherdError } from "../../core/base/index.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { type Progress, startProgress } from "../../terminal/progress.ts";
import * as data from "../../transfer/data/index.ts";
import type { ChoiceOptions } from "../../transfer/restore/choice.ts";
import { beginSettings, describeArchivedSettings } from "../../transfer/restore/settings.ts";
import { type ExistingOptions, existingOf } from "../copying/existing.ts";
import { mayHaveKeys, STANDARD_OUTPUT_PATHS, warnIfKept } from "../copying/exporting.ts";
import { importKeys, type ReadKeys } from "../copying/importing.ts";
import { retryOptionsOf, type TransferOptions } from "../copying/transfer.ts";
import { stoppable } from "../interrupt.ts";
import { type RespOptions, respAddress } from "../options/options.ts";
import { type Backup, findBackup, isFile, type UseKeys } from "./restore-source.ts";

export interface RestoreOptions extends RespOptions, ExistingOptions, TransferOptions, ChoiceOptions {
  readonly match?: readonly string[];
  readonly database?: number;
  readonly users?: true;
  readonly settings?: true;
  readonly output?: string;
}

const MISSING = "missing from this backup";

/** Picks the keys that the options ask for, and notes those whose TTL has passed. */
class Selection {
  matched = 0;
  readonly expired = new data.LeftOut();
  readonly isPartial: boolean;
  readonly #patterns: readonly Glob[] | undefined;
  readonly #options: RestoreOptions;

  constructor(options: RestoreOptions) {
    this.#options = options;
    this.#patterns = options.match?.map((pattern) => new Glob(Buffer.from(pattern).toString("latin1")));
    this.isPartial = options.match !== undefined || options.database !== undefined;
  }

  pick(records: readonly data.DataRecord[]): data.DataRecord[] {
    const nowMs = Date.now();
    return records.filter((record) => {
      const isPicked = this.#picks(record, nowMs);
      if (!isPicked) data.disposeValue(record.value);
      return isPicked;
    });
  }

  #picks({ database, key, expiresAtMs }: data.DataRecord, nowMs: number): boolean {
    if (database !== (this.#options.database ?? database)) return false;
    if (this.#patterns?.some((pattern) => pattern.matches(Buffer.from(key).toString("latin1"))) === false) return false;
    this.matched += 1;
    if (expiresAtMs === undefined || expiresAtMs > nowMs) return true;
    const isKept = this.#options.output !== undefined;
    this.expired.add({ database, key, reason: isKept ? "in the file, but an import skips them" : "not restored" });
    return isKept;
  }
}

interface Job {
  readonly backup: Backup;
  readonly options: RestoreOptions;
  readonly selection: Selection;
  readonly signal: AbortSignal;
  readonly startedMs: number;
  readonly print: (text: string) => void;
}

export async function restore(source: string, options: RestoreOptions): Promise<ExitCode> {
  const output = STANDARD_OUTPUT_PATHS.includes(options.output ?? "") ? data.STANDARD : options.output;
  const print = (text: string): void => void (output === data.STANDARD ? process.stderr : process.stdout).write(text);
  const [selection, stopper, startedMs] = [new Selection(options), new AbortController(), performance.now()];
  const { signal } = stopper;
  const job = { backup: await findBackup(source, options), options, selection, signal, startedMs, print };
  const stop = (): void => {
    // A write to standard output may block forever. Exiting also removes the scratch store.
    if (output === data.STANDARD) process.exit(EXIT.error);
    stopper.abort();
  };
  try {
    const code = await stoppable(stop, () => (output === undefined ? restoreToStore(job) : restoreToFile(job, output)));
    print(data.describeLeftOut(selection.expired, "expired since then"));
    if (selection.matched > 0) return code;
    print(`The backup has no ${selection.isPartial ? "matching " : ""}keys. --list shows the other times.\n`);
    // The newest state is empty after a wrong FLUSHALL, and after a replacement cluster has begun to archive.
    return selection.isPartial || (options.at ?? options.before) === undefined ? EXIT.no : code;
  } catch (error) {
    if (!signal.aborted) throw error;
    const advice = output === undefined ? " The keys that it has stored stay, and --skip-existing accepts them." : "";
    throw new SherdError("SHERD_INTERRUPTED", `The restore was stopped.${advice}`, { cause: error });
  }
}

/** A restore of some keys leaves the scripts and the function libraries alone. */
function withKeys<T>({ backup, selection, signal, print }: Job, body: UseKeys<T>): Promise<T> {
  print(`restoring ${backup.description}\n`);
  return backup.withKeys(signal, (read, origin, settings) =>
    body(
      (handlers) =>
        read({
          ...handlers,
          async take(records) {
            signal.throwIfAborted();
            await handlers.take(records);
          },
          takeExtras: (extras) => handlers.takeExtras(selection.isPartial ? { users: extras.users ?? [] } : extras),
        }),
      origin,
      settings,
    ),
  );
}

async function restoreToStore(job: Job): Promise<ExitCode> {
  const { options, selection, startedMs, print } = job;
  const store = await data.Store.open(respAddress(options), retryOptionsOf(options));
  job.signal.addEventListener("abort", () => store.destroy());
  try {
    if (options.settings === true) mustAllowSettings(job.backup, store);
    if (options.match === undefined && existingOf(options) === "compare") await mustBeEmpty(store, options.database);
    const select = selection.pick.bind(selection);
    return await withKeys(job, async (read, _origin, settings) => {
      const afterKeys = options.settings && settings && (await beginSettings(store, settings, print));
      const code = await importKeys({ name: "restore", store, options, startedMs, select, afterKeys }, read, MISSING);
      if (settings !== undefined && options.settings !== true && !selection.isPartial)
        print(describeArchivedSettings(settings));
      return code;
    });
  } finally {
    store.destroy();
  }
}

function mustAllowSettings(backup: Backup, store: data.Store): void {
  if (backup.isFile === true)
    throw new SherdError("SHERD_NOT_RESTORABLE", `${backup.description} has no settings.`, {
      advice: "Only a continuous backup has them. Choose one with --timeline, or leave out --settings.",
    });
  if (store.topology.kind !== "sherd")
    throw new SherdError("SHERD_NOT_RESTORABLE", `${store.name} is not a sherd cluster, so it has other settings.`, {
      advice: "Leave out --settings.",
    });
}

async function mustBeEmpty(store: data.Store, only: number | undefined): Promise<void> {
  const used = (await data.databasesToRead(store)).find((database) => database === (only ?? database));
  if (used !== undefined) throw new SherdError("SHERD_TARGET_NOT_EMPTY", `${store.name} has keys in database ${used}.`);
}

async function restoreToFile(job: Job, file: string): Promise<ExitCode> {
  const { options, selection, print } = job;
  if (options.replace !== true && file !== data.STANDARD && (await isFile(file)))
    throw new SherdError("SHERD_EXPORT_FILE", `${file} exists.`, { advice: "Choose another name, or pass --replace." });
  // An export has these lists after its keys, so they are complete by the time they are written.
  const [scripts, functions, users]: [Uint8Array[], Uint8Array[], string[]] = [[], [], []];
  const extras = { scripts, functions, users };
  let progress: Progress | undefined;
  let done = 0;
  const fill = async (read: ReadKeys, sink: data.Sink): Promise<void> => {
    const { leftOut, warnings = [] } = await read({
      onChecked(keys) {
        progress = startProgress("restore", keys);
      },
      async take(records) {
        await sink.take(selection.pick(records));
        done += records.length;
        progress?.update(done);
      },
      async takeExtras(more) {
        scripts.push(...(more.scripts ?? []));
        functions.push(...(more.functions ?? []));
        if (options.users === true) users.push(...(more.users ?? []));
      },
    });
    for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
    // Only the first of these keys are known by name, so the file could not say what it lacks.
    if (!leftOut.isEmpty)
      throw new SherdError(
        "SHERD_NOT_RESTORABLE",
        `${data.describeLeftOut(leftOut, MISSING)}Such a backup can only be restored into a cluster.`,
      );
  };
  const { keys, earlierKeptAs } = await withKeys(job, (read, origin) =>
    data
      .writeExport(file, (sink) => fill(read, sink), { extras: { ...origin, ...extras }, isPrivate: true, mayHaveKeys })
      .finally(() => progress?.stop()),
  );
  warnIfKept(earlierKeptAs);
  print(`restored ${data.countOfKeys(keys)} ${data.pace(keys, job.startedMs)}\n`);
  print(data.describeScripts({ texts: scripts }) + data.describeFunctions({ texts: functions }));
  if (options.users === true) print(data.describeUsers(users.length) || "The backup has no users.\n");
  return EXIT.ok;
}
