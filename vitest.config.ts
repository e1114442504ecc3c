import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { configDefaults, defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { scaled } from "./packages/server/src/core/base/testing/scale.ts";
import { TEST_V8_FLAGS } from "./packages/sim/src/v8-flags.ts";
import { renewingPool } from "./scripts/renewing-pool.ts";
import { aliases } from "./scripts/sources/aliases.mjs";

const source = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/**
 * Node imports these files itself, through the hooks in `scripts/sources`: all sources of the packages but the tests.
 * `vi.mock` has no effect on their imports, so the two files for which `suggest.test.ts` needs it are excepted.
 */
const NATIVE = [/\/packages\/[^/]+\/src\/.*(?<!\.test|cli\/program|completion\/suggest)\.ts$/, /\/scripts\/sources\//];

/** A project's number of workers would otherwise override the option `--maxWorkers`. */
const { maxWorkers } = parseArgs({ options: { maxWorkers: { type: "string" } }, strict: false }).values;
const workers = (byDefault: number): number | string => (typeof maxWorkers === "string" ? maxWorkers : byDefault);

// A file's name says its tier. `npm test` runs all files that are neither slow nor long.
/** These tests of real processes assert durations. They run one file at a time, so that they do not slow each other down. */
const TIMED = "**/*.timed.test.ts";
/** `npm run slow` and CI run these files. */
const SLOW = "**/*.slow.test.ts";
const TIMED_SLOW = "**/*.timed.slow.test.ts";
/** These tests take too long for CI, or download packages. `npm run long` runs them. */
const LONG = "test/long/*.test.ts";
const LONG_UNIT = "packages/*/src/**/*.long.test.ts";
/**
 * These timeouts only catch stuck tests. They are generous because one sync can take half a second on a shared host.
 */
const LIMITS = { testTimeout: scaled(600_000), hookTimeout: 300_000 } as const;
/**
 * There are more workers than CPUs, because these tests spend half of their time waiting for elections, timeouts and
 * disks.
 */
const PROCESSES_WORKERS = Math.ceil(1.5 * availableParallelism());
/**
 * From Node 22 on, threads and earlier releases share their compiled code through this variable, and so start sooner.
 * Node checks it against the source. Tests that measure time or memory start their nodes as users do.
 */
const COMPILE_CACHE = { NODE_COMPILE_CACHE: source("node_modules/.cache/compiled") };

/** Defines a project of unit tests. */
const inProcess = (name: string, files: TestProjectInlineConfiguration["test"]): TestProjectInlineConfiguration => ({
  extends: true,
  test: {
    name,
    testTimeout: scaled(120_000),
    pool: renewingPool,
    setupFiles: [source("scripts/weak-mocks.ts"), source("scripts/measure-memory.ts")],
    execArgv: [...TEST_V8_FLAGS],
    // By default vitest leaves one CPU unused.
    maxWorkers: workers(availableParallelism()),
    // Isolation would spend nearly half of the time on starting processes and importing modules. No test has global state.
    isolate: false,
    sequence: { groupOrder: 0 },
    ...files,
  },
});

/** Defines a project of tests that start real processes. Projects run one after another, by `groupOrder`. */
const onProcesses = (
  name: string,
  groupOrder: number,
  files: TestProjectInlineConfiguration["test"],
): TestProjectInlineConfiguration => ({
  extends: true,
  test: {
    name,
    ...LIMITS,
    pool: "forks",
    isolate: false,
    maxWorkers: workers(PROCESSES_WORKERS),
    sequence: { groupOrder },
    ...files,
  },
});

export default defineConfig({
  resolve: { alias: aliases },
  test: {
    globalSetup: [source("scripts/require-redis.ts")],
    // Tests must never reach the cluster that the developer's shell names.
    env: {
      SHERD_URL: "",
      SHERD_STANDBY_URL: "",
      SHERD_STANDBY_CA: "",
      SHERD_CLIENT_CA: "",
      SHERD_CLIENT_CERT: "",
      SHERD_CLIENT_KEY: "",
    },
    server: { deps: { external: NATIVE } },
    // In watch mode, vitest does not know which tests import a file that Node has loaded.
    forceRerunTriggers: [...configDefaults.forceRerunTriggers, "**/packages/*/src/**/!(*.test).ts"],
    setupFiles: [
      source("scripts/sources/register.mjs"),
      source("scripts/hide-test-variables.ts"),
      source("scripts/seed-properties.ts"),
      source("scripts/equal-bytes.ts"),
      source("scripts/measure-cpu.ts"),
    ],
    // The default of one second is too short on a busy host.
    expect: { poll: { timeout: 60_000 } },
    reporters: [source("scripts/progress-reporter.ts"), source("scripts/closing-line-reporter.ts")],
    projects: [
      inProcess("unit", { include: ["packages/*/src/**/*.test.ts"], exclude: [SLOW, LONG_UNIT] }),
      inProcess("slow-unit", { include: [`packages/*/src/${SLOW}`] }),
      inProcess("long-unit", { include: [LONG_UNIT] }),
      onProcesses("slow-e2e", 1, { include: [`test/${SLOW}`], exclude: [TIMED_SLOW], env: COMPILE_CACHE }),
      onProcesses("slow-timed", 2, { include: [`test/${TIMED_SLOW}`], maxWorkers: 1 }),
      onProcesses("e2e", 1, { include: ["test/**/*.test.ts"], exclude: [TIMED, SLOW, LONG], env: COMPILE_CACHE }),
      onProcesses("e2e-timed", 2, { include: [`test/e2e/${TIMED}`], maxWorkers: 1 }),
      onProcesses("long", 1, { include: [LONG], exclude: [TIMED] }),
      onProcesses("long-timed", 2, { include: [`test/long/${TIMED}`], maxWorkers: 1 }),
    ],
  },
});
