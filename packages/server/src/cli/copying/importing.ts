import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { startProgress } from "../../terminal/progress.ts";
import type { DataRecord, ExportHandlers, ExportSummary, Store, StoredScripts } from "../../transfer/data/index.ts";
import { type ExistingOptions, existingOf } from "./existing.ts";

/* What `sherd import` and `sherd restore` have in common. */

export type ReadKeys = (handlers: ExportHandlers) => Promise<ExportSummary>;

export interface ImportJob {
  readonly name: "import" | "restore";
  readonly store: Store;
  readonly options: ExistingOptions & { readonly users?: true };
  readonly startedMs: number;
  /** Returns the records to store, and disposes of the values of the others. */
  readonly select?: (records: readonly DataRecord[]) => readonly DataRecord[];
  /** Runs before the users are stored, which may end the access to the store. */
  readonly afterKeys?: (() => Promise<void>) | undefined;
}

const WORDS = { import: { done: "imported", source: "file" }, restore: { done: "restored", source: "backup" } };

/** `label` describes the keys that `read` reports as left out. */
export async function importKeys(
  { name, store, options, startedMs, select = (records) => records, afterKeys }: ImportJob,
  read: ReadKeys,
  label: string,
): Promise<ExitCode> {
  const [data, replay] = [await import("../../transfer/data/index.ts"), await import("../../transfer/replay/index.ts")];
  let progress = startProgress(name, undefined);
  try {
    const writer = await data.Writer.open(store, existingOf(options));
    let [done, selected] = [0, 0];
    let scripts: StoredScripts = { texts: [] };
    const [libraries, users]: [Uint8Array[], string[]] = [[], []];
    const { leftOut, warnings = [] } = await read({
      onChecked(keys) {
        progress.stop();
        progress = startProgress(name, keys);
      },
      async take(records) {
        const picked = select(records);
        selected += picked.length;
        await writer.take(picked.filter((record) => !replay.isSuspendedCheckpoint(record)));
        done += records.length;
        progress.update(done);
      },
      async takeExtras(extras) {
        libraries.push(...(extras.functions ?? []));
        users.push(...(extras.users ?? []));
        const stored = await data.storeScripts(store, { texts: extras.scripts ?? [] });
        scripts = { ...scripts, ...stored, texts: [...scripts.texts, ...stored.texts] };
      },
    });
    await writer.end();
    progress.stop();
    for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
    const functions = await data.storeFunctions(store, { texts: libraries }, options.replace === true);
    await afterKeys?.();
    if (options.users === true) await data.storeUsers(store, users);
    const { written } = writer;
    let report = `${WORDS[name].done} ${data.countOfKeys(written.stored)} ${data.pace(selected, startedMs)}\n`;
    report += data.describeScripts(scripts) + data.describeFunctions(functions) + data.describeWritten(written);
    if (options.users === true)
      report += data.describeUsers(users.length) || `The ${WORDS[name].source} has no users.\n`;
    else if (users.length > 0) report += `The ${WORDS[name].source} also has ACL users, which --users ${name}s.\n`;
    process.stdout.write(report + data.describeLeftOut(leftOut, label));
    const differs = existingOf(options) === "compare" && (functions.differing?.length ?? 0) > 0;
    const lacksFunctions = differs || functions.refusal !== undefined;
    return data.isComplete(written) && leftOut.isEmpty && !lacksFunctions ? EXIT.ok : EXIT.no;
  } finally {
    progress.stop();
  }
}
