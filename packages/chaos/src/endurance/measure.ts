/** Measures processes from the outside, through Linux's /proc, their files and their metrics. */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { cpuSecondsOf, memoryMib, type NodeSpec } from "@sherd/testkit";
import type { Counts, DiskUsage, ProcessUsage } from "./records.ts";

const MIB = 1024 * 1024;
const METRICS_MS_MAX = 120_000;
/** The first pattern that matches a file's relative path gives its kind. */
const FILE_KINDS = Object.entries({
  WAL: /^log\//,
  manifest: /^store\/.*MANIFEST-/,
  tables: /^store\/.*\.(ldb|sst)$/,
  "engine log": /^store\/.*\.log$/,
  "diagnostic logs": /^logs\//,
  segments: /^archive\/\d+\/log\/.*\.segment/,
  bases: /^archive\/\d+\/rows\/.*\.rows/,
});

export function processUsage(pid: number): ProcessUsage {
  return {
    residentBytes: memoryMib(pid, "VmRSS") * MIB,
    residentBytesMax: memoryMib(pid, "VmHWM") * MIB,
    descriptors: readdirSync(`/proc/${pid}/fd`).length,
    cpuSeconds: cpuSecondsOf([pid]),
    readBytes: Number(/^rchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]),
  };
}

export function diskUsage(root: string): DiskUsage {
  const files: Record<string, number> = {};
  const bytes: Record<string, number> = {};
  const visit = (path: string): void => {
    // Files and directories come and go while their process runs.
    const found = statSync(join(root, path), { throwIfNoEntry: false });
    if (found === undefined) return;
    const kind = found.isDirectory() ? "directories" : (FILE_KINDS.find(([, test]) => test.test(path))?.[0] ?? "other");
    files[kind] = (files[kind] ?? 0) + 1;
    bytes[kind] = (bytes[kind] ?? 0) + found.size;
    if (found.isDirectory()) for (const name of namesIn(join(root, path))) visit(join(path, name));
  };
  visit("");
  return { files, bytes };
}

function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw error;
  }
}

export async function metricsOf({ host, httpPort }: Pick<NodeSpec, "host" | "httpPort">): Promise<Counts> {
  // The node could close an idle connection just when the next request is sent.
  const options = { headers: { connection: "close" }, signal: AbortSignal.timeout(METRICS_MS_MAX) };
  const text = await (await fetch(`http://${host}:${httpPort}/metrics`, options)).text();
  const lines = [...text.matchAll(/^(?!\w+_bucket\{)(\w.*) (\S+)$/gm)];
  return Object.fromEntries(lines.map(([, name, value]) => [name as string, Number(value)]));
}
