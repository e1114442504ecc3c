import { type Command, Option } from "commander";
import { SherdError } from "../core/base/index.ts";
import { type CheckPlan, checkData, type Difference, OwnKeys, runCheck } from "./check/index.ts";
import { EXIT, type ExitCode, runSubcommand } from "./exit.ts";
import { stoppable } from "./interrupt.ts";
import {
  addTargetOptions,
  freshSeed,
  integerIn,
  parsePort,
  parseSeed,
  type TargetAddress,
  type TargetOptions,
  targetAddress,
} from "./options.ts";
import { startProgress } from "./progress.ts";
import { describeAnswer, openTarget } from "./target/index.ts";

/** The dictionary lives in this process: about 300 bytes a key. */
const ITERATIONS_MAX = 10_000_000;

interface CheckOptions extends TargetOptions {
  readonly iterations: number;
  readonly seed?: number;
  readonly data?: string;
}

export function register(program: Command): void {
  addTargetOptions(program.command("check"))
    .description("compare every answer with a dictionary, on keys of its own; exit code 1 at the first difference")
    .option(
      "--iterations <number>",
      "puts at first, and then as many random operations",
      integerIn(1, ITERATIONS_MAX),
      10_000,
    )
    .option("--seed <number>", "repeats the operations of an earlier check (default: random)", parseSeed)
    .option("--data <directory>", "looks instead through the values on the disk of a node that does not run")
    // Accepted because scripts give them; the store may hold what it likes.
    .addOption(new Option("--resp-port <number>").argParser(parsePort).hideHelp())
    .addOption(new Option("--assume-empty").hideHelp())
    .action((options: CheckOptions) => runSubcommand(() => run(options)));
}

async function run(options: CheckOptions): Promise<ExitCode> {
  if (options.data === undefined) return check(options);
  return (await checkData(options.data)) ? EXIT.ok : EXIT.no;
}

async function check(options: CheckOptions): Promise<ExitCode> {
  const address = targetAddress(options);
  const plan: CheckPlan = { iterations: options.iterations, seed: options.seed ?? freshSeed() };
  // Not of the seed: an earlier check with the same one may have been killed before it removed its keys.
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
      process.stdout.write(describeDifference(difference, store, address, plan));
      return EXIT.no;
    }
    if (stopped) throw new SherdError("SHERD_INTERRUPTED", "The check was stopped; no difference until then.");
    const seconds = (performance.now() - startedMs) / 1000;
    const rate = Math.round(total / seconds).toLocaleString("en");
    process.stdout.write(
      `ok: ${total.toLocaleString("en")} answers agree with the dictionary (${seconds.toFixed(1)} s, ${rate} ops/s, one at a time, seed ${plan.seed})\n`,
    );
    return EXIT.ok;
  } finally {
    store.close();
  }
}

/** What cannot be removed is told: it takes room, and harms nobody. */
async function removeKeys(store: OwnKeys, prefix: string): Promise<void> {
  const failure = await store.removeAll();
  if (failure === undefined) return;
  process.stderr.write(`Keys that begin with ${prefix} could not all be removed: ${describeAnswer(failure)}\n`);
}

function describeDifference(difference: Difference, store: OwnKeys, address: TargetAddress, plan: CheckPlan): string {
  const { operation, action, key, expected, got } = difference;
  const which = `Operation ${operation} of ${plan.iterations * 2}`;
  const error = difference.unavailable
    ? new SherdError("SHERD_OPERATION_FAILED", `${which} found the store unavailable; \`sherd status\` shows why.`)
    : new SherdError("SHERD_CHECK_FAILED", `${which} was answered wrongly.`);
  return `${error.message}
  operation  ${action}
  key        ${store.nameOf(key)}
  expected   ${expected}
  got        ${got}
  repeat     sherd check --protocol ${address.protocol} --host ${address.host} --port ${address.port} --iterations ${plan.iterations} --seed ${plan.seed}
`;
}
