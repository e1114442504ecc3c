import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { scaled } from "./packages/server/src/core/base/testing/scale.ts";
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

/**
 * Tests of real processes that assert durations. They run one file at a time, so that they do not slow each other down.
 */
const TIMED = ["test/e2e/{failover,peer-kill,start}.test.ts"];
/** CI runs these files (`npm run slow`), but `npm test` does not, so that it stays under 10 minutes. */
const SLOW_UNIT = [
  "packages/sim/src/mismatch/situations.test.ts",
  "packages/sim/src/**/{porcupine,power-loss,run,minimize,keyspace,stale-membership,snapshots,members,short-reads}.test.ts",
  "packages/sim/src/{blocked-clients,corruption}.test.ts",
  "packages/server/src/platform/leveldb/{compaction-policy,engine,reclaim,write-pacer}.test.ts",
  "packages/server/src/core/{raft/hostile,raft/properties,replication/cluster/controller}.test.ts",
  "packages/server/src/daemon/**/{host-agent,launcher,closing}.test.ts",
  "packages/server/src/core/**/{cold-collections,cold-work,extreme-numbers,large-sizes}.test.ts",
  "packages/server/src/core/execution/{commands/collections/differential,state-machine/values}.test.ts",
];
const SLOW_E2E = [
  "test/e2e/{databases,deploy,export-import,grpc-sessions,hanging-disk,io-faults,keyspace,large-pipelines}.test.ts",
  "test/e2e/{chaos-environment,clocks,migration,old-copy,operations,refusals,reshard,restart,tls,users,verify}.test.ts",
  "test/compat/redis-tools.test.ts",
  "test/e2e/{exceptions,restore}.test.ts",
];
/** Tests that take minutes or download packages. `npm run long` runs them. */
const LONG = "test/long/*.test.ts";
const LONG_TIMED = "test/long/kills.test.ts";
/**
 * These timeouts only catch stuck tests. They are generous because one sync can take half a second on a shared host.
 */
const LIMITS = { testTimeout: scaled(300_000), hookTimeout: 180_000 } as const;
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
    setupFiles: [source("scripts/seed-properties.ts"), source("scripts/equal-bytes.ts")],
    // Without the cache, each project would compile the same sources again.
    experimental: { fsModuleCache: true },
    // The default of one second is too short on a busy host.
    expect: { poll: { timeout: 20_000 } },
    reporters: [source("scripts/progress-reporter.ts"), source("scripts/closing-line-reporter.ts")],
    projects: [
      inProcess("unit", { include: ["packages/*/src/**/*.test.ts"], exclude: SLOW_UNIT }),
      inProcess("slow-unit", { include: SLOW_UNIT }),
      onProcesses("slow-e2e", 1, { include: SLOW_E2E }),
      onProcesses("e2e", 1, { include: ["test/**/*.test.ts"], exclude: [...TIMED, ...SLOW_E2E, LONG] }),
      onProcesses("e2e-timed", 2, { include: TIMED, maxWorkers: 1 }),
      onProcesses("long", 3, { include: [LONG], exclude: [LONG_TIMED] }),
      onProcesses("long-timed", 4, { include: [LONG_TIMED], maxWorkers: 1 }),
    ],
  },
});
