import { type Command, Option } from "commander";
import { SherdError } from "../core/base/index.ts";
import { addressText, type TargetAddress } from "../remote/address.ts";
import { describeReply, openTarget } from "../remote/index.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { formatNumber } from "../terminal/output.ts";
import { startProgress } from "../terminal/progress.ts";
import { resolveCluster } from "./admin/address.ts";
import { addJsonOption, printReport, type ReportOptions } from "./admin/report.ts";
import { type CheckPlan, checkData, type Difference, OwnKeys, runCheck } from "./check/index.ts";
import { runSubcommand } from "./exit.ts";
import { stoppable } from "./interrupt.ts";
import { addConnectionOptions, type ConnectionOptions } from "./options/connection.ts";
import { freshSeed, integerIn, parseSeed } from "./options/options.ts";

/** Bounds memory: the reference model is kept in this process and takes about 300 bytes per key. */
const ITERATIONS_MAX = 10_000_000;

interface CheckOptions extends ConnectionOptions, ReportOptions {
  readonly iterations: number;
  readonly seed?: number;
  readonly data?: string;
}

export function register(program: Command): void {
  addJsonOption(addConnectionOptions(program.command("check"), "resp-or-grpc"))
    .description(
      "compare every reply with a reference model, without touching existing keys; exits with 1 at the first difference",
    )
    .option(
      "--iterations <number>",
      "number of initial puts, and of the random operations that follow",
      integerIn(1, ITERATIONS_MAX),
      10_000,
    )
    .option("--seed <number>", "repeat the operations of an earlier check (default: random)", parseSeed)
    .addOption(
      new Option(
        "--data <directory>",
        "instead, verify the values and the log in the data directory of a stopped node",
      ).conflicts("url"),
    )
    .action((options: CheckOptions) => runSubcommand(() => run(options)));
}

async function run(options: CheckOptions): Promise<ExitCode> {
  if (options.data === undefined) return check(options);
  const { checkLogs } = await import("../transfer/stopped/index.ts");
  const report = await checkData(options.data, checkLogs);
  printReport(options, report);
  return report.ok ? EXIT.ok : EXIT.no;
}

async function check(options: CheckOptions): Promise<ExitCode> {
  const address = await resolveCluster(options, "changes").target();
  const plan: CheckPlan = { iterations: options.iterations, seed: options.seed ?? freshSeed() };
  // The prefix does not depend on the seed, because a killed run with the same seed may have left its keys behind.
  const prefix = `sherd-check:${freshSeed().toString(36)}:`;
  const store = new OwnKeys(await openTarget(address), prefix);
  try {
    const total = plan.iterations * 2;
    const startedMs = performance.now();
    const progress = startProgress("check", total);
    let stopped = false;
    const stop = (): void => {
      stopped = true;
    };
    const difference = await stoppable(stop, async () => {
      try {
        return await runCheck(
          store,
          plan,
          (operations) => progress.update(operations),
          () => stopped,
        );
      } finally {
        progress.stop();
        await removeKeys(store, prefix);
      }
    });
    if (difference !== undefined) {
      const found = { ...difference, key: store.nameOf(difference.key) };
      printReport(options, { ok: false, ...plan, difference: found }, [describeDifference(found, address, plan)]);
      return EXIT.no;
    }
    if (stopped) throw new SherdError("SHERD_INTERRUPTED", "The check was stopped, and had found no difference.");
    const seconds = (performance.now() - startedMs) / 1000;
    const rate = formatNumber(Math.round(total / seconds));
    printReport(options, { ok: true, ...plan, operations: total, seconds }, [
      `ok: ${formatNumber(total)} replies match the reference model (${seconds.toFixed(1)} s, ${rate} ops/s, one at a time, seed ${plan.seed})`,
    ]);
    return EXIT.ok;
  } finally {
    store.close();
  }
}

/** A failure is only reported, because leftover keys take space but do no other harm. */
async function removeKeys(store: OwnKeys, prefix: string): Promise<void> {
  const failure = await store.removeAll();
  if (failure === undefined) return;
  process.stderr.write(`Some keys with the prefix ${prefix} could not be removed: ${describeReply(failure)}\n`);
}

function describeDifference(difference: Difference, address: TargetAddress, plan: CheckPlan): string {
  const { operation, action, key, expected, got } = difference;
  const which = `Operation ${operation} of ${plan.iterations * 2}`;
  const error = difference.unavailable
    ? new SherdError("SHERD_OPERATION_FAILED", `${which} found the store unavailable; \`sherd status\` shows why.`)
    : new SherdError("SHERD_CHECK_FAILED", `${which} got a wrong reply.`);
  // Only a URL can name a database.
  const where = address.database
    ? `--url sherd://${addressText(address)}/${address.database}`
    : `--host ${address.host} --port ${address.port}`;
  return `${error.message}
  operation  ${action}
  key        ${key}
  expected   ${expected}
  got        ${got}
  repeat     sherd check --protocol ${address.protocol} ${where} --iterations ${plan.iterations} --seed ${plan.seed}`;
}
