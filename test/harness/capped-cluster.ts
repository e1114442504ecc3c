/** A cluster with the smallest memory budget, whose nodes the kernel kills beyond the limit of a matching container. */
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { RespConnection, RespError } from "@sherd/client";
import { memoryMib, resetPeakMemory } from "@sherd/testkit";
import { expect, onTestFinished } from "vitest";
import { TestCluster } from "./cluster.ts";
import type { Line } from "./long-commands.ts";
import { startTestProxy } from "./proxy.ts";

const BUDGET_MIB = 384;
/** A container of this size gets that budget by default. Its limit also covers the page cache. */
export const CAP_MIB = 512;

/**
 * Creates a memory cgroup below this process's own, so that every outer limit still applies, and returns a command that
 * runs a program in it. Returns no command if the host does not permit that. The peak RSS is checked in any case.
 */
function cappedRunner(): string[] {
  const memberships = readFileSync("/proc/self/cgroup", "utf8");
  const v1 = /^\d+:memory:(.*)$/m.exec(memberships)?.[1];
  const [parent, limitFile] =
    v1 === undefined
      ? [`/sys/fs/cgroup${/^0::(.*)$/m.exec(memberships)?.[1]}`, "memory.max"]
      : [`/sys/fs/cgroup/memory${v1}`, "memory.limit_in_bytes"];
  let cgroup: string;
  try {
    cgroup = mkdtempSync(`${parent}/sherd-test-`);
  } catch (error) {
    if (!["EACCES", "EPERM", "EROFS", "ENOENT"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
    return [];
  }
  // These hooks run in reverse order, so the cluster's processes have ended by then.
  onTestFinished(() => rmdirSync(cgroup));
  if (!existsSync(`${cgroup}/${limitFile}`)) return [];
  writeFileSync(`${cgroup}/${limitFile}`, `${CAP_MIB * 1024 * 1024}`);
  return ["sh", "-c", 'echo $$ > "$0" && exec "$@"', `${cgroup}/cgroup.procs`];
}

export interface CappedCluster {
  /** The RESP port of the shard's leader, and the port of a proxy. */
  readonly ports: { readonly directly: number; readonly "through the proxy": number };
  /** Sends a pipeline, and expects no error. */
  readonly callAll: (commands: readonly Line[]) => Promise<unknown[]>;
  /** Waits for a write, and then checks that each node has lived within its budget, or `mibMax`, since the last call. */
  readonly expectWithinBudget: (what: string, mibMax?: number) => Promise<void>;
}

export async function startCappedCluster(nodes: number): Promise<CappedCluster> {
  const runners = Array.from({ length: nodes }, cappedRunner);
  if (runners[0]?.length === 0) console.warn("this host gives the test no memory cgroup, so only RSS is checked");
  const cluster = await TestCluster.start({
    nodes,
    shards: 1,
    preset: "redis",
    args: () => ["--memory-mib", `${BUDGET_MIB}`],
    runner: (name) => runners[Number(name.split("-")[1]) - 1] as string[],
  });
  const proxy = await startTestProxy(cluster);
  const { host, respPort } = cluster.node(await cluster.leaderOf(1));
  const admin = new RespConnection({ host, port: respPort, replyTimeoutMs: 120_000 });
  onTestFinished(() => admin.destroy());
  const callAll: CappedCluster["callAll"] = async (commands) => {
    const replies = await Promise.all(commands.map((command) => admin.call(command)));
    expect(replies.find((reply) => reply instanceof RespError)).toBeUndefined();
    return replies;
  };
  const expectWithinBudget = async (what: string, mibMax = BUDGET_MIB): Promise<void> => {
    await callAll([["set", "after", "1"]]);
    const peaks = cluster.names.map((name) => {
      expect(cluster.isRunning(name), `${name} runs after ${what}`).toBe(true);
      const { pid } = cluster.process(name);
      const peakMib = Math.round(memoryMib(pid, "VmHWM"));
      resetPeakMemory(pid);
      return peakMib;
    });
    console.log(`${peaks.join("/")} MiB: ${what}`);
    expect.soft(Math.max(...peaks), what).toBeLessThanOrEqual(mibMax);
  };
  return { ports: { directly: respPort, "through the proxy": proxy.port }, callAll, expectWithinBudget };
}
