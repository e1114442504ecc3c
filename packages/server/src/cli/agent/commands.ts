import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { type AgentAddress, formatAgentAddress, type HostReport, removalBlocker } from "../../daemon/agent/index.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { print } from "../../terminal/output.ts";
import { table } from "../../terminal/text-table.ts";
import { runSubcommand } from "../exit.ts";
import { addCredentialOptions, type CredentialOptions } from "../options/credentials.ts";
import { describe, type FoundNode, findNodes, labelOf, nodeRefOf, nodesOf, waitUntilReady } from "./nodes.ts";
import { type AgentClient, type AgentOptions, addAgentOptions, agentClient } from "./options.ts";
import { readdress } from "./readdress.ts";
import { checkRestart } from "./restart-guard.ts";

const WHAT = "a cluster such as demo, or a node such as demo/node-1";

interface RemoveOptions extends AgentOptions {
  readonly deleteData?: true;
}

export function registerAgentCommands(machine: Command): void {
  const verb = (usage: string, help: string): Command => addAgentOptions(machine.command(usage).description(help));
  const run = (body: (request: AgentClient, options: AgentOptions) => Promise<ExitCode>, options: AgentOptions) =>
    runSubcommand(() => body(agentClient(options), options));

  verb("list", "list the nodes on the hosts; exits with 1 if a host agent is unreachable")
    .option("--json", "print JSON")
    .action((options: AgentOptions & { readonly json?: true }) =>
      run((request) => list(request, options.machines, options.json === true), options),
    );
  const onNodes = <Options extends AgentOptions>(
    name: string,
    help: string,
    act: (request: AgentClient, nodes: readonly FoundNode[], options: Options) => Promise<ExitCode>,
  ): Command =>
    verb(name, help)
      .argument("<what...>", WHAT)
      .action((what: string[], options: Options) =>
        run(async (request) => act(request, await findNodes(request, options.machines, what), options), options),
      );
  onNodes("start", "start nodes, keep them running, and wait until they are ready", (request, nodes) =>
    start(request, startable(nodes)),
  );
  onNodes("stop", "stop nodes and leave them stopped", (request, nodes) => end(request, nodes, "stop"));
  onNodes("kill", "kill nodes immediately, even if they hang, and leave them stopped", (request, nodes) =>
    end(request, nodes, "kill"),
  );
  addCredentialOptions(onNodes("restart", "restart nodes one at a time, waiting for each to become ready", restart));
  verb("readdress", "restart a cluster's nodes with the new addresses of their hosts, given by --machines")
    .argument("<cluster>", "a cluster such as demo")
    .action((location: string, options: AgentOptions) =>
      run(async (request) => {
        const moved = await readdress(request, options.machines, location);
        if (moved.length > 0) return start(request, moved);
        print(`No node of ${location} needs a restart.`);
        return EXIT.ok;
      }, options),
    );
  verb("logs", "print the last lines of a node's log")
    .argument("<node>", "a node such as demo/node-1")
    .action((what: string, options: AgentOptions) => run((request) => logs(request, options.machines, what), options));
  onNodes("remove", "remove stopped nodes from their hosts", (request, nodes, options: RemoveOptions) =>
    remove(request, nodes, options.deleteData === true),
  ).option("--delete-data", "also remove nodes that hold data, and delete the data permanently");
  verb("shutdown", "stop the host agents and all their nodes; the next agent restarts the same nodes")
    .option("--leave-nodes", "stop only the agents")
    .action((options: AgentOptions & { readonly leaveNodes?: true }) =>
      run((request) => shutdown(request, options.machines, options.leaveNodes !== true), options),
    );
}

type Listed = { readonly machine: string } & (HostReport | { readonly problem: string });

async function list(request: AgentClient, machines: readonly AgentAddress[], json: boolean): Promise<ExitCode> {
  const nodes: FoundNode[] = [];
  const listed = await Promise.all(
    machines.map(async (machine): Promise<Listed> => {
      try {
        const report = await request(machine, "list", {});
        nodes.push(...nodesOf(machine, report));
        return { machine: formatAgentAddress(machine), ...report };
      } catch (error) {
        // With a single host there is nothing else to list, so the error is the result.
        if (!(error instanceof SherdError) || machines.length === 1) throw error;
        return { machine: formatAgentAddress(machine), problem: error.message };
      }
    }),
  );
  const unreachable = listed.flatMap((one) => ("problem" in one ? [one.problem] : []));
  if (json) print(JSON.stringify(listed, undefined, 2));
  else if (nodes.length > 0) for (const line of asTable(nodes)) print(line);
  else if (unreachable.length === 0) print("There are no nodes. Create a cluster with `sherd cluster create`.");
  if (!json) for (const problem of unreachable) print(problem);
  return unreachable.length === 0 ? EXIT.ok : EXIT.no;
}

