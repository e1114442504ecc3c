/** Every way to make a cluster, run with nothing but the places that a test must choose: a directory and loopback addresses. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts, printedPlan, SherdProcess, sherd } from "@sherd/testkit";
import { expect, onTestFinished } from "vitest";
import {
  type ClusterFile,
  formatClusterFile,
  parseClusterFile,
} from "../../packages/server/src/planning/cluster-file.ts";
import { COMPOSE, chartDeployment, imageArguments } from "./deployments.ts";
import { newDirectory } from "./directory.ts";
import { eventually } from "./wait.ts";

export interface Address {
  readonly host: string;
  readonly port: number;
}

export interface Started {
  /** The RESP ports of the nodes. */
  readonly nodes: readonly Address[];
  /** The address that applications are given. */
  readonly application: Address;
}

interface Place {
  readonly directory: string;
  /** Loopback addresses that no other test uses, so the default ports are free. The fourth is for a proxy. */
  readonly hosts: readonly [string, string, string, string];
}

export interface EntryPoint {
  readonly name: string;
  /** Whether it gives applications a proxy. The others run a single node, or only nodes, each of which can fail. */
  readonly hasProxy: boolean;
  start(place: Place): Promise<Started>;
}

const START_MS_MAX = 120_000;
const RESP_PORT = 6379;
const EMBEDDING = fileURLToPath(new URL("../e2e/programs/print-url.mjs", import.meta.url));

export async function newPlace(): Promise<Place> {
  const [port] = (await freePorts(1)) as [number];
  const host = (number: number): string => `127.${port >> 8}.${port & 255}.${number}`;
  return { directory: newDirectory(), hosts: [host(1), host(2), host(3), host(4)] };
}

async function serve(args: readonly string[], banner: string, variables: object = {}): Promise<SherdProcess> {
  const child = new SherdProcess(args, ["env", ...Object.entries(variables).map((pair) => pair.join("="))]);
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.error(child.output);
    await child.signal("SIGTERM");
  });
  await eventually(
    `sherd ${args.join(" ")}`,
    START_MS_MAX,
    () => child.output.includes(banner) || !child.running || undefined,
  );
  expect(child.running, child.output).toBe(true);
  return child;
}

async function succeed(...args: readonly string[]): Promise<string> {
  const { code, output } = await sherd(...args);
  expect(code, output).toBe(0);
  return output;
}

async function launch(args: readonly string[], { directory, hosts: [host] }: Place): Promise<Started> {
  await serve(args, "Ready after", { SHERD_DATA: join(directory, "data"), SHERD_HOST: host });
  const { nodes } = parseClusterFile(readFileSync(join(directory, "data", "cluster.json"), "utf8"), "start");
  return { nodes: nodes.map(({ respPort: port }) => ({ host, port })), application: { host, port: RESP_PORT } };
}

const nodeList = ({ hosts }: Place): string => ["a", "b", "c"].map((name, at) => `${name}=${hosts[at]}`).join(",");
const plan = async (place: Place): Promise<ClusterFile> =>
  parseClusterFile(await printedPlan("--nodes", nodeList(place)), "plan");

interface Commands {
  /** Their last argument is the path of the configuration file. */
  readonly node: readonly string[];
  readonly proxy?: readonly string[];
  readonly variables?: Readonly<Record<string, string>>;
  /** The cluster file itself permits the bootstrap. */
  readonly isPermitted?: true;
}

