/**
 * A cluster on host agents serves while agents and nodes die, and while hosts join and leave.
 *
 * Loopback addresses stand in for the hosts.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClusterConnections, RespConnection } from "@sherd/client";
import { freePortRange, freePorts, SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import type { HostReport, NodeReport } from "../../packages/server/src/daemon/agent/index.ts";
import type { ClusterFile, ClusterFileNode } from "../../packages/server/src/planning/index.ts";
import { lockHolder } from "../../packages/server/src/platform/disk/index.ts";
import { ask } from "../harness/contents.ts";
import { Forwarders } from "../harness/forwarders.ts";
import { replaceMachine, waitUntilSpread } from "../harness/hosts.ts";
import { Load } from "../harness/load.ts";
import { UniqueWrites } from "../harness/unique-writes.ts";
import { eventually } from "../harness/wait.ts";

const HOSTS = ["127.0.0.2", "127.0.0.3", "127.0.0.4", "127.0.0.5"] as const;
const SHARDS = [1, 2, 3];

class Machines {
  readonly #hosts: readonly string[];
  readonly #port: number;
  readonly #directory = mkdtempSync(join(tmpdir(), "sherd-machines-"));
  readonly #daemons: SherdProcess[] = [];

  static async start(count: number): Promise<Machines> {
    const [port] = await freePorts(1);
    const machines = new Machines(HOSTS.slice(0, count), port as number);
    onTestFinished(async ({ task }) => {
      if (task.result?.state === "fail")
        for (const { output } of machines.#daemons) console.error(`--- daemon\n${output}`);
      await machines.#dispose();
    });
    await Promise.all(machines.#hosts.map((_, at) => machines.startDaemon(at)));
    return machines;
  }

  private constructor(hosts: readonly string[], port: number) {
    this.#hosts = hosts;
    this.#port = port;
  }

  addresses(count = this.#hosts.length): string {
    return this.#hosts
      .slice(0, count)
      .map((host) => `${host}:${this.#port}`)
      .join(",");
  }

  async startDaemon(at: number): Promise<void> {
    const place = ["--storage", this.#storageOf(at), "--host", `${this.#hosts[at]}`, "--port", `${this.#port}`];
    const daemon = new SherdProcess(["machine", ...place], ["env", `SHERD_ZONE=zone-${at + 1}`]);
    this.#daemons[at] = daemon;
    await eventually(
      `the daemon of ${this.#hosts[at]}`,
      60_000,
      () => daemon.output.includes("Listening on") || undefined,
    );
  }

  async killDaemon(at: number): Promise<void> {
    await this.#daemons[at]?.signal("SIGKILL");
  }

  /** Simulates the permanent loss of a host with all its data. */
  async lose(at: number): Promise<void> {
    const nodes = (await this.reports())[at]?.clusters[0]?.nodes ?? [];
    await this.killDaemon(at);
    for (const { pid } of nodes) process.kill(pid as number, "SIGKILL");
    for (const { name } of nodes) {
      await eventually("the node's end", 60_000, async () => {
        const holder = await lockHolder(join(this.#storageOf(at), "demo", "data", name));
        return holder === undefined || undefined;
      });
    }
    rmSync(this.#storageOf(at), { recursive: true });
  }

  #storageOf(at: number): string {
    return join(this.#directory, `machine-${at + 1}`);
  }

  /** Restarts the first host's node, without naming the other hosts. */
  restartFirst(): ReturnType<typeof sherd> {
    return sherd("machine", "restart", "demo", "--machines", this.addresses(1));
  }

  /** Runs a subcommand of `sherd machine` on all hosts. The subcommand must succeed. */
  async ask(verb: string, ...args: readonly string[]): Promise<string> {
    const { code, output } = await sherd("machine", verb, ...args, "--machines", this.addresses());
    expect({ verb, code, output }).toMatchObject({ code: 0 });
    return output;
  }

  async reports(): Promise<HostReport[]> {
    return JSON.parse(await this.ask("list", "--json")) as HostReport[];
  }

  async node(at: number): Promise<NodeReport> {
    return (await this.reports())[at]?.clusters[0]?.nodes[0] as NodeReport;
  }

  async #dispose(): Promise<void> {
    // The nodes of a killed agent can only be stopped by a new agent.
    const missing = this.#hosts.map((_, at) => at).filter((at) => this.#daemons[at]?.running !== true);
    await Promise.all(missing.map((at) => this.startDaemon(at)));
    await this.ask("shutdown");
    await Promise.all(this.#daemons.map((daemon) => daemon.exited));
    rmSync(this.#directory, { recursive: true });
  }
}

/** A command prints the progress of the nodes that it waits for, if they take long enough. */
const withoutProgress = ({ code, output }: Awaited<ReturnType<typeof sherd>>) => ({
  code,
  output: output.replaceAll(/^\S+ has received .* entries behind\..*\n/gm, ""),
});

/** Each kind of port has room for three nodes per host. */
async function portFlags(): Promise<string[]> {
  const first = await freePortRange(15);
  return ["resp", "cluster", "grpc", "peer", "http"].flatMap((which, at) => [`--${which}-port`, `${first + 3 * at}`]);
}

/** Creates a cluster on the first three hosts, and writes to it until the test ends. */
async function loaded(
  machines: Machines,
  ...layout: string[]
): Promise<{ load: Load; file: ClusterFile; create(): Promise<void>; end(): Promise<void> }> {
  const flags = await portFlags();
  const shape = ["--shards", `${SHARDS.length}`, "--replicas", "3", "--storage-loc", "demo", ...layout];
  const create = async (): Promise<void> => {
    const made = await sherd("cluster", "create", "--machines", machines.addresses(3), ...shape, ...flags);
    expect(made).toMatchObject({ code: 0, output: expect.stringContaining("tolerates the failure of any one host.") });
    expect(made.output).toContain("warning: With several shards");
  };
  await create();
  const file = (await machines.reports())[0]?.clusters[0]?.file;
  if (file === undefined) throw new Error("the first machine has no cluster");
  const seeds = file.nodes.map(({ host, clusterPort: port }) => ({ host, port }));
  const connections = new ClusterConnections({ seeds });
  const load = new Load({ file, connect: () => connections, forwarders: () => new Forwarders(() => file.nodes) });
  onTestFinished(() => load.abandon());
  load.start();
  const writes = new UniqueWrites(connections);
  await load.everyShardWrites(SHARDS);
  const end = async (): Promise<void> => {
    await load.stop();
    await writes.stopAndVerify();
    await load.verify(connections);
    expect(load.violations).toEqual([]);
  };
  return { load, file, create, end };
}

test("a cluster over three machines serves while daemons, nodes and a whole machine die, and while it is restarted", async () => {
  const machines = await Machines.start(3);
  const { load, end } = await loaded(machines);

  // A node serves without its agent, and the next agent adopts the same process.
  const before = await machines.node(0);
  await machines.killDaemon(0);
  await load.everyShardWrites(SHARDS);
  await machines.startDaemon(0);
  expect(await machines.node(0)).toEqual(before);

  process.kill(before.pid as number, "SIGKILL");
  await eventually("the node to be back", 60_000, async () => {
    const { pid, state } = await machines.node(0);
    return (pid !== before.pid && state === "ready") || undefined;
  });

  process.kill((await machines.node(1)).pid as number, "SIGSTOP");
  await machines.ask("kill", "demo/node-2");
  expect(await machines.restartFirst()).toEqual({
    code: 2,
    output: expect.stringContaining("could lose a quorum: node-2 on 127.0.0.3 is unreachable"),
  });
  await load.everyShardWrites(SHARDS);
  await machines.ask("start", "demo/node-2");

  const { pid: last } = await machines.node(2);
  await machines.killDaemon(2);
  process.kill(last as number, "SIGKILL");
  await load.everyShardWrites(SHARDS);
  await machines.startDaemon(2);
  await machines.ask("start", "demo");
  await machines.ask("restart", "demo");

  await end();
}, 600_000);

test("under load, a fourth machine joins, lost ones are replaced, and one is removed", async () => {
  const machines = await Machines.start(4);
  const { load, file, create, end } = await loaded(machines);
  const [first] = file.nodes as [ClusterFileNode];
  const known = ["--host", first.host, "--http-port", `${first.httpPort}`];
  const grow = async (name: string): Promise<void> => {
    const grown = await sherd("cluster", "grow", "--machines", machines.addresses(), "--storage-loc", "demo");
    expect(withoutProgress(grown)).toEqual({ code: 0, output: `Added and ready: demo/${name}\n` });
  };
  await grow("node-4");

  for (const [at, refill] of [
    [1, create],
    [3, grow],
    [2, grow],
  ] as const) {
    const name = `node-${at + 1}`;
    await machines.lose(at);
    await machines.startDaemon(at);
    await eventually("the others to miss it", 60_000, async () => {
      const { code } = await sherd("cluster", "replace", name, ...known);
      return code === 0 || undefined;
    });
    await refill(name);
    await load.everyShardWrites(SHARDS);
    expect(await sherd("wait", "--ready", ...known)).toMatchObject({ code: 0 });
  }

  expect(await sherd("cluster", "remove", "node-4", ...known)).toMatchObject({ code: 0 });
  await eventually(
    "node-4 to have left",
    120_000,
    async () => (await machines.node(3)).state === "refused" || undefined,
  );
  await machines.ask("remove", "demo/node-4", "--delete-data");
  expect((await machines.reports())[3]?.clusters).toEqual([]);
  await load.everyShardWrites(SHARDS);
  await end();
}, 600_000);

test("hosts go from two nodes to three, one host is restarted, and one is lost and replaced", async () => {
  const machines = await Machines.start(3);
  const { load, file, end } = await loaded(machines, "--nodes-per-host", "2");
  const [first] = file.nodes as [ClusterFileNode];
  const grow = (...flags: string[]) =>
    sherd("cluster", "grow", "--machines", machines.addresses(), "--storage-loc", "demo", ...flags);
  expect(await grow("--nodes-per-host", "3")).toEqual({
    code: 0,
    output: expect.stringContaining("ready: demo/node-7, demo/node-8, demo/node-9"),
  });
  await waitUntilSpread(first, 9);
  expect(withoutProgress(await machines.restartFirst())).toEqual({
    code: 0,
    output: "demo/node-1: ready\ndemo/node-4: ready\ndemo/node-7: ready\n",
  });

  await machines.lose(1);
  await load.everyShardWrites(SHARDS);
  expect(await machines.restartFirst()).toEqual({ code: 2, output: expect.stringContaining("could lose a quorum") });
  await machines.startDaemon(1);
  await replaceMachine(HOSTS[1], first);
  expect(await grow()).toMatchObject({ code: 0 });
  const { nodes } = await waitUntilSpread(first, 9);
  const replaced = nodes.filter(({ zone }) => zone === "zone-2").map(({ name }) => name);
  expect(replaced.sort()).toEqual(["node-2", "node-5", "node-8"]);
  await end();
}, 600_000);

test("the preset of a new cluster reaches every node, also one that joins later", async () => {
  const machines = await Machines.start(4);
  const place = (count: number): string[] => ["--machines", machines.addresses(count), "--storage-loc", "demo"];
  const made = await sherd("cluster", "create", ...place(3), "--preset", "redis", ...(await portFlags()));
  expect(made).toMatchObject({ code: 0, output: expect.not.stringContaining("--preset") });
  expect(await sherd("cluster", "grow", ...place(4))).toMatchObject({ code: 0 });
  const port = (await machines.reports())[0]?.clusters[0]?.file?.nodes[0]?.respPort as number;
  for (const host of HOSTS) {
    const connection = await RespConnection.open({ host, port });
    onTestFinished(() => connection.destroy());
    const settings = await ask(connection, "CONFIG GET cluster-enabled ordered-pipelines");
    expect(`${host} ${String(settings)}`).toBe(`${host} cluster-enabled,no,ordered-pipelines,yes`);
  }
}, 600_000);
