import { fileURLToPath } from "node:url";
import { SherdError } from "../../core/base/index.ts";
import {
  AgentGuard,
  formatAgentAddress,
  givenAgentSecret,
  HostAgent,
  hasPasswordOnHost,
  openAgentService,
} from "../../daemon/agent/index.ts";
import { MACHINE_SECRET_VARIABLE } from "../../daemon/client-variables.ts";
import { defaultMemoryMib } from "../../daemon/default-budget.ts";
import { isLoopback } from "../../daemon/exposure.ts";
import { loopbackNameWarning } from "../../daemon/listen-hosts.ts";
import { nodeEnvironment, type Resolved, variableName } from "../../daemon/settings/index.ts";
import { checkSharedSettings } from "../../daemon/shared-settings.ts";
import { onStopSignals, terminalSignals } from "../../daemon/stop-signals.ts";
import { NodeTls, tlsSettings } from "../../daemon/tls.ts";
import { checkHost, checkLabels } from "../../planning/cluster-file.ts";
import type { TlsLog } from "../../platform/tls/index.ts";
import { userPath } from "../../platform/user-path.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { print } from "../../terminal/output.ts";
import { printWarnings } from "../options/settings.ts";

export interface RunAgentOptions {
  readonly storage: string;
  readonly host: string;
  readonly port: number;
  readonly stopNodes?: true;
}

const tlsLog: TlsLog = (_level, message) => print(message);

/** Runs the host agent until it receives a stop signal or `sherd machine shutdown`. */
export async function runAgent(options: RunAgentOptions, resolved: Resolved): Promise<ExitCode> {
  printWarnings(resolved);
  const { host, port } = options;
  const { values } = resolved;
  checkHost(host, "--host", "listen");
  checkLabels(values);
  const { peers } = tlsSettings(values);
  await checkAgentExposure(host, peers !== undefined || values.insecure === true);
  const unreachable = await loopbackNameWarning(host);
  if (unreachable !== undefined) print(`warning: ${unreachable}`);
  const tls = await NodeTls.open({ peers }, tlsLog);
  // With --stop-nodes and no certificate to reload, closing the terminal stops everything, as with `sherd start`.
  const stopsOnHangup = options.stopNodes === true && peers === undefined && terminalSignals().includes("SIGHUP");
  if (!stopsOnHangup) reloadOnHangup(tls);
  const [storage, secret] = [userPath(options.storage), givenAgentSecret()];
  const machine = await HostAgent.open({
    storage,
    nodeCommand: [process.execPath, fileURLToPath(new URL("../../../bin/sherd.cjs", import.meta.url)), "node"],
    labels: { machine: values.machine, zone: values.zone },
    environment: (nodes, token, labels) => ({
      // The default comes first, so that an explicit setting overrides it.
      [variableName("memoryMib")]: String(defaultMemoryMib(nodes, values.cacheMib)),
      ...nodeEnvironment(resolved, process.env),
      [MACHINE_SECRET_VARIABLE]: undefined,
      [variableName("joinToken")]: token,
      [variableName("machine")]: labels.machine,
      [variableName("zone")]: labels.zone,
    }),
    checkSettings: (newClusterHost) => checkSharedSettings(values, { newClusterHost, warn: print }),
    print,
  });
  try {
    let end: (isStopRequested: boolean) => void = () => {};
    const ended = new Promise<boolean>((resolve) => {
      end = resolve;
    });
    const hasPassword = (): boolean => hasPasswordOnHost(values, machine.directories);
    const service = await openAgentService(machine, {
      host,
      port,
      tls: tls.peers && { identity: tls.peers, clientAuth: "peer" },
      guard: peers === undefined ? new AgentGuard({ storage, secret, hasPassword }) : undefined,
      print,
      onShutdown: () => end(true),
    });
    onStopSignals(
      process,
      stopsOnHangup ? ["SIGINT", "SIGTERM", "SIGHUP"] : ["SIGINT", "SIGTERM"],
      () => end(false),
      () => process.exit(EXIT.error),
    );
    print(`Listening on ${formatAgentAddress(service)}; nodes are stored in ${options.storage}.`);
    await machine.startDesired();
    const isStopRequested = await ended;
    await service.close();
    if (!isStopRequested && options.stopNodes === true) await machine.stopAll();
  } finally {
    await machine.close();
    tls.close();
  }
  print(describeEnd(machine.running));
  return EXIT.ok;
}

function reloadOnHangup(tls: NodeTls): void {
  process.on("SIGHUP", () => {
    print(tls.peers === undefined ? "SIGHUP: there is no certificate to reload" : "SIGHUP: reloading the certificate");
    void tls.reload();
  });
}

const describeEnd = (running: number): string =>
  running === 0
    ? "Stopped. No node is running."
    : `Stopped. Nodes still running: ${running}. The next agent on this directory adopts them, and \`sherd machine shutdown\` then stops them too.`;

/**
 * Throws SHERD_INSECURE if the agent would be reachable from other hosts without node certificates. A client of the
 * agent can start and stop processes, and the agent's secret does not encrypt the join tokens that it is sent.
 */
async function checkAgentExposure(host: string, safe: boolean): Promise<void> {
  if (safe || (await isLoopback(host))) return;
  const detail = `The host agent would listen on ${host}, which other hosts can reach, but has no node certificates (peerTlsCert, peerTlsKey and peerTlsCa, or tlsCa with tlsCert).`;
  throw new SherdError("SHERD_INSECURE", detail);
}
