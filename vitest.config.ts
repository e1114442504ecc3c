import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { scaled } from "./packages/server/src/core/base/testing/scale.ts";
import { V8_FLAGS } from "./packages/sim/src/v8-flags.ts";
import { constantExports } from "./scripts/constant-exports.ts";
import { threadSources } from "./scripts/thread-sources.ts";

const source = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** Tests run the TypeScript sources, so that they never test a stale build. */
const alias = [
  { find: /^@sherd\/client\/protocol$/, replacement: source("packages/client/src/protocol/index.ts") },
  { find: /^@sherd\/client$/, replacement: source("packages/client/src/index.ts") },
  { find: /^sherd\/core\/(.*)$/, replacement: source("packages/server/src/core/$1/index.ts") },
  { find: /^sherd\/platform\/(.*)$/, replacement: source("packages/server/src/platform/$1/index.ts") },
  { find: /^@sherd\/sim\/(.*)$/, replacement: source("packages/sim/src/$1/index.ts") },
  { find: /^@sherd\/testkit$/, replacement: source("packages/testkit/src/index.ts") },
  { find: /^sherd$/, replacement: source("packages/server/src/index.ts") },
];

// A file's name says its tier. `npm test` runs all files that are neither slow nor long.
/** These tests of real processes assert durations. They run one file at a time, so that they do not slow each other down. */
const TIMED = "**/*.timed.test.ts";
/** `npm run slow` and CI run these files. */
const SLOW = "**/*.slow.test.ts";
const TIMED_SLOW = "**/*.timed.slow.test.ts";
/** These tests take minutes or download packages. `npm run long` runs them. */
const LONG = "test/long/*.test.ts";
/**
 * These timeouts only catch stuck tests. They are generous because one sync can take half a second on a shared host.
 */
const LIMITS = { testTimeout: scaled(600_000), hookTimeout: 300_000 } as const;
/**
 * There are more workers than CPUs, because these tests spend half of their time waiting for elections, timeouts and
 * disks.
 */
const PROCESSES_WORKERS = Math.ceil(1.5 * availableParallelism());

/** Defines a project of unit tests. */
const inProcess = (name: string, files: TestProjectInlineConfiguration["test"]): TestProjectInlineConfiguration => ({
  extends: true,
  test: {
    name,
    testTimeout: scaled(120_000),
    pool: "forks",
    execArgv: [...V8_FLAGS],
    // By default vitest leaves one CPU unused.
    maxWorkers: availableParallelism(),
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
    maxWorkers: PROCESSES_WORKERS,
    sequence: { groupOrder },
    ...files,
  },
});

export default defineConfig({
  plugins: [threadSources(), constantExports()],
  resolve: { alias },
  test: {
    globalSetup: [source("scripts/require-redis.ts")],
    // Tests must never reach the cluster that the developer's shell names.
    env: { SHERD_URL: "", SHERD_CLIENT_CA: "", SHERD_CLIENT_CERT: "", SHERD_CLIENT_KEY: "" },
    setupFiles: [source("scripts/seed-properties.ts"), source("scripts/equal-bytes.ts")],
    // Without the cache, each project would compile the same sources again.
    experimental: { fsModuleCache: true },
    // The default of one second is too short on a busy host.
    expect: { poll: { timeout: 60_000 } },
    reporters: [source("scripts/progress-reporter.ts"), source("scripts/closing-line-reporter.ts")],
    projects: [
      inProcess("unit", { include: ["packages/*/src/**/*.test.ts"], exclude: [SLOW] }),
      inProcess("slow-unit", { include: [`packages/*/src/${SLOW}`] }),
      onProcesses("slow-e2e", 1, { include: [`test/${SLOW}`], exclude: [TIMED_SLOW] }),
      onProcesses("slow-timed", 2, { include: [`test/${TIMED_SLOW}`], maxWorkers: 1 }),
      onProcesses("e2e", 1, { include: ["test/**/*.test.ts"], exclude: [TIMED, SLOW, LONG] }),
      onProcesses("e2e-timed", 2, { include: [`test/e2e/${TIMED}`], maxWorkers: 1 }),
      onProcesses("long", 3, { include: [LONG], exclude: [TIMED] }),
      onProcesses("long-timed", 4, { include: [`test/long/${TIMED}`], maxWorkers: 1 }),
    ],
  },
});
