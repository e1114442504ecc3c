import { type Command, Option } from "commander";
import { KEY_BYTES_MAX, MIB } from "../core/base/index.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { resolveCluster } from "./admin/address.ts";
import { addJsonOption, type ReportOptions } from "./admin/report.ts";
import type { LoadPlan } from "./bench/index.ts";
import { PRESETS, type PresetName, type Workload } from "./bench/workload.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions, type ConnectionOptions } from "./options/connection.ts";
import { credentialsOf } from "./options/credentials.ts";
import {
  freshSeed,
  type IntegerRange,
  integerIn,
  type Mix,
  parseMix,
  parseSeed,
  rangeOption,
} from "./options/options.ts";
import { clientTls } from "./options/tls-options.ts";

/**
 * Each worker has its own connections, one per node if it routes by slot. More workers would exhaust ports and memory.
 */
const WORKERS_MAX = 4_096;
const ITERATIONS_MAX = 1_000_000_000;
const ITERATIONS_DEFAULT = 10_000;
/** Bounds a run without options. On a disk with slow syncs, the default number of operations would take minutes. */
const SECONDS_DEFAULT = 15;
const SECONDS_MAX = 86_400;
/** The number of commands that one connection may have in flight. */
const PIPELINE_MAX = 1_024;
const LOADED_KEYS_MAX = 100_000_000;
/** Shorter random keys would collide, so "fresh" keys would not be new. */
const KEY_BYTES_MIN = 8;

interface BenchOptions extends ConnectionOptions, ReportOptions {
  readonly preset: PresetName;
  readonly workers: number;
  readonly iterations?: number;
  readonly seconds?: number;
  readonly warmup?: number;
  readonly pipeline: number;
  readonly mix?: Mix;
  readonly keys?: number;
  readonly keyBytes: IntegerRange;
  readonly valueBytes: IntegerRange;
  readonly seed?: number;
  readonly failover?: true;
  readonly data?: string;
  readonly kills: number;
}

/** Every request in flight holds its value in memory. */
const VALUE_BYTES_MAX = 8 * MIB;

export function register(program: Command): void {
  addJsonOption(addConnectionOptions(program.command("bench"), "resp-or-grpc"))
    .description("measure throughput and latency, or failover time with --failover; existing keys are not touched")
    .option(
      "--workers <number>",
      "number of concurrent clients; each waits for its reply before it sends again",
      integerIn(1, WORKERS_MAX),
      5,
    )
    .option(
      "--iterations <number>",
      `measured operations per worker (default: ${ITERATIONS_DEFAULT}, limited to ${SECONDS_DEFAULT} s)`,
      integerIn(1, ITERATIONS_MAX),
    )
    .option("--seconds <number>", "measure for this long, or until --iterations are done", integerIn(1, SECONDS_MAX))
    .addOption(
      new Option("--preset <name>", "mix of operations and choice of keys")
        .choices(Object.keys(PRESETS))
        .default("hits"),
    )
    .option("--mix <weights>", "override the preset's mix, as in put=.5,get=.25,delete=.25", parseMix)
    .option(
      "--keys <number>",
      "override the preset's number of keys to load before measuring",
      integerIn(0, LOADED_KEYS_MAX),
    )
    .addOption(rangeOption("--key-bytes <range>", "key length", KEY_BYTES_MIN, KEY_BYTES_MAX, { min: 30, max: 50 }))
    .addOption(rangeOption("--value-bytes <range>", "value length", 0, VALUE_BYTES_MAX, { min: 60, max: 100 }))
    .option("--pipeline <number>", "number of operations that a worker sends at once", integerIn(1, PIPELINE_MAX), 1)
    .option(
      "--warmup <number>",
      "operations per worker before measuring (default: a tenth of the iterations, at most 1,000)",
      integerIn(0, ITERATIONS_MAX),
    )
    .option("--seed <number>", "repeat the operations of an earlier run (default: random)", parseSeed)
    .addOption(
      new Option(
        "--failover",
        "kill the leaders of a local cluster under load, and report how long writes stall",
      ).conflicts("url"),
    )
    .option("--data <directory>", "with --failover: the data directory of a running `sherd start`")
    .option("--kills <number>", "with --failover: the number of leaders to kill", integerIn(1, 10_000), 20)
    .action((options: BenchOptions, command: Command) => runSubcommand(() => bench(options, command)));
}

async function bench(options: BenchOptions, command: Command): Promise<ExitCode> {
  // The benchmark code is loaded lazily, so `--help` and usage errors do not wait for it.
  const { benchFailover, benchLoad } = await import("./bench/index.ts");
  if (options.failover === true) {
    if (options.data === undefined)
      return command.error("error: option '--failover' needs '--data <directory>'", { exitCode: EXIT.error });
    return benchFailover({
      data: options.data,
      kills: options.kills,
      tls: clientTls(options),
      credentials: credentialsOf(options),
      workers: options.workers,
      json: options.json === true,
    });
  }
  const address = await resolveCluster(options, "changes").target();
  return benchLoad(address, options.workers, planOf(options), options.json === true);
}

function planOf(options: BenchOptions): LoadPlan {
  const preset = PRESETS[options.preset];
  const workload: Workload = {
    mix: options.mix ?? preset.mix,
    keyChoice: preset.keyChoice,
    loadedKeys: options.keys ?? preset.loadedKeys,
    keyBytes: options.keyBytes,
    valueBytes: options.valueBytes,
  };
  const { pipeline, seconds } = options;
  const iterations = options.iterations ?? (seconds === undefined ? ITERATIONS_DEFAULT : ITERATIONS_MAX);
  const limitSeconds = seconds ?? (options.iterations === undefined ? SECONDS_DEFAULT : undefined);
  const limitMs = limitSeconds === undefined ? undefined : limitSeconds * 1000;
  const warmup = options.warmup ?? Math.min(1_000, Math.ceil(iterations / 10));
  return { workload, iterations, warmup, pipeline, seed: options.seed ?? freshSeed(), limitMs };
}
