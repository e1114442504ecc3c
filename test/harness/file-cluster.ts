import { RespConnection } from "@sherd/client";
import { beforeAll, beforeEach, expect } from "vitest";
import { TestCluster, type TestClusterOptions } from "./cluster.ts";

/** Starts one cluster for all tests of a file, and deletes all keys before each test. Call it outside of any test. */
export function clusterForFile(options: TestClusterOptions = {}): () => TestCluster {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.shared({ fixedLeaders: true, ...options });
    return () => cluster.dispose();
  });
  beforeEach(async () => {
    const [node] = cluster.file.nodes;
    const connection = await RespConnection.open({ host: node?.host as string, port: node?.respPort as number });
    expect(await connection.call(["FLUSHALL"])).toBe("OK");
    connection.close();
  });
  return () => cluster;
}
