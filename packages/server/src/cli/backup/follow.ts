import { SherdError } from "../../core/base/index.ts";
import type { RespAddress } from "../../remote/address.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { timeText } from "../../terminal/output.ts";
import { openArchiver } from "../../transfer/jobs/archive.ts";
import { type Cluster, resolveCluster } from "../admin/address.ts";
import { Poll } from "../admin/poll.ts";
import { printRecord, type ReportOptions } from "../admin/report.ts";
import { addressOfAll } from "../copying/transfer.ts";
import { stoppable } from "../interrupt.ts";
import type { ConnectionOptions } from "../options/connection.ts";

export interface FollowOptions extends ConnectionOptions, ReportOptions {
  readonly keepDays: number;
  readonly newBase?: true;
  readonly users?: true;
}

const DAY_MS = 86_400_000;
const WAITING = { timeoutMs: Number.POSITIVE_INFINITY, intervalMs: 1_000, noticeIntervalMs: 10_000 };

/** Archives until a signal arrives. */
export async function backUpContinuously(location: string, options: FollowOptions): Promise<ExitCode> {
  const archive = await openArchiver(await waitForNode(resolveCluster(options, "reads")), location, {
    keepMs: options.keepDays * DAY_MS,
    users: options.users === true,
    newBase: options.newBase === true,
    notify(message) {
      const timeMs = Date.now();
      printRecord(options, { timeMs, message }, [`${timeText(timeMs)} ${message}`]);
    },
  });
  const stopper = new AbortController();
  await stoppable(
    () => stopper.abort(),
    () => archive(stopper.signal),
  );
  return EXIT.ok;
}

/** The archiver waits for a single node that is down, so it also waits if all nodes of a URL are. */
async function waitForNode(cluster: Cluster): Promise<RespAddress> {
  for (const poll = new Poll(WAITING); ; await poll.next()) {
    try {
      return await addressOfAll(cluster);
    } catch (error) {
      if (!(error instanceof SherdError && error.code === "SHERD_UNREACHABLE")) throw error;
      poll.notice(`waiting for the cluster: ${error.detail.trimEnd()}`);
    }
  }
}
