/** `--url` works with a node of 0.4.0 and past a silent node (needs npm). */
import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { historyHasRelease, releasedSherd } from "../harness/released.ts";

const PUT_OVER_GRPC = ["put", "k", "v", "--protocol", "grpc"];

test.runIf(await historyHasRelease())("the ports of a 0.4.0 node are found if they are the usual ones", async () => {
  const cli = await releasedSherd("0.4.0");
  const cluster = await TestCluster.create({ nodes: 1, shards: 1, cli: () => cli });
  // The ports are fixed, so the node gets a loopback address that no other test uses.
  const node = { ...cluster.firstNode, host: "127.0.69.1", respPort: 6379 + 200, httpPort: 7080 + 200 };
  cluster.writeFile({ ...cluster.file, nodes: [node] });
  await cluster.startAll();
  expect(await sherd("status", "--url", `${node.host}:${node.respPort}`)).toMatchObject({ code: 0 });
  expect(await sherd(...PUT_OVER_GRPC, "--url", `${node.host}:${node.respPort}`)).toEqual({ code: 0, output: "" });
  expect(await sherd("get", "k", "--url", `http://${node.host}:${node.httpPort}`)).toEqual({ code: 0, output: "v" });
  expect(await sherd("status", "--url", `${node.host}:${node.clusterPort}`)).toEqual({
    code: 2,
    output: expect.stringMatching(/runs sherd 0\.4\.0, which does not announce .* --url http:/),
  });
});

test("a silent node is passed over, and is reported as a timeout if it is the only one", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
  const addresses = cluster.file.nodes.map(({ host, respPort }) => `${host}:${respPort}`);
  process.kill(cluster.process("node-1").pid, "SIGSTOP");
  expect(await sherd("wait", "--url", addresses.join())).toMatchObject({ code: 0 });
  expect(await sherd("put", "k", "v", "--url", addresses.join())).toEqual({ code: 0, output: "" });
  expect((await sherd("status", "--url", addresses[0] as string)).output).toContain("timed out without a reply");
});
