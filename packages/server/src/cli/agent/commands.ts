import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { type AgentAddress, formatAgentAddress, type HostReport, removalBlocker } from "../../daemon/agent/index.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { print, writeText } from "../../terminal/output.ts";
import { table } from "../../terminal/text-table.ts";
import { type AdminOptions, addAdminOptions } from "../admin/client.ts";
import { type Outcome, runAdminCommand } from "../admin/outcome.ts";
import { printReport } from "../admin/report.ts";
import { runSubcommand } from "../exit.ts";
import {
  describe,
  type FoundNode,
  findNodes,
  labelOf,
  nodeFields,
  nodeRefOf,
  nodesOf,
  waitUntilReady,
} from "./nodes.ts";
import {
  type AgentClient,
  type AgentOptions,
  addAgentOptions,
  addMachinesOption,
  agentClient,
  announceMachines,
} from "./options.ts";
import { readdress } from "./readdress.ts";
import { checkRestart } from "./restart-guard.ts";

const WHAT = "a cluster such as demo, or a node such as demo/node-1";

interface RemoveOptions extends AgentOptions {
  readonly deleteData?: true;
}

export function registerAgentCommands(machine: Command): void {
  const reader = (name: string, help: string): Command => addAgentOptions(machine.command(name).description(help));
  const verb = (name: string, help: string, addOptions = addAgentOptions): Command =>
    announceMachines(addOptions(machine.command(name).description(help)));
  const run = (body: (request: AgentClient, options: AgentOptions) => Promise<Outcome>, options: AgentOptions) =>
    runAdminCommand(options, () => body(agentClient(options), options));

  reader("list", "list the nodes on the hosts; exits with 1 if a host agent is unreachable").action(
    (options: AgentOptions) => runSubcommand(() => list(agentClient(options), options)),
  );
  const onNodes = <Options extends AgentOptions>(
    name: string,
    help: string,
    act: (request: AgentClient, nodes: readonly FoundNode[], options: Options) => Promise<Outcome>,
    addOptions = addAgentOptions,
  ): Command =>
    verb(name, help, addOptions)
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
  onNodes("restart", "restart nodes one at a time, waiting for each to become ready", restart, (command) =>
    addAdminOptions(addMachinesOption(command)),
  );
  verb("readdress", "restart a cluster's nodes with the new addresses of their hosts, given by --machines")
    .argument("<cluster>", "a cluster such as demo")
    .action((location: string, options: AgentOptions) =>
      run(async (request) => {
        const moved = await readdress(request, options.machines, location);
        if (moved.length > 0) return start(request, moved);
        return { ok: true, nodes: [], lines: [`No node of ${location} needs a restart.`] };
      }, options),
    );
  reader("logs", "print the last lines of a node's log")
    .argument("<node>", "a node such as demo/node-1")
    .action((what: string, options: AgentOptions) => run((request) => logs(request, options, what), options));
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

async function list(request: AgentClient, options: AgentOptions): Promise<ExitCode> {
  const { machines } = options;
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
  const lines = [...(nodes.length > 0 ? asTable(nodes) : []), ...unreachable];
  if (lines.length === 0) lines.push("There are no nodes. Create a cluster with `sherd cluster create`.");
  printReport(options, listed, lines);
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

type NodesOutcome = Outcome & { readonly nodes: readonly object[] };

function reached(nodes: readonly FoundNode[], state: string, word = state): NodesOutcome {
  print(`${nodes.map(labelOf).join(", ")}: ${word}`);
  return { ok: true, nodes: nodes.map((found) => nodeFields(found, state)) };
}

async function start(request: AgentClient, nodes: readonly FoundNode[]): Promise<NodesOutcome> {
  await Promise.all(nodes.map((found) => request(found.machine, "start", nodeRefOf(found))));
  const missing = await waitUntilReady(request, nodes);
  if (missing.length === 0) return reached(nodes, "ready");
  const states = new Map(missing.map((found) => [labelOf(found), found.report.state]));
  return {
    ok: false,
    problem: missing.map(describe).join("\n"),
    nodes: nodes.map((found) => nodeFields(found, states.get(labelOf(found)) ?? "ready")),
  };
}

async function end(request: AgentClient, nodes: readonly FoundNode[], how: "stop" | "kill"): Promise<Outcome> {
  await Promise.all(nodes.map((found) => request(found.machine, how, nodeRefOf(found))));
  return reached(nodes, "stopped", how === "stop" ? "stopped" : "killed");
}

/** Performs a rolling restart. It ends at the first node that the cluster cannot do without. */
async function restart(
  request: AgentClient,
  nodes: readonly FoundNode[],
  options: AgentOptions & AdminOptions,
): Promise<Outcome> {
  // On each host, the nodes that are not ready go first, because they would prevent the restart of the others.
  const rank = ({ machine, report }: FoundNode): number =>
    2 * options.machines.indexOf(machine) + Number(report.state === "ready");
  const restarted: object[] = [];
  for (const found of [...startable(nodes)].sort((a, b) => rank(a) - rank(b))) {
    await checkRestart(found, await findNodes(request, options.machines, [found.location]), options);
    await request(found.machine, "stop", nodeRefOf(found));
    const outcome = await start(request, [found]);
    restarted.push(...outcome.nodes);
    if (!outcome.ok) return { ...outcome, nodes: restarted };
  }
  return { ok: true, nodes: restarted };
}

async function logs(request: AgentClient, { machines, json }: AgentOptions, what: string): Promise<Outcome> {
  const [found, ...others] = await findNodes(request, machines, [what]);
  if (found === undefined || others.length > 0) {
    throw new SherdError("SHERD_CONFIG_INVALID", `${what} is a cluster. Name one node, such as ${what}/node-1.`);
  }
  const { text } = await request(found.machine, "logs", nodeRefOf(found));
  if (json !== true) writeText(text);
  return { ok: true, ...nodeRefOf(found), log: text.split("\n").filter((line) => line !== "") };
}

async function remove(request: AgentClient, nodes: readonly FoundNode[], data: boolean): Promise<Outcome> {
  // The agents check this too, but some of them would have removed their nodes before another one refuses.
  for (const found of nodes) {
    const why = removalBlocker(found.report, data);
    if (why !== undefined) throw new SherdError("SHERD_LOCATION_KEPT", `${labelOf(found)} ${why}.`);
  }
  // Remove sequentially, because removing a cluster's last node on a host also deletes the cluster's directory.
  for (const found of nodes) await request(found.machine, "remove", { ...nodeRefOf(found), data });
  return reached(nodes, "removed");
}

async function shutdown(request: AgentClient, machines: readonly AgentAddress[], nodes: boolean): Promise<Outcome> {
  const ended = await Promise.allSettled(
    machines.map(async (machine) => {
      const { stopped } = await request(machine, "shutdown", { nodes });
      print(
        `${formatAgentAddress(machine)}: agent stopped${nodes ? `; nodes stopped: ${stopped}` : "; its nodes keep running"}`,
      );
      return { machine: formatAgentAddress(machine), nodesStopped: stopped };
    }),
  );
  const agents = ended.map((result) => {
    if (result.status === "rejected") throw result.reason;
    return result.value;
  });
  return { ok: true, agents };
}
