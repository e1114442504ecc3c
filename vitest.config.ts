import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { threadSources } from "./scripts/thread-sources.ts";

const source = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

/** Tests run the TypeScript sources, so that a stale build can never pass for the code under test. */
const alias = [
  { find: /^@sherd\/client\/protocol$/, replacement: source("packages/client/src/protocol/index.ts") },
  { find: /^@sherd\/client$/, replacement: source("packages/client/src/index.ts") },
  { find: /^sherd\/core\/(.*)$/, replacement: source("packages/server/src/core/$1/index.ts") },
  { find: /^sherd\/platform\/(.*)$/, replacement: source("packages/server/src/platform/$1/index.ts") },
  { find: /^@sherd\/sim\/(.*)$/, replacement: source("packages/sim/src/$1/index.ts") },
  { find: /^@sherd\/testkit$/, replacement: source("packages/testkit/src/index.ts") },
  { find: /^sherd$/, replacement: source("packages/server/src/index.ts") },
];

/** Scenarios on real processes that hold them to a time. One file at a time, or they measure each other. */
const TIMED = ["test/e2e/{failover,peer-kill,start}.test.ts"];
/** What takes minutes, or packages of other languages: `npm run long`. */
const LONG = "test/long/*.test.ts";
const LONG_TIMED = "test/long/kills.test.ts";
/** The limits are for tests that are stuck. A shared machine's disk may take half a second for a sync; that is no failure. */
const LIMITS = { testTimeout: 300_000, hookTimeout: 180_000 } as const;
/** Half of the time goes by in waiting: for elections, time-outs and disks. */
const PROCESSES_WORKERS = Math.ceil(1.5 * availableParallelism());
/**
 * On a shared CI machine a process may stall for longer than a test can wait, so tests of real processes are retried there.
 * The reporter names each test that needed a retry. Unit tests, and all tests outside CI, get one attempt.
 */
const PROCESSES_RETRIES = process.env["CI"] === "true" ? 2 : 0;

/** Tests of real processes. Groups run one after the other. */
const onProcesses = (
  name: string,
  groupOrder: number,
  files: TestProjectInlineConfiguration["test"],
): TestProjectInlineConfiguration => ({
  extends: true,
  test: {
    name,
    ...LIMITS,
    retry: PROCESSES_RETRIES,
    pool: "forks",
    isolate: false,
    maxWorkers: PROCESSES_WORKERS,
    sequence: { groupOrder },
    ...files,
  },
});

export default defineConfig({
  plugins: [threadSources()],
  resolve: { alias },
  test: {
    globalSetup: [source("scripts/require-redis.ts")],
    setupFiles: [source("scripts/seed-properties.ts")],
    // A second, by default: on a machine that is busy, what a test waits for may take longer.
    expect: { poll: { timeout: 20_000 } },
    reporters: [source("scripts/progress-reporter.ts"), source("scripts/closing-line-reporter.ts")],
    projects: [
      {
        extends: true,
        test: {
          name: "unit",
          include: ["packages/*/src/**/*.test.ts"],
          testTimeout: 120_000,
          pool: "forks",
          // By default vitest leaves one processor to itself.
          maxWorkers: availableParallelism(),
          // Nearly half of the time would go into a new process and the imports of each file. Nothing keeps global state.
          isolate: false,
          sequence: { groupOrder: 0 },
        },
      },
      onProcesses("e2e", 1, { include: ["test/**/*.test.ts"], exclude: [...TIMED, LONG] }),
      onProcesses("e2e-timed", 2, { include: TIMED, maxWorkers: 1 }),
      onProcesses("long", 3, { include: [LONG], exclude: [LONG_TIMED] }),
      onProcesses("long-timed", 4, { include: [LONG_TIMED], maxWorkers: 1 }),
    ],
  },
});
