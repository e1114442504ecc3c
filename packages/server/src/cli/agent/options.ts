import { type Command, InvalidArgumentError, Option } from "commander";
import { NODES_MAX } from "../../core/base/index.ts";
import {
  AGENT_PORT_DEFAULT,
  type AgentAddress,
  type AgentCall,
  type AgentCalls,
  formatAgentAddress,
  requestAgent,
} from "../../daemon/agent/index.ts";
import { MACHINES_VARIABLE } from "../../daemon/client-variables.ts";
import { hostSchema } from "../../planning/cluster-file.ts";
import { type ClientTls } from "../../remote/address.ts";
import { diagnosed } from "../../remote/diagnosis.ts";
import { addJsonOption, type ReportOptions } from "../admin/report.ts";
import { addTlsOptions, clientTls, type TlsOptions } from "../options/tls-options.ts";

/** The options of a subcommand that sends requests to host agents. */
export interface AgentOptions extends TlsOptions, ReportOptions {
  readonly machines: readonly AgentAddress[];
}

export const addAgentOptions = (command: Command): Command => addJsonOption(addTlsOptions(addMachinesOption(command)));

export function addMachinesOption(command: Command): Command {
  const here = `127.0.0.1:${AGENT_PORT_DEFAULT}`;
  return command.addOption(machinesOption().default(parseMachines(here), here));
}

/** Makes a command name its hosts before it changes them, if the variable has chosen them. */
export const announceMachines = (command: Command): Command =>
  command.hook("preAction", () => {
    if (command.getOptionValueSource("machines") !== "env") return;
    const hosts = command.opts<AgentOptions>().machines.map(formatAgentAddress).join(",");
    process.stderr.write(`Using the host agents at ${hosts}, from ${MACHINES_VARIABLE}.\n`);
  });

export const machinesOption = (): Option =>
  new Option("--machines <address,...>", "addresses of the host agents")
    .env(MACHINES_VARIABLE)
    .argParser(parseMachines);

const ADDRESS = /^(?:\[([^\]]*)\]|([^:]*))(?::(\d{1,5}))?$/;

/** Parses a list such as `10.0.0.1,10.0.0.2:7940,[::1]:7940`. */
export function parseMachines(text: string): AgentAddress[] {
  const machines = text.split(",").map((part): AgentAddress => {
    const match = ADDRESS.exec(part.trim());
    const host = match?.[1] ?? match?.[2] ?? "";
    const port = Number(match?.[3] ?? AGENT_PORT_DEFAULT);
    if (!hostSchema.safeParse(host).success || port < 1 || port > 65_535) {
      throw new InvalidArgumentError(`Expected addresses such as 10.0.0.1,10.0.0.2:${AGENT_PORT_DEFAULT}.`);
    }
    return { host, port };
  });
  if (machines.length > NODES_MAX) throw new InvalidArgumentError(`At most ${NODES_MAX} hosts are allowed.`);
  const twice = machines.map(formatAgentAddress).find((address, at, all) => all.indexOf(address) !== at);
  if (twice !== undefined) throw new InvalidArgumentError(`${twice} is listed twice.`);
  return machines;
}

/** Sends one request to a host agent. Calls may run concurrently. */
export type AgentClient = <Call extends AgentCall>(
  machine: AgentAddress,
  call: Call,
  request: AgentCalls[Call]["request"],
) => Promise<AgentCalls[Call]["reply"]>;

/** Throws what `clientTls` throws. The returned function throws what `requestAgent` throws. */
export function agentClient(options: TlsOptions): AgentClient {
  const tls: ClientTls | undefined = clientTls(options);
  return (machine, call, request) => diagnosed({ ...machine, tls }, () => requestAgent(machine, call, request, tls));
}
