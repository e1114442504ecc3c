import { createServer, type RequestListener } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import type { NodeId } from "../../core/base/index.ts";
import type { NodeState } from "../../daemon/agent/index.ts";
import type { ClusterFileNode } from "../../planning/cluster-file.ts";
import { bootstrapPlan } from "../../planning/plan.ts";
import { clusterMapToJson } from "../../planning/plan-json.ts";
import { fileWith, peersWithRelay, statusOf } from "../../status/testing/status-replies.ts";
import { Poll } from "../admin/poll.ts";
import { register } from "../machine.ts";
import { runCli } from "../testing/run-cli.ts";
import { type FoundNode, findNodes } from "./nodes.ts";
import { agentClient } from "./options.ts";
import { checkRestart } from "./restart-guard.ts";

async function serve(listener: RequestListener): Promise<number> {
  const server = createServer(listener);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

interface Scene {
  /** A node that is `late` is ready from its third reply on. Every node has a replica of every group. */
  readonly nodes: readonly ("up" | "down" | "late" | "removed")[];
  readonly hasPassword?: boolean;
  readonly first?: NodeState;
  /** The index of the node that relays the link between the two others. */
  readonly relay?: number;
  /** The index of the only node whose search indexes are ready. */
  readonly searcher?: number;
}

/** Starts a fake cluster, and an agent that has the first node and the removed ones. */
async function start({ nodes, hasPassword = false, first = "ready", relay, searcher }: Scene) {
  const events: string[] = [];
  const ports: number[] = await Promise.all(
    nodes.map((state, at) =>
      serve(({ url, headers, socket }, response) => {
        if (state === "down" || state === "removed") return void socket.destroy();
        if (url === "/status" && hasPassword && headers.authorization === undefined) response.statusCode = 401;
        const ready = state === "up" || events.push("polled") >= 3;
        const indexes = searcher === undefined ? undefined : searcher === at ? "ready" : "building";
        const status = statusOf(map, [...map.nodes.keys()][at] as NodeId, (group) => ({ ...group, indexes }));
        const ids = [...map.nodes.keys()];
        const peers = relay === undefined ? [] : peersWithRelay(map, status.id, ids.toSpliced(relay, 1), ids[relay]!);
        response.end(JSON.stringify({ ...status, ready, peers, map: clusterMapToJson(map) }));
      }),
    ),
  );
  const file = fileWith(ports, nodes.length);
  const map = bootstrapPlan(file);
  const { name, ...addresses } = file.nodes[0] as ClusterFileNode;
  const removed = file.nodes
    .filter((_, at) => nodes[at] === "removed")
    .map((one) => ({ name: one.name, addresses: one, state: "stopped", removed: true }));
  const agent = await serve(({ url = "" }, response) => {
    if (url !== "/list") events.push(url);
    const node = { name, addresses, state: events.includes("/start") ? "ready" : first, begun: true, failures: 0 };
    response.end(JSON.stringify({ clusters: [{ location: "demo", file, nodes: [node, ...removed] }] }));
  });
  return { agent, events };
}

/** Restarts the first node, with only that node's agent on the command line. */
async function restartFirst(scene: Scene, ...flags: string[]) {
  const { agent, events } = await start(scene);
  const result = await runCli(register, ["machine", "restart", "demo", "--machines", `127.0.0.1:${agent}`, ...flags]);
  return { ...result, events };
}

const RESTARTED = { code: 0, err: "", events: ["/stop", "/start"] };
const refused = (why: string) => ({ code: 2, err: expect.stringContaining(why), events: [] });

test("a node on an unlisted host prevents a restart only if a quorum depends on it", async () => {
  expect(await restartFirst({ nodes: ["up", "up", "down"] })).toMatchObject(
    refused("node-3 on 127.0.0.1 is unreachable"),
  );
  expect(await restartFirst({ nodes: ["up", "up", "up", "down", "down"] })).toMatchObject(refused("node-4"));
  expect(await restartFirst({ nodes: ["up", "up", "up", "up", "down"] })).toMatchObject(RESTARTED);
  expect(await restartFirst({ nodes: ["down", "up", "down"], first: "hangs" })).toMatchObject(RESTARTED);
  expect(await restartFirst({ nodes: ["up"] })).toMatchObject(RESTARTED);
});

test("the only relay of a quorum is not restarted, but an end of the relayed link is", async () => {
  const timeIsUp = vi.spyOn(Poll.prototype, "next").mockResolvedValue(false);
  onTestFinished(() => timeIsUp.mockRestore());
  const nodes = ["up", "up", "up"] as const;
  expect(await restartFirst({ nodes, relay: 0 })).toMatchObject(refused("connected only through this node"));
  expect(await restartFirst({ nodes, relay: 1 })).toMatchObject(RESTARTED);
});

test("the only node that can answer searches is not restarted", async () => {
  const timeIsUp = vi.spyOn(Poll.prototype, "next").mockResolvedValue(false);
  onTestFinished(() => timeIsUp.mockRestore());
  const nodes = ["up", "up", "up"] as const;
  expect(await restartFirst({ nodes, searcher: 0 })).toMatchObject(refused("searches would fail"));
  expect(await restartFirst({ nodes, searcher: 1 })).toMatchObject(RESTARTED);
});

test("--machine is refused as a typo of --machines", async () => {
  expect(await restartFirst({ nodes: ["up"] }, "--machine", "127.0.0.2")).toMatchObject(refused("with --machines."));
});

test("a restart waits for a node that is catching up", async () => {
  const { events } = await restartFirst({ nodes: ["up", "up", "late"] });
  expect(events).toEqual(["polled", "polled", "polled", "/stop", "/start"]);
});

test("without the password, the initial nodes are checked, and the command warns about others", async () => {
  const whole: Scene = { nodes: ["up", "up", "up"], hasPassword: true };
  expect(await restartFirst({ ...whole, nodes: ["up", "down", "up"] })).toMatchObject(refused("node-2 on 127.0.0.1"));
  expect(await restartFirst(whole)).toMatchObject({ ...RESTARTED, err: expect.stringMatching(/^WARNING.*HTTP 401/) });
  expect(await restartFirst(whole, "--password", "secret")).toMatchObject(RESTARTED);
});

test("without the password, a node that its agent reports as removed does not prevent a restart", async () => {
  const result = await restartFirst({ nodes: ["up", "up", "removed"], hasPassword: true });
  expect(result).toMatchObject({ ...RESTARTED, err: expect.stringMatching(/^WARNING/) });
});

test("the status is read if only the agents use TLS, unless that would expose a password", async () => {
  const machines = [{ host: "127.0.0.1", port: (await start({ nodes: ["up", "up", "down"] })).agent }];
  const hosted = await findNodes(agentClient({}), machines, ["demo"]);
  const node = hosted[0] as FoundNode;
  await expect(checkRestart(node, hosted, { tls: true })).rejects.toThrow("could lose a quorum");
  await expect(checkRestart(node, hosted, { tls: true, password: "secret" })).rejects.toThrow("does not use TLS");
});

/** Returns the first node of the scene, and a node in the same state that has joined on its host. */
async function twoOnOneHost(scene: Scene): Promise<[FoundNode, FoundNode]> {
  const machines = [{ host: "127.0.0.1", port: (await start(scene)).agent }];
  const [node] = (await findNodes(agentClient({}), machines, ["demo"])) as [FoundNode];
  return [node, { ...node, report: { ...node.report, name: "node-4" } }];
}

test("without the password, a second node on the same host does not stand in for a host that is down", async () => {
  const hosted = await twoOnOneHost({ nodes: ["up", "up", "down"], hasPassword: true });
  await expect(checkRestart(hosted[0], hosted, {})).rejects.toThrow("node-3 on 127.0.0.1 did not report being ready");
});

test("the nodes of one host can be restarted if they all hang", async () => {
  const hosted = await twoOnOneHost({ nodes: ["down", "up", "up"], first: "hangs" });
  await expect(checkRestart(hosted[0], hosted, {})).resolves.toBeUndefined();
});
