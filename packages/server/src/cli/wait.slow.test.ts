import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { NodeId } from "../core/base/index.ts";
import type { NodeStatus } from "../core/node/index.ts";
import type { ClusterMap } from "../core/replication/cluster/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { clusterMapToJson } from "../planning/plan-json.ts";
import { fileWith, statusOf } from "../status/testing/status-replies.ts";
import { runCli } from "./testing/run-cli.ts";
import { register } from "./wait.ts";

/** Starts the HTTP ports of three fake nodes. `change` can alter the third node's status for the nth request. */
async function cluster(change: (status: NodeStatus, asked: number) => NodeStatus): Promise<{ flags: string[] }> {
  let map: ClusterMap | undefined;
  let asked = 0;
  const ports: number[] = [];
  for (const at of [0, 1, 2]) {
    const server = createServer((_, response) => {
      const known = map as ClusterMap;
      const status = statusOf(known, [...known.nodes.keys()][at] as NodeId);
      if (at === 2) asked += 1;
      response.end(JSON.stringify({ ...(at === 2 ? change(status, asked) : status), map: clusterMapToJson(known) }));
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    onTestFinished(() => void server.close());
    ports.push((server.address() as AddressInfo).port);
  }
  map = bootstrapPlan(fileWith(ports));
  return { flags: ["wait", "--http-port", `${ports[0]}`] };
}

const catchingUp = (status: NodeStatus): NodeStatus => ({
  ...status,
  ready: false,
  problems: [{ kind: "catching-up", unready: true, text: "catching up in shard 1: 900 entries behind" }],
});

test("wait --ready waits until every node is ready, and prints which nodes it waits for", async () => {
  const { flags } = await cluster((status, asked) => (asked < 3 ? catchingUp(status) : status));
  expect(await runCli(register, [...flags, "--ready"])).toEqual({
    code: 0,
    out: "Every node is ready.\n",
    err: "Waiting for node-3\n",
  });
});

test("wait --ready prints the reasons on a timeout", async () => {
  const { flags } = await cluster(catchingUp);
  expect(await runCli(register, [...flags, "--ready", "--timeout", "1"])).toEqual({
    code: 1,
    out: "",
    err: "Waiting for node-3\nTimed out after 1 s:\nnode-3: catching up in shard 1: 900 entries behind\n",
  });
});

test("plain wait returns once every shard has a leader, even if a node is catching up", async () => {
  const { flags } = await cluster((status, asked) => (asked < 2 ? { ...status, groups: [] } : catchingUp(status)));
  // The third node leads the meta group.
  expect(await runCli(register, flags)).toEqual({
    code: 0,
    out: "Every shard has a leader.\n",
    err: "Waiting for the cluster map\n",
  });
});

test("wait keeps polling an unreachable node", async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => server.close(resolve));
  const { code, err } = await runCli(register, ["wait", "--http-port", `${port}`, "--timeout", "1"]);
  expect(code).toBe(1);
  expect(err).toContain(`Waiting for 127.0.0.1:${port}\nTimed out after 1 s:\n`);
  expect(err).toContain("ECONNREFUSED");
});

test("--port is rejected with the name of the right option", async () => {
  const { flags } = await cluster((status) => status);
  expect(await runCli(register, [...flags, "--port", "6379"])).toEqual({
    code: 2,
    out: "",
    err: "error: this command has no option '--port'. Pass the node's HTTP port (7080 by default) as --http-port.\n",
  });
});
