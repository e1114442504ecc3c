import { type BudgetUse, RateLimitedLog } from "../core/base/index.ts";
import type { FullCompactionControl } from "../core/env/index.ts";
import type { Access } from "../core/execution/acl/index.ts";
import type { Node } from "../core/node/index.ts";
import { CONNECTIONS_MAX } from "../core/service/admin/index.ts";
import { Connections } from "../core/service/connection/index.ts";
import type { MinuteCounts } from "../core/service/console/index.ts";
import {
  type CallOptions,
  type FinishedCall,
  type Front,
  GrpcStatistics,
  type ListenOptions,
  MetricsEndpoint,
  nodeTransfers,
  processServerInfo,
  SocketLimit,
  startGrpc,
  startHttp,
  startResp,
} from "../front/index.ts";
import { AMPLE_OPEN_FILES, descriptorShares } from "../platform/descriptors.ts";
import { peerStatusFetcher } from "./ask-peer.ts";
import { openConsole } from "./console/index.ts";
import { type EventService } from "./event-log/index.ts";
import type { NodeConfig } from "./node-config.ts";
import type { NodeTls } from "./tls.ts";
import { VERSION } from "./version.ts";

/** The servers of a node that clients and operators connect to: RESP, gRPC and HTTP. */
export interface Fronts {
  /** The users that all ports enforce. */
  readonly access: Access;
  close(): Promise<void>;
}

/**
 * Loading gRPC is a sixth of a node's start. A temporary node saves that until a client connects, and so do the nodes that
 * sherd's own supervisors start together on one host. Other nodes load it before their peers wait for their replies.
 */
export const loadsGrpcOnDemand = ({ temporaryCluster, patient }: NodeConfig): boolean =>
  temporaryCluster !== undefined || patient === true;

function grpcOptions(
  { grpc, logger, budget }: NodeConfig,
  statistics: GrpcStatistics,
): CallOptions & { inputBytes: number } {
  const log = (call: FinishedCall): void =>
    logger.info({ component: "grpc", ...call, ms: Math.round(call.ms * 100) / 100 }, "grpc");
  return {
    defaultDeadlineMs: grpc?.deadlineMs,
    inputBytes: budget.inputBytes,
    inflightMax: grpc?.inflightMax,
    onCall: (call) => {
      statistics.record(call);
      if (grpc?.logRequests === true) log(call);
    },
  };
}

/** Fits the connections into the limit on open files. */
function connectionLimits({ logger, parameters = [] }: NodeConfig) {
  const { clients, refusals, http } = descriptorShares();
  if (clients < Number(new Map(parameters).get("maxclients") ?? CONNECTIONS_MAX)) {
    logger.warn(
      { component: "front" },
      `the limit on open files lowers maxclients to ${clients}; raise it to ${AMPLE_OPEN_FILES} with ulimit -n or LimitNOFILE`,
    );
  }
  const failures = new RateLimitedLog({
    log: (_, text, fields) => logger.warn({ component: "front", ...fields }, text),
  });
  return {
    clientsMax: Math.min(clients, CONNECTIONS_MAX),
    socketLimit: new SocketLimit(clients, refusals),
    httpLimit: new SocketLimit(http, 0),
    onError: ({ message: error }: Error): void =>
      failures.log(performance.now(), "warn", error, "a connection could not be accepted", { error }),
  };
}

const configuredServerInfo = (config: NodeConfig) => ({
  ...processServerInfo(VERSION, { directory: config.dataDirectory, debugCommand: config.debugCommand ?? "no" }),
  configuredUsers: config.users,
  reportedRole: config.reportedRole,
  openSentinel: config.openSentinel,
  respPortMode: config.respPortMode,
  closeWhenCutOff: config.closeWhenCutOff,
  parameters: config.parameters,
});

/** Opens all ports or none. If one port fails, the ports opened before it are closed again. */
export async function openFronts(
  config: NodeConfig & { readonly reliesOnPasswords: boolean },
  node: Node,
  tls: NodeTls,
  budgetUse: BudgetUse,
  events: EventService,
  controlFullCompaction: FullCompactionControl,
  parameterVersions: ReadonlyMap<string, number>,
): Promise<Fronts> {
  const { addresses, logger, budget, furtherListenHosts: furtherHosts = [] } = config;
  const { clientsMax, socketLimit, httpLimit, onError } = connectionLimits(config);
  tls.clients?.queue?.runUnder(node.components.admission);
  const common = { onError, tls: tls.clients, socketLimit };
  const at = (port: number, host = config.listenHost): ListenOptions => ({ ...common, host, port });
  const transfers = nodeTransfers({
    connections: () => connections,
    tls: tls.clients,
    socketLimit,
    onExportFailed: (error) => logger.warn({ component: "front", error }, "the export for SYNC failed"),
  });
  const connections: Connections = new Connections(node, {
    ...configuredServerInfo(config),
    reliesOnPasswords: config.reliesOnPasswords,
    parameterVersions,
    clientsMax,
    transfers,
    controlFullCompaction,
    readEvents: (query, onEvents) => void events.collect(query).then(onEvents),
    tls: tls.clients !== undefined,
    budget,
    budgetUse,
  });
  const { access, serverInfo } = connections;
  access.onLogin = (login) => events.logins.add(login);
  node.components.collector.respPortMode = () => serverInfo.respPortMode;
  node.components.collector.reportedRole = config.reportedRole ?? "all";
  const grpc = new GrpcStatistics();
  const metrics = new MetricsEndpoint({
    version: VERSION,
    connections,
    grpc,
    certificates: () => tls.facts,
    inspect: () => node.inspect(),
  });
  const browserConsole = openConsole(config, node, connections, grpc, events);
  const hosts = [config.listenHost, ...furtherHosts];
  const resp = (port: number, redirect: boolean) =>
    hosts.map((host) => () => startResp(connections, { ...at(port, host), redirect }));
  const calls = { ...grpcOptions(config, grpc), access, onDemand: loadsGrpcOnDemand(config), furtherHosts };
  const routes = {
    socketLimit: httpLimit,
    metrics,
    access,
    traffic: () => trafficOf(connections, browserConsole.history.minutes),
    statusOfPeer: peerStatusFetcher(node.components.queries),
    further: browserConsole.routes,
  };
  const starts = [
    ...resp(addresses.respPort, false),
    ...resp(addresses.clusterPort, true),
    () => startGrpc(node, { ...at(addresses.grpcPort), ...calls }),
    ...hosts.map((host) => () => startHttp(node, { ...at(addresses.httpPort, host), ...routes })),
  ];
  return { access, close: await openInOrder(starts, () => browserConsole.close()) };
}

/** Returns a function that closes all fronts. `beforeClose` also runs if a front cannot be opened. */
async function openInOrder(
  starts: readonly (() => Promise<Front>)[],
  beforeClose: () => void,
): Promise<() => Promise<void>> {
  const open: Front[] = [];
  const close = async (): Promise<void> => {
    beforeClose();
    await Promise.all(open.map((front) => front.close()));
  };
  try {
    for (const start of starts) open.push(await start());
  } catch (error) {
    await close();
    throw error;
  }
  return close;
}

function trafficOf({ commands, proxies }: Connections, minutes: readonly MinuteCounts[]) {
  return { commands, minutes, proxies: proxies.list() };
}
