import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer, type Server } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import type { NodeId } from "../../core/base/index.ts";
import { bootstrapPlan } from "../../planning/plan.ts";
import { clusterMapToJson } from "../../planning/plan-json.ts";
import { fileWith, statusOf } from "../../status/testing/status-replies.ts";
import { clusterOf } from "../agent/cluster-access.ts";
import type { FoundNode } from "../agent/nodes.ts";
import { register } from "../cluster.ts";
import { runCli } from "../testing/run-cli.ts";
import { adminClient } from "./client.ts";

async function listen(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

/** Starts three fake nodes. Each command takes the next of `replies`, where undefined closes the connection. */
async function fakeCluster(replies: (string | undefined)[] = [], hello?: string) {
  const states: ("up" | "down" | "foreign")[] = ["up", "up", "up"];
  const resp = (at: number): Server =>
    createServer((socket) => {
      socket.on("error", () => socket.destroy());
      socket.on("data", (request) => {
        if (request.includes("HELLO"))
          return void socket.write(`${hello ?? `*2\r\n+node_id\r\n+${[...bootstrapPlan(file).nodes.keys()][at]}`}\r\n`);
        const reply = request.includes("PING") ? "+PONG" : replies.shift();
        if (reply === undefined) socket.destroy();
        else socket.write(`${reply}\r\n`);
      });
    });
  const serve = (at: number): Server =>
    createHttpServer(({ socket }, response) => {
      if (states[at] === "down") return void socket.destroy();
      const map = bootstrapPlan({ ...file, nodes, ...(states[at] === "foreign" && { cluster: "e".repeat(40) }) });
      response.end(
        JSON.stringify({ ...statusOf(map, [...map.nodes.keys()][at] as NodeId), map: clusterMapToJson(map) }),
      );
    });
  const respPorts = await Promise.all(states.map((_, at) => listen(resp(at))));
  const ports = await Promise.all(states.map((_, at) => listen(serve(at))));
  const file = fileWith(ports);
  const nodes = file.nodes.map((node, at) => ({ ...node, respPort: respPorts[at] as number }));
  const url = `http://127.0.0.1:${ports[0]}`;
  return { states, url, run: (...args: string[]) => runCli(register, ["cluster", ...args, "--url", url]) };
}

test("the client continues with another member, but never with another cluster", async () => {
  const { states, url } = await fakeCluster();
  const client = adminClient({ url }, "reads");
  const { clusterId } = await client.status();
  states[0] = "foreign";
  expect(await client.status()).toMatchObject({ clusterId });
  states[1] = "down";
  expect(await client.status()).toMatchObject({ clusterId });
  states[2] = "down";
  await expect(client.statusWithin(60_000)).rejects.toThrow("now belongs to another cluster");
  states[0] = "down";
  await expect(client.status()).rejects.toMatchObject({ code: "SHERD_UNREACHABLE" });
});

test("verify outlasts an election, but repeats no other failure and does not wait forever", async () => {
  const election = await fakeCluster([undefined, "-INDETERMINATE timed out", "+[]"]);
  expect(await election.run("verify", "--list")).toMatchObject({ code: 0, out: "No mismatches.\n" });
  const denied = await fakeCluster(["-NOPERM denied", "+[]"]);
  expect(await denied.run("verify", "--list")).toMatchObject({ code: 1, err: expect.stringContaining("NOPERM") });
  const down = await fakeCluster(Array.from({ length: 10 }, () => "-CLUSTERDOWN no leader"));
  expect(await down.run("verify", "--timeout", "1")).toMatchObject({
    code: 1,
    err: expect.stringContaining("CLUSTERDOWN"),
  });
});

test("a change with an unknown result is reported as such, and is not repeated", async () => {
  const { run } = await fakeCluster(["-INDETERMINATE timed out", undefined, "+OK"]);
  const { code, out } = await run("replace", "node-2", "--json");
  expect([code, JSON.parse(out)]).toMatchObject([1, { ok: false, indeterminate: true }]);
  expect(await run("replace", "node-2", "--json")).toMatchObject({ code: 2, out: "" });
});

test.for([
  ["*2\r\n+node_id\r\n+stranger", /another server replies there/],
  ["-ERR Syntax error in HELLO option", /another server replies there/],
  ["-NOAUTH no password", /does not identify itself/],
] as const)("a RESP port whose reply to HELLO is %j gets no command", async ([hello, expected]) => {
  const client = adminClient({ url: (await fakeCluster(["+done"], hello)).url }, "changes");
  const [node] = (await client.status()).nodes;
  expect(node && (await client.call(node, ["CLUSTER", "HEAL"]).then(JSON.stringify, String))).toMatch(expected);
});

test("a node that an agent reports must be in the cluster at its address", async () => {
  const { nodes } = await adminClient({ url: (await fakeCluster()).url }, "reads").status();
  const reported = (changes: object) =>
    ({ location: "demo", report: { ...nodes[0], ...changes } }) as unknown as FoundNode;
  await clusterOf(reported({}), {});
  await expect(clusterOf(reported({ id: "stranger" }), {})).rejects.toThrow("does not have it");
});
