import type { ExitCode } from "../../terminal/exit-codes.ts";
import { timeText } from "../../terminal/output.ts";
import { openObjectStore } from "../../transfer/objects/index.ts";
import { promoteStandby } from "../../transfer/standby/index.ts";
import { resolveCluster, resolveSide } from "../admin/address.ts";
import { Reporter } from "../copying/report.ts";
import { addressOfAll, retryOptionsOf } from "../copying/transfer.ts";
import { stoppable } from "../interrupt.ts";
import type { PromoteOptions } from "./promote-options.ts";
import type { RestoreOptions } from "./restore-target.ts";

export async function promote(archive: string, options: RestoreOptions & PromoteOptions): Promise<ExitCode> {
  const [reporter, stopper] = [new Reporter(options), new AbortController()];
  const target = resolveCluster(options, "changes");
  const source =
    options.source === undefined ? undefined : resolveSide({ ...options, from: options.source }, "from", "--source");
  const job = {
    objects: options.withoutArchive === true ? undefined : await openObjectStore(archive),
    target: await addressOfAll(target),
    source: source && (await addressOfAll(source)),
    wanted: {
      users: (options.users ?? options.exactUsers) === true,
      exactUsers: options.exactUsers === true,
      settings: options.settings === true,
    },
    isForced: options.force === true,
    demotes: options.demote === true,
    retry: retryOptionsOf(options),
    monitor: reporter.monitor,
    signal: stopper.signal,
  };
  const result = await stoppable(
    () => stopper.abort(),
    () => promoteStandby(job),
  );
  const demotion = job.demotes ? ` ${source?.name} is demoted, and has closed its clients' connections.` : "";
  if (result.timeMs === undefined)
    return reporter.finish(
      true,
      { ...result, repeated: true },
      `${target.name} is promoted already, and accepts writes.${demotion}\n`,
    );
  const has = result.doubt === undefined ? "It has" : "Apart from the keys that may be wrong, it has";
  const data =
    source === undefined
      ? `${has} all writes up to ${timeText(result.timeMs)}. Later ones may be lost. Keep all clients away from the source.`
      : `${has} every acknowledged write of ${source.name}, which stays read-only.${demotion}`;
  return reporter.finish(
    true,
    { ...result, drained: source !== undefined },
    `${target.name} is promoted, and accepts writes. ${data}\n`,
  );
}
