import { arch, release, totalmem, type } from "node:os";
import { performance } from "node:perf_hooks";
import type { DebugCommand, ServerInfo } from "../../core/service/admin/index.ts";
import { memoryUsage } from "../../platform/memory.ts";
import { platformSecrets } from "../../platform/secrets.ts";

/** The settings that the node was started with. */
export interface ProcessSettings {
  readonly directory?: string;
  readonly debugCommand?: DebugCommand;
}

/** Implements `ServerInfo`, through which core reads this process' clocks, memory use and CPU time. */
export const processServerInfo = (version: string, settings: ProcessSettings = {}): ServerInfo => ({
  version,
  processId: process.pid,
  system: `${type()} ${release()} ${arch()}`,
  nodeVersion: process.versions.node,
  wallMs: () => Date.now(),
  uptimeMs: () => performance.now(),
  memory() {
    const { rss, heapUsed, external } = memoryUsage();
    return { residentBytes: rss, heapBytes: heapUsed + external };
  },
  memoryBytes: totalmem(),
  secrets: platformSecrets,
  cpu() {
    const { user, system } = process.cpuUsage();
    return { userSeconds: user / 1e6, systemSeconds: system / 1e6 };
  },
  directory: settings.directory ?? "",
  debugCommand: settings.debugCommand ?? "no",
  stall: (ms) => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms),
});
