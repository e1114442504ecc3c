import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { keptBecause, type MachineAddress, type MachineReport, machineText } from "../../daemon/machine/index.ts";
import { EXIT, type ExitCode, runSubcommand } from "../exit.ts";
import { table } from "../text-table.ts";
import { describe, type FoundNode, findNodes, labelOf, nodesOf, placeOf, waitUntilReady } from "./nodes.ts";
import { type Ask, addMachineOptions, asking, type MachineOptions } from "./options.ts";
import { readdress } from "./readdressing.ts";

const WHAT = "a cluster such as demo, or a node such as demo/node-1";

interface RemoveOptions extends MachineOptions {
  readonly deleteData?: true;
}

export function registerVerbs(machine: Command): void {
  const verb = (usage: string, help: string): Command => addMachineOptions(machine.command(usage).description(help));
  const run = (body: (ask: Ask, options: MachineOptions) => Promise<ExitCode>, options: MachineOptions) =>
    runSubcommand(() => body(asking(options), options));

  verb("list", "list the nodes on the hosts; exits with 1 if a host agent is unreachable")
    .option("--json", "print JSON")
    .action((options: MachineOptions & { readonly json?: true }) =>
      run((ask) => list(ask, options.machines, options.json === true), options),
    );
  const onNodes = <Options extends MachineOptions>(
    name: string,
    help: string,
    act: (ask: Ask, nodes: readonly FoundNode[], options: Options) => Promise<ExitCode>,
  ): Command =>
    verb(name, help)
      .argument("<what...>", WHAT)
      .action((what: string[], options: Options) =>
        run(async (ask) => act(ask, await findNodes(ask, options.machines, what), options), options),
      );
  onNodes("start", "start nodes, keep them running, and wait until they are ready", (ask, nodes) =>
    start(ask, startable(nodes)),
  );
  onNodes("stop", "stop nodes and leave them stopped", (ask, nodes) => end(ask, nodes, "stop"));
  onNodes("kill", "kill nodes immediately, even if they hang, and leave them stopped", (ask, nodes) =>
    end(ask, nodes, "kill"),
  );
  onNodes("restart", "restart nodes one at a time, waiting for each to become ready", restart);
  verb("readdress", "restart a cluster's nodes with the new addresses of their hosts, given by --machines")
    .argument("<cluster>", "a cluster such as demo")
    .action((location: string, options: MachineOptions) =>
      run(async (ask) => {
        const moved = await readdress(ask, options.machines, location);
        if (moved.length > 0) return start(ask, moved);
        print(`No node of ${location} needs a restart.`);
        return EXIT.ok;
      }, options),
    );
  verb("logs", "print the last lines of a node's log")
    .argument("<node>", "a node such as demo/node-1")
    .action((what: string, options: MachineOptions) => run((ask) => logs(ask, options.machines, what), options));
  onNodes("remove", "remove stopped nodes from their hosts", (ask, nodes, options: RemoveOptions) =>
    remove(ask, nodes, options.deleteData === true),
  ).option("--delete-data", "also remove nodes that hold data, and delete the data permanently");
  verb("shutdown", "stop the host agents and all their nodes; the next agent restarts the same nodes")
    .option("--leave-nodes", "stop only the agents")
    .action((options: MachineOptions & { readonly leaveNodes?: true }) =>
      run((ask) => shutdown(ask, options.machines, options.leaveNodes !== true), options),
    );
}

const print = (line: string): void => {
  process.stdout.write(`${line}\n`);
};

type Listed = { readonly machine: string } & (MachineReport | { readonly problem: string });

async function list(ask: Ask, machines: readonly MachineAddress[], json: boolean): Promise<ExitCode> {
  const nodes: FoundNode[] = [];
  const listed = await Promise.all(
    machines.map(async (machine): Promise<Listed> => {
      try {
        const report = await ask(machine, "list", {});
        nodes.push(...nodesOf(machine, report));
        return { machine: machineText(machine), ...report };
      } catch (error) {
        // With a single host there is nothing else to list, so the error is the result.
        if (!(error instanceof SherdError) || machines.length === 1) throw error;
        return { machine: machineText(machine), problem: error.message };
      }
    }),
  );
  const silent = listed.flatMap((one) => ("problem" in one ? [one.problem] : []));
  if (json) print(JSON.stringify(listed, undefined, 2));
  else if (nodes.length > 0) for (const line of asTable(nodes)) print(line);
  else if (silent.length === 0) print("There are no nodes. Create a cluster with `sherd cluster create`.");
  if (!json) for (const problem of silent) print(problem);
  return silent.length === 0 ? EXIT.ok : EXIT.no;
}

