import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ProcessCluster } from "@sherd/testkit";
import { type Flavor, RedisServers } from "../redis/servers.ts";
import { withCluster } from "../with-cluster.ts";
import type { EtcdCluster } from "./etcd.ts";
import type { BySystem, System } from "./results.ts";
import type { Plan, Runner } from "./rounds.ts";

/** Starts servers in a temporary directory, runs `use` with them, and removes them. */
export async function using<Servers extends { stop(): Promise<void> }, Result>(
  start: (data: string) => Promise<Servers>,
  use: (servers: Servers) => Promise<Result>,
): Promise<Result> {
  const data = mkdtempSync(join(tmpdir(), "sherd-bench-"));
  try {
    const servers = await start(data);
    try {
      return await use(servers);
    } finally {
      await servers.stop();
    }
  } finally {
    rmSync(data, { recursive: true, force: true });
  }
}

/** A system as a plain client sees it. */
export interface Target {
  readonly system: System;
  readonly port: number;
  readonly processIds: readonly number[];
  readonly cluster?: ProcessCluster;
  readonly etcd?: EtcdCluster;
}

/** Starts a system, runs `use` with it, and removes it. */
export type Starter = <Result>(use: (target: Target) => Promise<Result>) => Promise<Result>;

const sherd =
  (system: System, options: Parameters<typeof withCluster>[0]): Starter =>
  (use) =>
    withCluster(options, (cluster) =>
      use({ system, port: cluster.firstNode.respPort, processIds: cluster.pids, cluster }),
    );

export const peer =
  (system: Flavor, layout: "single" | "replicated" | "cluster"): Starter =>
  (use) =>
    using(
      (data) => RedisServers[layout](system, data),
      (servers) => use({ system, port: servers.port, processIds: servers.processIds() }),
    );

/** These systems keep all keys in one place. */
export const UNSHARDED: readonly Starter[] = [
  sherd("oneShard", { shards: 1, preset: "redis" }),
  peer("valkey", "single"),
  peer("kvrocks", "single"),
];

/** Runs `use` with sherd, which comes first, and with either the plan's other build or `others`. */
export function withTargets<Result>(
  { beside, shards = 5 }: Plan & { readonly shards?: number },
  others: readonly Starter[],
  use: (targets: readonly [Target, ...Target[]]) => Promise<Result>,
): Promise<Result> {
  const start = ([next, ...rest]: readonly Starter[], started: readonly Target[]): Promise<Result> =>
    next === undefined
      ? sherd("sherd", { shards })((own) => use([own, ...started]))
      : next((target) => start(rest, [...started, target]));
  return start(beside === undefined ? others : [sherd("other", { shards, cli: beside.cli })], []);
}

/** The port at which a cluster client starts. */
export const routedPortOf = ({ port, cluster }: Target): number => cluster?.firstNode.clusterPort ?? port;

export const runnersOf = <Own extends Target>(
  targets: readonly Own[],
  runnerOf: (target: Own) => Omit<Runner, "processIds">,
): BySystem<Runner> =>
  Object.fromEntries(targets.map((target) => [target.system, { processIds: target.processIds, ...runnerOf(target) }]));
