import { readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { ProcessCluster, SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask, dial } from "../harness/users.ts";

const DEFAULT = { username: "default", password: "a-long-password" };
const PORTS = ["resp", "cluster", "grpc", "peer", "http"] as const;
const AUTHORIZATION = `Basic ${btoa(`${DEFAULT.username}:${DEFAULT.password}`)}`;

test("a cluster with a password admits a node with a token or beside a member, but none with only the cluster file", async () => {
  const cluster = await TestCluster.start({ shards: 1, args: () => ["--require-pass", DEFAULT.password] });
  const admin = await dial(cluster, "node-1", DEFAULT);
  const secretFile = (name: string): string => join(cluster.dataOf(name), "secret");
  const saved = (name: string): { value: string; pending: string[] } | undefined =>
    JSON.parse(readFileSync(secretFile(name), "utf8")).secret;
  await expect.poll(() => cluster.names.map((name) => saved(name)?.pending)).toEqual([[], [], []]);
  expect(statSync(secretFile("node-1")).mode & 0o777).toBe(0o600);

  const { host, peerPort, httpPort } = cluster.firstNode;
  const ports = (await ProcessCluster.plan({ nodes: 1 })).nodes[0] as typeof cluster.firstNode;
  const startElsewhere = (name: string, ...args: string[]): SherdProcess => {
    const common = ["node", "--supervised", "--cluster", cluster.clusterFile, "--join", `${host}:${peerPort}`];
    const own = ["--name", name, "--host", host, "--data", join(cluster.directory, `host-of-${name}`)];
    const portFlags = PORTS.flatMap((port) => [`--${port}-port`, String(ports[`${port}Port`])]);
    const node = new SherdProcess([...common, ...own, ...portFlags, ...args]);
    onTestFinished(async () => void (await node.signal("SIGKILL")));
    return node;
  };

  await cluster.kill("node-3");
  await expect.poll(() => ask(admin, "CLUSTER", "REPLACE-NODE", "node-3"), { timeout: 20_000 }).toContain("OK");
  for (const name of ["node-3", "guest"]) {
    const stranger = startElsewhere(name);
    await stranger.exited;
    expect(stranger.output).toContain("run `sherd cluster token`");
  }

  rmSync(cluster.dataOf("node-3"), { recursive: true });
  await cluster.start("node-3");
  const token = await ask(admin, "CLUSTER", "JOIN-TOKEN");
  const guest = startElsewhere("guest", "--join-token", token);
  await guest.ready;

  const { value } = saved("node-1") as { value: string };
  expect(saved("node-3")?.value).toBe(value);
  const shown = async (...command: string[]): Promise<string> =>
    [await admin.call(command)]
      .flat()
      .map((part) => (part instanceof Uint8Array ? Buffer.from(part).toString() : ""))
      .join();
  const maps = [await shown("SHERD.ARCHIVE", "MAP", "USERS"), await shown("CLUSTER", "RECOVER", "SURVEY")];
  const status = await fetch(`http://${host}:${httpPort}/status`, { headers: { authorization: AUTHORIZATION } });
  for (const text of [...maps, await status.text(), ...cluster.names.map((name) => cluster.log(name))]) {
    expect(text).toContain("node-");
    for (const hidden of [value, token]) expect(text).not.toContain(hidden);
  }
});
