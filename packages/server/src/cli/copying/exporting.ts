import { Option } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { startProgress } from "../../terminal/progress.ts";
import type {
  Compression,
  ExportFileOptions,
  ExportSource,
  Sink,
  Store,
  WrittenExport,
} from "../../transfer/data/index.ts";
import { stoppable } from "../interrupt.ts";
import { type RespOptions, respAddress } from "../options/options.ts";
import { retryOptionsOf, type TransferOptions, withProgress } from "./transfer.ts";

/* What `sherd export` and `sherd backup` have in common. */

export interface ExportingOptions extends RespOptions, TransferOptions {
  readonly users?: true;
  readonly onlyThisAddress?: true;
  readonly compress?: Compression | "none";
}

/** These are treated like `-`. Otherwise the report would be appended to the export, and make it invalid. */
export const STANDARD_OUTPUT_PATHS: readonly string[] = ["/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];

const METHODS: readonly (Compression | "none")[] = ["gzip", "zstd", "xz", "bzip2", "lz4", "none"];

export const compressOption = (description: string): Option =>
  new Option("--compress <method>", description).choices(METHODS);

export const usersOption = (): Option =>
  new Option("--users", "include the ACL users, with the hashes of their passwords");

/** Runs `body` with the store. With `cleansUp`, a signal makes `body` fail instead of ending the process. */
export async function withStore<T>(
  options: ExportingOptions,
  cleansUp: boolean,
  body: (store: Store) => Promise<T>,
): Promise<T> {
  const data = await import("../../transfer/data/index.ts");
  const store = await data.Store.open(
    { ...respAddress(options), isOnlyRoute: options.onlyThisAddress },
    retryOptionsOf(options),
  );
  let isInterrupted = false;
  const stop = (): void => {
    isInterrupted = true;
    store.destroy();
  };
  try {
    return await (cleansUp ? stoppable(stop, () => body(store)) : body(store));
  } catch (error) {
    throw isInterrupted ? new SherdError("SHERD_INTERRUPTED", "The export was stopped.", { cause: error }) : error;
  } finally {
    store.destroy();
  }
}

/** Runs `body` with a source. If its snapshot is lost and `mayRepeat` is set, `body` runs again with a new one. */
export async function withSource<T>(
  open: () => Promise<ExportSource>,
  mayRepeat: boolean,
  body: (source: ExportSource) => Promise<T>,
): Promise<T> {
  const { namingFile, SNAPSHOT_ATTEMPTS_MAX } = await import("../../transfer/data/index.ts");
  for (let attempt = 1; ; attempt += 1) {
    const source = await open();
    for (const mismatch of new Set(source.mismatches))
      process.stderr.write(
        `warning: this data may have wrong values: ${mismatch}. See \`sherd cluster verify --list\`.\n`,
      );
    try {
      return await body(source);
    } catch (error) {
      const isLost = error instanceof SherdError && error.code === "SHERD_SNAPSHOT_LOST";
      if (!isLost || !mayRepeat || attempt === SNAPSHOT_ATTEMPTS_MAX) throw error;
      process.stderr.write(`${error.detail} The export starts again.\n`);
    } finally {
      await namingFile("the temporary files of the export", () => source.close());
    }
  }
}

/** Writes the source to a file, and shows the progress. */
export async function writeSource(
  source: ExportSource,
  file: string,
  options: ExportFileOptions,
): Promise<WrittenExport> {
  const data = await import("../../transfer/data/index.ts");
  const progress = startProgress("export", source.total);
  const onBytes = (bytes: string | Uint8Array): void => {
    source.keepAlive?.();
    options.onBytes?.(bytes);
  };
  const fill = async (sink: Sink): Promise<void> => {
    data.mustCover(await source.read(withProgress(sink, progress)));
  };
  return data
    .writeExport(file, fill, {
      ...options,
      onBytes,
      extras: source.extras,
    })
    .finally(() => progress.stop());
}

/** Returns false only for an empty file, and for an export or RDB file without keys. It stops at the first keys. */
export async function mayHaveKeys(path: string): Promise<boolean> {
  const [data, rdb] = [await import("../../transfer/data/index.ts"), await import("../../transfer/rdb/index.ts")];
  if ((await data.filesAt(path).sizeOf(path)) === 0) return false;
  const found = new Error("the file has keys");
  const take = (): Promise<void> => Promise.reject(found);
  try {
    const input = await data.openInput(path);
    if (!rdb.isRedisFile(input)) {
      await data.readInput({ ...input, isRepeatable: false }, { take, onChecked() {}, async takeExtras() {} });
      return false;
    }
    const stream = new rdb.ByteStream(input.open());
    try {
      return !(await rdb.readRdb(stream, path, { take })).unsupported.isEmpty || (await stream.next()) !== undefined;
    } finally {
      await stream.close();
    }
  } catch (error) {
    if (error === found || error instanceof SherdError) return true;
    throw error;
  }
}

export function warnIfKept(earlierKeptAs: string | undefined): void {
  if (earlierKeptAs !== undefined)
    process.stderr.write(
      `warning: the export has no keys, so the file that it replaces is kept as ${earlierKeptAs}.\n`,
    );
}