async function deploy(given: ClusterFile, { directory, hosts }: Place, commands: Commands): Promise<Started> {
  const nodes = given.nodes.map((node, at) => ({ ...node, host: hosts[at] as string }));
  const cluster = join(directory, "cluster.json");
  writeFileSync(cluster, formatClusterFile({ ...given, nodes }));
  const configOf = (name: string): string => join(directory, `${name}.yaml`);
  const run = (command: readonly string[], name: string, banner: string, host: string) =>
    serve([...command.slice(0, -1), configOf(name)], banner, { ...commands.variables, SHERD_LISTEN: host });
  await Promise.all(
    nodes.map(async ({ name, host }) => {
      writeFileSync(configOf(name), JSON.stringify({ name, cluster, data: join(directory, name) }));
      if (commands.isPermitted !== true) await succeed("permit", "--config", configOf(name));
      await run(commands.node, name, "is ready", host);
    }),
  );
  const port = Number(commands.variables?.["SHERD_RESP_PORT"] ?? RESP_PORT);
  const addresses = nodes.map(({ host }) => ({ host, port }));
  if (commands.proxy === undefined) return { nodes: addresses, application: addresses[0] as Address };
  await run(commands.proxy, nodes[0]?.name as string, "listening on", hosts[3]);
  return { nodes: addresses, application: { host: hosts[3], port: RESP_PORT } };
}

const NODE = ["node", "--config", "FILE"];

async function embed(options: object): Promise<Started> {
  const child = spawn(process.execPath, [EMBEDDING, JSON.stringify(options)], { stdio: ["pipe", "pipe", "inherit"] });
  const closed = once(child, "close");
  onTestFinished(async () => {
    child.stdin.end();
    await closed;
  });
  const [line] = await Promise.race([once(child.stdout, "data"), closed]);
  const { hostname, port } = new URL(`${line}`);
  const application = { host: hostname, port: Number(port) };
  return { nodes: [application], application };
}

async function createOnAgents({ directory, hosts }: Place): Promise<Started> {
  const machines = hosts.slice(0, 3);
  const agentOn = (host: string) =>
    serve(["machine", "--storage", join(directory, host), "--host", host, "--stop-nodes"], "Listening on");
  await Promise.all(machines.map(agentOn));
  await succeed("cluster", "create", "--machines", machines.join(","), "--storage-loc", "demo");
  const nodes = machines.map((host) => ({ host, port: RESP_PORT }));
  return { nodes, application: nodes[0] as Address };
}

/** The installers, and the certificates, users and proxy that they add, have a test of their own. */
async function initialize(place: Place): Promise<Started> {
  const setup = join(place.directory, "setup");
  await succeed("init", setup, "--hosts", nodeList(place), "--backup", "/srv/backups");
  const file = parseClusterFile(readFileSync(join(setup, "operator", "cluster.json"), "utf8"), "init");
  return deploy(file, place, { node: NODE });
}

async function compose(place: Place): Promise<Started> {
  const { node, proxy } = COMPOSE.services;
  expect(proxy.ports).toEqual([`${RESP_PORT}:${RESP_PORT}`]);
  return deploy(await plan(place), place, { node: node.command, proxy: proxy.command, variables: node.environment });
}

/** Without Kubernetes, the chart cannot choose its own deadline, as it does in `helm install`. */
async function installChart(place: Place): Promise<Started> {
  const until = new Date(Date.now() + 3_600_000).toISOString().replace(/\.\d+/, "");
  const { clusterFile, proxyCommand = [], targets } = await chartDeployment(`bootstrap.until=${until}`);
  expect(targets[RESP_PORT]).toEqual(["proxy"]);
  return deploy(clusterFile, place, { node: NODE, proxy: proxyCommand.slice(1), isPermitted: true });
}

export const ENTRY_POINTS: readonly EntryPoint[] = [
  { name: "sherd start", hasProxy: true, start: (place) => launch(["start"], place) },
  { name: "the image", hasProxy: true, start: (place) => launch(imageArguments(), place) },
  { name: "Compose", hasProxy: true, start: compose },
  { name: "the chart", hasProxy: true, start: installChart },
  { name: "sherd plan", hasProxy: false, start: async (place) => deploy(await plan(place), place, { node: NODE }) },
  { name: "sherd init", hasProxy: false, start: initialize },
  { name: "sherd cluster create", hasProxy: false, start: createOnAgents },
  { name: "startNode", hasProxy: false, start: ({ directory: data, hosts: [host] }) => embed({ data, host }) },
  { name: "a temporary node", hasProxy: false, start: () => embed({ temporary: true }) },
];
