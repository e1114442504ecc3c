import { existsSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import type { Command } from "commander";
import { defaultMemoryMib } from "../daemon/default-budget.ts";
import type { Launcher, LocalCluster, LocalProxy } from "../daemon/index.ts";
import { socketText } from "../daemon/ports.ts";
import { nodeEnvironment, type Resolved, settingNames, variableName } from "../daemon/settings/index.ts";
import { onStopSignals, terminalSignals } from "../daemon/stop-signals.ts";
import { type TlsSettings, tlsSettings } from "../daemon/tls.ts";
import type { ClusterFile } from "../planning/index.ts";
import { PRESET_IGNORED, presetNameOf } from "../planning/preset.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { countOf, print } from "../terminal/output.ts";
import { runSubcommand } from "./exit.ts";
import { addSettingFlags, printWarnings, type SettingFlags, settingsOf } from "./options/settings.ts";
import { warnOfSeveralShards } from "./second-shard.ts";

interface Address {
  readonly host: string;
  readonly port: number;
}

export function register(program: Command): void {
  const command = program
    .command("start")
    .description("start a cluster on this host and keep its nodes running until Ctrl-C");
  addSettingFlags(command, settingNames("start"), "start").action((options: SettingFlags) =>
    runSubcommand(() => start(settingsOf("start", options))),
  );
}

async function start(resolved: Resolved): Promise<ExitCode> {
  printWarnings(resolved);
  const startedMs = performance.now();
  const { openLocalCluster, checkPortsFree, checkSharedSettings, Launcher, LocalProxy } = await import(
    "../daemon/index.ts"
  );
  const { nodes, shards, replicas, host, listen, preset, respPortMode, proxyPort, reportedRole } = resolved.values;
  const data = resolved.values.data as string;
  const { clients } = tlsSettings(resolved.values);
  const cluster = await openLocalCluster({
    data,
    nodes,
    shards,
    replicas,
    host,
    listen,
    preset,
    respPortMode,
    ports: resolved.values,
    proxy: { inNewCluster: proxyPort === undefined && reportedRole !== "elected" },
  });
  try {
    const newClusterHost = cluster.created ? cluster.file.nodes[0]?.host : undefined;
    await checkSharedSettings(resolved.values, { newClusterHost, warn: print });
    await checkPortsFree(cluster.file);
    const sherd = [process.execPath, fileURLToPath(new URL("../../bin/sherd.cjs", import.meta.url))] as const;
    const proxy = await LocalProxy.plan(cluster, resolved.values, { sherd, print });
    await cluster.save();
    print(describeBeginning(cluster, data));
    if (cluster.created && cluster.file.preset !== undefined) warnOfSeveralShards(cluster.file);
    if (preset !== undefined && preset !== presetNameOf(cluster.file)) process.stderr.write(`${PRESET_IGNORED}\n`);
    const launcher = new Launcher({
      file: cluster.file,
      clusterFile: cluster.path,
      data,
      nodeCommand: [...sherd, "node"],
      environment: {
        // The default comes first, so that an explicit setting overrides it.
        [variableName("memoryMib")]: String(defaultMemoryMib(cluster.file.nodes.length, resolved.values.cacheMib)),
        ...nodeEnvironment(resolved, process.env),
        [variableName("respPortMode")]: cluster.respPortMode,
      },
      print,
    });
    return await supervise(launcher, proxy, (proxyAddress) => {
      const self = selfCommand(process.argv[1] ?? "sherd", process.cwd());
      const ready = new Set(launcher.readyNodes);
      print(describeReady(cluster.file, ready, performance.now() - startedMs, self, clients, proxyAddress));
    });
  } finally {
    await cluster.release();
  }
}

/** Runs the nodes and the proxy until a signal stops them, or until no node is left. */
async function supervise(
  launcher: Launcher,
  proxy: LocalProxy | undefined,
  printBanner: (proxy: Address | undefined) => void,
): Promise<ExitCode> {
  let isStopRequested = false;
  onStopSignals(
    process,
    ["SIGTERM", ...terminalSignals()],
    () => {
      isStopRequested = true;
      print("Stopping ...");
      // The proxy's clients need the nodes to finish their commands.
      void Promise.resolve(proxy?.stop()).then(() => launcher.stop());
    },
    () => {
      proxy?.kill();
      void launcher.stop();
      launcher.kill();
    },
  );
  launcher.start();
  const finishStart = async (): Promise<void> => {
    const proxyAddress = await proxy?.start(launcher.startupComplete);
    if (isStopRequested) return;
    // Nodes without their proxy would leave the applications' port closed.
    if (proxy !== undefined && proxyAddress === undefined) return await launcher.stop();
    await launcher.startupComplete;
    if (!isStopRequested) printBanner(proxyAddress);
  };
  void finishStart();
  await launcher.ended;
  await proxy?.stop();
  print(isStopRequested ? "Stopped." : "No node is running any more.");
  return isStopRequested ? EXIT.ok : EXIT.error;
}

function describeBeginning({ created, file, shards, replicas }: LocalCluster, data: string): string {
  const size = `${countOf(file.nodes.length, "node")}, ${countOf(shards, "shard")}`;
  // Joining nodes may be about to raise the replica count, so it is not printed.
  if (file.nodes.some(({ joined }) => joined)) return `Starting the cluster in ${data}: ${size}.`;
  const shape = `${size}, ${countOf(replicas, "replica")} per shard`;
  const risk =
    replicas < 3 ? ` With ${countOf(replicas, "replica")}, the cluster does not tolerate a node failure.` : "";
  return `Starting ${created ? "a new cluster" : "the cluster"} in ${data}: ${shape}.${risk}`;
}

/**
 * Returns the command that runs this program, for hints that the user can paste. The command depends on whether sherd
 * runs from a checkout, through npx or from a global installation.
 */
export function selfCommand(program: string, workingDirectory: string): string {
  const path = relative(workingDirectory, program);
  const linked = join("node_modules", ".bin", "sherd");
  if (existsSync(join(workingDirectory, linked))) {
    // Inside the checkout, npx would install the package again.
    return path.startsWith("packages") ? linked : "npx sherd";
  }
  if (!/\.c?js$/.test(program)) return "sherd";
  return `node ${path.startsWith("..") ? program : path}`;
}

export function describeReady(
  file: ClusterFile,
  readyNodes: ReadonlySet<string>,
  tookMs: number,
  self: string,
  tls?: TlsSettings["clients"],
  proxy?: Address,
): string {
  const nodes = file.nodes.filter((node) => readyNodes.has(node.name));
  const first = nodes[0];
  if (first === undefined) return "No node is ready.";
  const forClients = proxy ?? { host: first.host, port: first.respPort };
  const missing = file.nodes.length - nodes.length;
  return [
    missing === 0
      ? `Ready after ${(tookMs / 1000).toFixed(1)} s.`
      : `${nodes.length} of ${countOf(file.nodes.length, "node")} ready.`,
    ...nodes.map(
      (node) =>
        `  ${node.name}  RESP ${node.host}:${node.respPort}  cluster ${node.host}:${node.clusterPort}  gRPC ${node.host}:${node.grpcPort}  HTTP ${tls === undefined ? "http" : "https"}://${node.host}:${node.httpPort}`,
    ),
    ...(proxy === undefined ? [] : [`  proxy   RESP ${socketText(proxy.host, proxy.port)}  (for applications)`]),
    `Console: ${tls === undefined ? "http" : "https"}://${socketText(first.host, first.httpPort)}/`,
    "Try:",
    `  redis-cli -h ${forClients.host} -p ${forClients.port}${tlsFlags(tls, "--cacert")} set greeting hello`,
    `  ${self} get greeting --host ${forClients.host} --port ${forClients.port}${tlsFlags(tls, "--ca")}`,
    `  ${self} status --host ${first.host} --http-port ${first.httpPort}${tlsFlags(tls, "--ca")}`,
    "Press Ctrl-C to stop the cluster. Its data is kept.",
  ].join("\n");
}

/** The paths of the client's certificate and key are not known here, so they are placeholders. */
function tlsFlags(tls: TlsSettings["clients"], caFlag: string): string {
  if (tls === undefined) return "";
  const ca = tls.files.ca === undefined ? "" : ` ${caFlag} ${tls.files.ca}`;
  return ` --tls${ca}${tls.clientAuth === "require" ? " --cert CERT --key KEY" : ""}`;
}
