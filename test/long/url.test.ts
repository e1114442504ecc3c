/** `--url` works past a silent node. */
import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

test("a silent node is passed over, and is reported as a timeout if it is the only one", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
  const addresses = cluster.file.nodes.map(({ host, respPort }) => `${host}:${respPort}`);
  process.kill(cluster.process("node-1").pid, "SIGSTOP");
  expect(await sherd("wait", "--url", addresses.join())).toMatchObject({ code: 0 });
  expect(await sherd("put", "k", "v", "--url", addresses.join())).toEqual({ code: 0, output: "" });
  expect((await sherd("status", "--url", addresses[0] as string)).output).toContain("timed out without a reply");
});
