import { sherd } from "@sherd/testkit";
import { expect } from "vitest";
import type { TestCluster } from "./cluster.ts";

/** Runs `sherd cluster verify` through the first node. */
export const verify = (cluster: TestCluster, ...args: readonly string[]): ReturnType<typeof sherd> =>
  sherd("cluster", "verify", "--http-port", `${cluster.firstNode.httpPort}`, ...args);

/** All nodes must be running. */
export async function expectEqualReplicas(cluster: TestCluster): Promise<void> {
  const { code, output } = await verify(cluster);
  expect(code, output).toBe(0);
}