function asTable(nodes: readonly FoundNode[]): string[] {
  const sorted = [...nodes].sort((a, b) => (labelOf(a) < labelOf(b) ? -1 : 1));
  const rows = sorted.map((found) => {
    const { pid, addresses, removed } = found.report;
    const state = removed === true ? "removed" : found.report.state;
    const { host, respPort, clusterPort, grpcPort, httpPort } = addresses;
    const ports = [respPort, clusterPort, grpcPort, httpPort].map(String);
    return [labelOf(found), state, machineText(found.machine), `${pid ?? "-"}`, host, ...ports];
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

async function start(ask: Ask, nodes: readonly FoundNode[]): Promise<ExitCode> {
  await Promise.all(nodes.map((found) => ask(found.machine, "start", placeOf(found))));
  const missing = await waitUntilReady(ask, nodes);
  for (const line of missing) process.stderr.write(`${line}\n`);
  if (missing.length === 0) print(`${nodes.map(labelOf).join(", ")}: ready`);
  return missing.length === 0 ? EXIT.ok : EXIT.no;
}

async function end(ask: Ask, nodes: readonly FoundNode[], how: "stop" | "kill"): Promise<ExitCode> {
  await Promise.all(nodes.map((found) => ask(found.machine, how, placeOf(found))));
  print(`${nodes.map(labelOf).join(", ")}: ${how === "stop" ? "stopped" : "killed"}`);
  return EXIT.ok;
}

/** Performs a rolling restart. A node is restarted only while all others are ready, so every shard keeps its quorum. */
async function restart(ask: Ask, nodes: readonly FoundNode[], { machines }: MachineOptions): Promise<ExitCode> {
  for (const found of startable(nodes)) {
    const cluster = members(await findNodes(ask, machines, [found.location]));
    const away = cluster.find((other) => other.report.state !== "ready" && labelOf(other) !== labelOf(found));
    if (away !== undefined) {
      const detail = `${labelOf(found)} was not restarted, because another node is not ready: ${describe(away)}`;
      throw new SherdError("SHERD_MACHINE_REFUSED", detail);
    }
    await ask(found.machine, "stop", placeOf(found));
    const code = await start(ask, [found]);
    if (code !== EXIT.ok) return code;
  }
  return EXIT.ok;
}

async function logs(ask: Ask, machines: readonly MachineAddress[], what: string): Promise<ExitCode> {
  const [found, ...others] = await findNodes(ask, machines, [what]);
  if (found === undefined || others.length > 0) {
    throw new SherdError("SHERD_CONFIG_INVALID", `${what} is a cluster. Name one node, such as ${what}/node-1.`);
  }
  process.stdout.write((await ask(found.machine, "logs", placeOf(found))).text);
  return EXIT.ok;
}

async function remove(ask: Ask, nodes: readonly FoundNode[], data: boolean): Promise<ExitCode> {
  // The agents check this too, but some of them would have removed their nodes before another one refuses.
  for (const found of nodes) {
    const why = keptBecause(found.report, data);
    if (why !== undefined) throw new SherdError("SHERD_LOCATION_KEPT", `${labelOf(found)} ${why}.`);
  }
  // Remove sequentially, because removing a cluster's last node on a host also deletes the cluster's directory.
  for (const found of nodes) await ask(found.machine, "remove", { ...placeOf(found), data });
  print(`${nodes.map(labelOf).join(", ")}: removed`);
  return EXIT.ok;
}

async function shutdown(ask: Ask, machines: readonly MachineAddress[], nodes: boolean): Promise<ExitCode> {
  const ended = await Promise.allSettled(
    machines.map(async (machine) => {
      const { stopped } = await ask(machine, "shutdown", { nodes });
      print(
        `${machineText(machine)}: agent stopped${nodes ? `; nodes stopped: ${stopped}` : "; its nodes keep running"}`,
      );
    }),
  );
  for (const result of ended) if (result.status === "rejected") throw result.reason;
  return EXIT.ok;
}
