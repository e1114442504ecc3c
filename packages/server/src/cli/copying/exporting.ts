import { Option } from "commander";
import { SherdError } from "../../core/base/index.ts";
import type { Compression, Store } from "../../transfer/data/index.ts";
import { resolveCluster } from "../admin/address.ts";
import { stoppable } from "../interrupt.ts";
import type { ConnectionOptions } from "../options/connection.ts";
import { addressOfAll, retryOptionsOf, type TransferOptions } from "./transfer.ts";

/* What `sherd export` and `sherd backup` have in common. */

export interface ExportingOptions extends ConnectionOptions, TransferOptions {
  readonly users?: true;
  readonly onlyThisAddress?: true;
  readonly compress?: Compression | "none";
}

/** These are treated like `-`. Otherwise the report would be appended to the export, and make it invalid. */
const STANDARD_OUTPUT_PATHS: readonly string[] = ["/dev/stdout", "/dev/fd/1", "/proc/self/fd/1"];

export const outputFile = (path: string): string => (STANDARD_OUTPUT_PATHS.includes(path) ? "-" : path);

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
    { ...(await addressOfAll(resolveCluster(options, "reads"))), isOnlyRoute: options.onlyThisAddress },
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
