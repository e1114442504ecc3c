// Runs before every test file, and records its CPU time. Unlike its duration, that hardly depends on the host's load.
import { readFileSync } from "node:fs";
import { afterAll, TestRunner } from "vitest";

declare module "vitest" {
  interface TaskMeta {
    /** It includes the file's imports and threads, and on Linux the child processes that have ended. */
    cpuMs?: number;
  }
}

const TICK_MS = 10;

function childrenMs(): number {
  if (process.platform !== "linux") return 0;
  const stat = readFileSync("/proc/self/stat", "utf8");
  // These are cutime and cstime. The name before them may contain spaces.
  const [user, system] = stat.slice(stat.lastIndexOf(")")).split(" ").slice(14);
  return (Number(user) + Number(system)) * TICK_MS;
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000 + childrenMs();
}

const { file } = TestRunner.getCurrentSuite();
const startMs = cpuMs();
afterAll(() => {
  file.meta.cpuMs = cpuMs() - startMs;
});