function asTable(nodes: readonly FoundNode[]): string[] {
  const sorted = [...nodes].sort((a, b) => labelOf(a).localeCompare(labelOf(b), "en", { numeric: true }));
  const rows = sorted.map((found) => {
    const { pid, addresses, removed } = found.report;
    const state = removed === true ? "removed" : found.report.state;
    const { host, respPort, clusterPort, grpcPort, httpPort } = addresses;
    const ports = [respPort, clusterPort, grpcPort, httpPort].map(String);
    return [labelOf(found), state, formatAgentAddress(found.machine), `${pid ?? "-"}`, host, ...ports];
  });
  const troubled = members(sorted).filter(({ report: { state, failures, problem } }) =>
    state === "ready" || state === "stopped" ? failures > 1 : problem !== undefined,
  );
  return [
    ...table([["NODE", "STATE", "MACHINE", "PID", "HOST", "RESP", "CLUSTER", "GRPC", "HTTP"], ...rows]),
    ...troubled.map(describe),
  ];
}

const members = (nodes: readonly FoundNode[]): FoundNode[] => nodes.filter(({ report }) => report.removed !== true);

/** Skips removed nodes. If only removed nodes were named, they are kept, so that the start fails with the reason. */
function startable(nodes: readonly FoundNode[]): readonly FoundNode[] {
  const left = members(nodes);
  return left.length > 0 ? left : nodes;
}

async function start(request: AgentClient, nodes: readonly FoundNode[]): Promise<ExitCode> {
  await Promise.all(nodes.map((found) => request(found.machine, "start", nodeRefOf(found))));
  const missing = await waitUntilReady(request, nodes);
  for (const line of missing) process.stderr.write(`${line}\n`);
  if (missing.length === 0) print(`${nodes.map(labelOf).join(", ")}: ready`);
  return missing.length === 0 ? EXIT.ok : EXIT.no;
}

async function end(request: AgentClient, nodes: readonly FoundNode[], how: "stop" | "kill"): Promise<ExitCode> {
  await Promise.all(nodes.map((found) => request(found.machine, how, nodeRefOf(found))));
  print(`${nodes.map(labelOf).join(", ")}: ${how === "stop" ? "stopped" : "killed"}`);
  return EXIT.ok;
}

/** Performs a rolling restart. It ends at the first node that the cluster cannot do without. */
async function restart(
  request: AgentClient,
  nodes: readonly FoundNode[],
  options: AgentOptions & CredentialOptions,
): Promise<ExitCode> {
  // On each host, the nodes that are not ready go first, because they would prevent the restart of the others.
  const rank = ({ machine, report }: FoundNode): number =>
    2 * options.machines.indexOf(machine) + Number(report.state === "ready");
  for (const found of [...startable(nodes)].sort((a, b) => rank(a) - rank(b))) {
    await checkRestart(found, await findNodes(request, options.machines, [found.location]), options);
    await request(found.machine, "stop", nodeRefOf(found));
    const code = await start(request, [found]);
    if (code !== EXIT.ok) return code;
  }
  return EXIT.ok;
}

async function logs(request: AgentClient, machines: readonly AgentAddress[], what: string): Promise<ExitCode> {
  const [found, ...others] = await findNodes(request, machines, [what]);
  if (found === undefined || others.length > 0) {
    throw new SherdError("SHERD_CONFIG_INVALID", `${what} is a cluster. Name one node, such as ${what}/node-1.`);
  }
  process.stdout.write((await request(found.machine, "logs", nodeRefOf(found))).text);
  return EXIT.ok;
}

async function remove(request: AgentClient, nodes: readonly FoundNode[], data: boolean): Promise<ExitCode> {
  // The agents check this too, but some of them would have removed their nodes before another one refuses.
  for (const found of nodes) {
    const why = removalBlocker(found.report, data);
    if (why !== undefined) throw new SherdError("SHERD_LOCATION_KEPT", `${labelOf(found)} ${why}.`);
  }
  // Remove sequentially, because removing a cluster's last node on a host also deletes the cluster's directory.
  for (const found of nodes) await request(found.machine, "remove", { ...nodeRefOf(found), data });
  print(`${nodes.map(labelOf).join(", ")}: removed`);
  return EXIT.ok;
}

async function shutdown(request: AgentClient, machines: readonly AgentAddress[], nodes: boolean): Promise<ExitCode> {
  const ended = await Promise.allSettled(
    machines.map(async (machine) => {
      const { stopped } = await request(machine, "shutdown", { nodes });
      print(
        `${formatAgentAddress(machine)}: agent stopped${nodes ? `; nodes stopped: ${stopped}` : "; its nodes keep running"}`,
      );
    }),
  );
  for (const result of ended) if (result.status === "rejected") throw result.reason;
  return EXIT.ok;
}
