import { SherdError } from "../../core/base/index.ts";
import { VERSION } from "../../daemon/version.ts";
import type { TargetAddress } from "../../remote/address.ts";
import { type KeyValueTarget, openTarget } from "../../remote/index.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { type Progress, startProgress } from "../../terminal/progress.ts";
import { stoppable } from "../interrupt.ts";
import { type LoadEvents, type LoadPlan, runLoad, type Stop } from "./load.ts";
import { formatReport, hostInfo, makeReport } from "./report.ts";

/** Opens a connection per worker, runs the load and prints the report. Returns `EXIT.no` if any operation failed. */
export async function benchLoad(
  address: TargetAddress,
  workers: number,
  plan: LoadPlan,
  json: boolean,
): Promise<ExitCode> {
  const machine = hostInfo();
  const targets: KeyValueTarget[] = [];
  let progress: Progress | undefined;
  try {
    for (let i = 0; i < workers; i += 1) targets.push(await openTarget(address));
    const startedAt = new Date().toISOString();
    const events: LoadEvents = {
      onPhase(phase, operations) {
        progress?.stop();
        progress = startProgress(phase, operations);
      },
      onProgress: (operations) => progress?.update(operations),
      onKeysLeft: (reply) => void process.stderr.write(`Some keys of this benchmark could not be removed: ${reply}\n`),
    };
    const stop: Stop = { asked: false, atMs: Number.POSITIVE_INFINITY };
    const ask = (): void => {
      stop.asked = true;
    };
    const result = await stoppable(ask, () => runLoad(targets, plan, events, stop));
    progress?.stop();
    if (stop.asked) throw new SherdError("SHERD_INTERRUPTED", "The benchmark was stopped.");
    const route = (targets[0] as KeyValueTarget).route;
    const report = makeReport(result, {
      version: VERSION,
      startedAt,
      machine,
      target: {
        protocol: address.protocol,
        host: address.host,
        port: address.port,
        tls: address.tls !== undefined,
        route,
      },
      workers,
      plan,
    });
    process.stdout.write(json ? `${JSON.stringify(report, null, 2)}\n` : formatReport(report));
    return report.errorCount === 0 ? EXIT.ok : EXIT.no;
  } finally {
    progress?.stop();
    for (const target of targets) target.close();
  }
}
