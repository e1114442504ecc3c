import type { BudgetUse } from "../core/base/index.ts";
import type { FullCompactionControl } from "../core/env/index.ts";
import type { Node } from "../core/node/index.ts";
import { Connections } from "../core/service/connection/index.ts";
import { type EventLog } from "../core/service/event-log/index.ts";
import {
  type CallOptions,
  type FinishedCall,
  type Front,
  GrpcStatistics,
  type ListenOptions,
  MetricsEndpoint,
  nodeTransfers,
  processServerInfo,
  startGrpc,
  startHttp,
  startResp,
} from "../front/index.ts";
import { openConsole } from "./console/index.ts";
import { EventCollector } from "./event-log/index.ts";
import type { NodeConfig } from "./node-config.ts";
import type { NodeTls } from "./tls.ts";
import { VERSION } from "./version.ts";

/** The servers of a node that clients and operators connect to: RESP, gRPC and HTTP. */
export interface Fronts {
  close(): Promise<void>;
}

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

/** Opens all ports or none. If one port fails, the ports opened before it are closed again. */
export async function openFronts(
  config: NodeConfig,
  node: Node,
  tls: NodeTls,
  budgetUse: BudgetUse,
  eventLog: EventLog,
  controlFullCompaction: FullCompactionControl,
): Promise<Fronts> {
  const { addresses, logger, budget } = config;
  const onError = (error: Error): void =>
    logger.warn({ component: "front", error: error.message }, "a connection could not be accepted");
  const at = (port: number): ListenOptions => ({ host: config.listenHost, port, onError, tls: tls.clients });
  const facts = processServerInfo(VERSION, {
    directory: config.dataDirectory,
    debugCommand: config.debugCommand ?? "no",
  });
  const transfers = nodeTransfers({
    connections: () => connections,
    tls: tls.clients,
    onExportFailed: (error) => logger.warn({ component: "front", error }, "the export for SYNC failed"),
  });
  const events = new EventCollector(node, node.components.queries, eventLog);
  const connections: Connections = new Connections(node, {
    ...facts,
    transfers,
    controlFullCompaction,
    readEvents: (query, onEvents) => void events.collect(query).then(onEvents),
    respPortMode: config.respPortMode,
    tls: tls.clients !== undefined,
    budget,
    budgetUse,
  });
  const { access } = connections;
  const grpc = new GrpcStatistics();
  const metrics = new MetricsEndpoint({
    version: VERSION,
    connections,
    grpc,
    certificates: () => tls.facts,
    inspect: () => node.inspect(),
  });
  const browserConsole = openConsole(config, node, connections, grpc, events);
  const open: Front[] = [];
  const close = async (): Promise<void> => {
    browserConsole.close();
    await Promise.all(open.map((front) => front.close()));
  };
  try {
    open.push(await startResp(connections, { ...at(addresses.respPort), redirect: false }));
    open.push(await startResp(connections, { ...at(addresses.clusterPort), redirect: true }));
    open.push(await startGrpc(node, { ...at(addresses.grpcPort), ...grpcOptions(config, grpc), access }));
    open.push(
      await startHttp(node, {
        ...at(addresses.httpPort),
        metrics,
        access,
        traffic: () => ({ commands: connections.commands, minutes: browserConsole.history.minutes }),
        further: browserConsole.routes,
      }),
    );
  } catch (error) {
    await close();
    throw error;
  }
  return { close };
}
