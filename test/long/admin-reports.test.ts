/** The JSON reports of `sherd cluster` and `sherd machine`, and `verify` while nodes die. */
import { join } from "node:path";
import { freePorts, SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test, vi } from "vitest";
import { mapLeader } from "../../packages/server/src/cli/admin/client.ts";
import { TestCluster } from "../harness/cluster.ts";
import { reportOf } from "../harness/reports.ts";

const WAIT = { timeout: 60_000 };

async function expectReport(line: string, fields: object): Promise<void> {
  const report = await reportOf(line);
  expect(report, `${line}: ${JSON.stringify(report)}`).toMatchObject({ code: 0, ...fields });
}

function setVariable(name: string, value: string): void {
  vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

test("verify continues during an election and when its node dies, and recover reports its plan", async () => {
  const cluster = await TestCluster.start({ shards: 1 });
  setVariable("SHERD_URL", cluster.file.nodes.map(({ host, respPort }) => `${host}:${respPort}`).join(","));
  const leader = await vi.waitUntil(async () => mapLeader(await cluster.status()), WAIT);
  const [second, last] = cluster.names.filter((name) => name !== leader) as [string, string];
  await cluster.kill(leader);
  // The check waits for the replica that is down, so it is still running when the second node dies.
  const verify = new SherdProcess(["cluster", "verify", "--url", `127.0.0.1:${cluster.node(second).respPort}`]);
  onTestFinished(async () => void (await verify.signal("SIGKILL")));
  await expect.poll(() => verify.output, WAIT).toMatch(/verify: \d of/);
  await cluster.kill(second);
  await cluster.start(leader);
  await verify.exited;
  expect(verify.output).toMatch(/Continuing with .*Checked 2 of 2 groups.*No mismatches among/s);

  await cluster.kill(leader);
  const group = expect.objectContaining({
    group: 1,
    hasQuorum: false,
    survivor: expect.objectContaining({ node: last }),
  });
  await expectReport(`cluster recover --lost ${leader},${second} --yes`, {
    state: "recovered",
    emptiedSlots: [],
    plan: { groups: expect.arrayContaining([group]) },
  });
});

test("every report of a cluster on a host agent is JSON", async () => {
  const other = await TestCluster.start({ nodes: 1, shards: 1, replicas: 1 });
  const [port, ...ports] = await freePorts(6);
  const storage = join(other.directory, "agent");
  const agent = new SherdProcess(["machine", "--storage", storage, "--port", `${port}`, "--stop-nodes"]);
  onTestFinished(async () => void (await agent.signal("SIGTERM")));
  await expect.poll(() => agent.output, WAIT).toContain("Listening on");
  setVariable("SHERD_MACHINES", `127.0.0.1:${port}`);
  setVariable("SHERD_URL", `127.0.0.1:${ports[0]}`);
  const flags = ["resp", "cluster", "grpc", "peer", "http"].map((name, at) => `--${name}-port ${ports[at]}`).join(" ");
  await expectReport(`cluster create --storage-loc demo --shards 1 --replicas 1 ${flags}`, {
    nodes: [{ respPort: ports[0] }],
  });

  await expectReport("cluster reshard --shards 2 --dry-run", { state: "planned", moves: [{ from: 8192, source: 1 }] });
  await expectReport("cluster reshard --shards 2 --wait", { state: "complete", shards: 2, slots: 8192 });
  await expectReport("cluster reshard --cancel", { state: "unchanged" });
  await expectReport("cluster move-slots 0 --to 1", { state: "unchanged", moves: [] });
  await expectReport("cluster rebalance --replicas --wait", { state: "unchanged", replicas: 0 });
  await expectReport("cluster compact", { nodes: [{ name: "node-1", state: "ended", problems: [] }] });
  await expectReport("cluster heal --replace-after 2h", { replaceAfterSeconds: 7200 });
  await expectReport("cluster token", { token: expect.any(String), err: expect.stringMatching(/^Using [^\n]*\n$/) });
  await expectReport("cluster resume", { shards: [] });
  await expectReport("cluster grow --storage-loc demo", { nodes: [] });

  const elsewhere = `--url 127.0.0.1:${other.firstNode.respPort}`;
  const refused = { code: 2, err: expect.stringContaining("is not in the cluster at") };
  await expectReport(`cluster grow --storage-loc demo --nodes-per-host 2 ${elsewhere}`, refused);
  await expectReport(`machine restart demo ${elsewhere}`, refused);
  await expectReport("machine restart demo", { nodes: [{ location: "demo", name: "node-1", state: "ready" }] });
  await expectReport("machine logs demo/node-1", { log: expect.arrayContaining([expect.any(String)]) });
  await expectReport("machine stop demo", { nodes: [{ state: "stopped" }] });
  await expectReport("machine remove demo --delete-data", {
    nodes: [{ state: "removed" }],
    err: expect.stringMatching(/^Using the host agents at/),
  });
  await expectReport("machine shutdown", { agents: [{ nodesStopped: 0 }] });
});
