import { type Command, Option } from "commander";
import { SherdError } from "../../core/base/index.ts";
import type { RespAddress } from "../../remote/address.ts";
import type { RetryOptions } from "../../transfer/data/index.ts";
import type { Cluster } from "../admin/address.ts";
import { addJsonOption, type ReportOptions } from "../admin/report.ts";
import { integerIn } from "../options/options.ts";

/* What `sherd export`, `import` and `copy` have in common. */

export interface TransferOptions extends ReportOptions {
  readonly timeout: number;
}

/** Long enough for a node to restart, or for several failovers. */
const TIMEOUT_S = 60;
const TIMEOUT_S_MAX = 86_400;

export const addTransferOptions = (command: Command): Command =>
  addJsonOption(command).option(
    "--timeout <seconds>",
    "give up when a store is unavailable for this long",
    integerIn(1, TIMEOUT_S_MAX),
    TIMEOUT_S,
  );

export const skipUnsupportedOption = (when: string): Option =>
  new Option(
    "--skip-unsupported",
    `${when}leave out the values and commands that sherd does not support, instead of failing`,
  );

export const noSnapshotOption = (): Option =>
  new Option("--no-snapshot", "read the keys one by one, so that different keys may be from different moments");

export const allowReplicaOption = (): Option =>
  new Option("--allow-replica", "accept a replica of Redis or Valkey, although it may lack writes");

export const retryOptionsOf = ({ timeout }: TransferOptions): RetryOptions => ({
  timeoutMs: timeout * 1_000,
  notify: (line) => process.stderr.write(line),
});

/** Returns the address for a command that covers all databases. Many URLs end in /0 without meaning a restriction. */
export async function addressOfAll(cluster: Cluster): Promise<RespAddress> {
  const { database = 0, ...address } = await cluster.resp();
  if (database === 0) return address;
  throw new SherdError(
    "SHERD_CONFIG_INVALID",
    `The URL names database ${database}, but this command covers all databases.`,
    {
      advice:
        "Pass --url without the number. To choose a database, use `sherd restore --database`, or --from and --to of `sherd copy`.",
    },
  );
}
