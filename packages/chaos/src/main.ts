/**
 * npm run chaos: runs a cluster of real nodes under load, injects faults from a seeded schedule, and checks the
 * histories with the simulator's checkers. See docs/inside/chaos.md.
 *
 * Exit codes: 0 if all checks passed, 1 for a violation or a failed run, 2 for a usage error, 3 if a history
 * is undecided, 130 if interrupted.
 */
import { type ChaosOptions, parseOptions, USAGE } from "./options.ts";
import { minutesMax, report } from "./report.ts";
import { runChaos } from "./run.ts";

process.exitCode = await main();

async function main(): Promise<number> {
  let options: ChaosOptions;
  try {
    options = parseOptions(process.argv.slice(2));
  } catch (error) {
    console.error(`${(error as Error).message}\n${USAGE}`);
    return 2;
  }
  const interrupted = new AbortController();
  const interrupt = (): void => interrupted.abort();
  // Turn a crash into an interruption, so that the run still removes its network namespaces and mounts.
  let crash: unknown;
  process.on("uncaughtException", (error) => {
    crash ??= error;
    interrupt();
  });
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, interrupt);
  console.log(
    `seed ${options.seed}: ${options.minutes} minutes of faults; the run finishes within ${minutesMax(options.minutes)} minutes`,
  );
  const result = await runChaos(options, { print: (line) => console.log(line), signal: interrupted.signal });
  console.log(report(options, result).join("\n"));
  if (crash !== undefined) {
    console.error("The chaos test itself crashed:", crash);
    return 1;
  }
  if (result.interrupted) return 130;
  if (result.failure !== undefined) return 1;
  return result.verdicts?.undecided === 0 ? 0 : 3;
}
