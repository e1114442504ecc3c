import { SherdError } from "../../core/base/index.ts";
import * as data from "../data/index.ts";
import {
  fileSink,
  type Monitor,
  mayHaveKeys,
  openedSource,
  type TransferReport,
  transfer,
  withSource,
} from "../driver/index.ts";

type FileOptions = Omit<data.ExportFileOptions, "extras">;

/** Exports a running store. */
export async function exportStore(
  store: data.Store,
  file: string,
  options: FileOptions & data.SourceOptions,
  monitor: Monitor,
): Promise<TransferReport> {
  // The SCAN of Redis may return a key twice, and no server loads a file that has a key twice.
  if (options.format !== undefined && store.topology.kind !== "sherd")
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      `${store.name} is not a sherd node. Get its RDB file with \`redis-cli --rdb\`.`,
    );
  return exportSource(() => data.openSource(store, options), file, options, monitor);
}

/** Starts again if the snapshot is lost, unless the output is a stream. */
export async function exportSource(
  open: () => Promise<data.ExportSource>,
  file: string,
  options: FileOptions,
  monitor: Monitor,
): Promise<TransferReport> {
  const mayRepeat = await data.namingFile(file, async () => data.isReplaceable(file));
  return withSource(open, { mayRepeat, warn: monitor.warn }, (source) =>
    writeSource(source, file, { ...options, mayHaveKeys }, monitor),
  );
}

/** Writes all that the source has. It has users only if it was opened with them. */
export function writeSource(
  source: data.ExportSource,
  file: string,
  options: FileOptions,
  monitor: Monitor,
): Promise<TransferReport> {
  const onBytes = (bytes: string | Uint8Array): void => {
    source.keepAlive?.();
    options.onBytes?.(bytes);
  };
  const isDoubtful = (source.mismatches?.length ?? 0) > 0;
  return transfer(openedSource(source), { users: true }, fileSink(file, { ...options, onBytes, isDoubtful }), {
    monitor,
    label: "export",
  });
}
