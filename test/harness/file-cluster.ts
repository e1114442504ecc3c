import { RespConnection } from "@sherd/client";
import { beforeAll, beforeEach } from "vitest";
import { TestCluster, type TestClusterOptions } from "./cluster.ts";
import { ask } from "./contents.ts";

/**
 * Starts one cluster for all tests of a file, and resets its keys, scripts and users before each test. Call it at the top
 * level. Tests that inject faults, change settings or restrict the default user must start a separate cluster.
 */
export function clusterForFile(options: TestClusterOptions = {}): () => TestCluster {
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.shared({ fixedLeaders: options.nodes !== 1, ...options });
    return () => cluster.dispose();
  });
  beforeEach(async ({ onTestFailed }) => {
    onTestFailed(() => cluster.printLogs());
    await reset(cluster);
  });
  return () => cluster;
}

async function reset(cluster: TestCluster): Promise<void> {
  const { host, respPort: port } = cluster.firstNode;
  const connection = await RespConnection.open({ host, port });
  try {
    await ask(connection, "ACL SETUSER default ~* &* +@all");
    for (const user of (await ask(connection, "ACL USERS")) as string[])
      if (user !== "default") await ask(connection, `ACL DELUSER ${user}`);
    await ask(connection, "SCRIPT FLUSH");
    await ask(connection, "FLUSHALL");
  } finally {
    connection.destroy();
  }
  await cluster.awaitPropagation();
}
