import type { CommandStatistic } from "../../core/service/statistics/index.ts";
import { type MetricDefinition, metricsUnder } from "./metric.ts";
import { each, histogramLines, one } from "./samples.ts";
import type { Scrape } from "./sources.ts";

function statistics({ connections }: Scrape): CommandStatistic[] {
  const all: CommandStatistic[] = [];
  connections.statistics.forEach((statistic) => all.push(statistic));
  return all;
}

function unsentBytes({ connections }: Scrape): number {
  let bytes = 0;
  for (const connection of connections.all) bytes += connection.unsentBytes;
  return bytes;
}

export const COMMANDS: readonly MetricDefinition[] = [
  {
    name: "sherd_commands_total",
    type: "counter",
    heading: "Commands",
    help: "Commands from Redis clients, by name and result: ok, failed (the command ran or may have run, and returned an error) or rejected (it did not run). Unknown commands are counted under the name unknown.",
    labels: ["command", "result"],
    collect: (scrape) => [
      ...statistics(scrape).flatMap(({ name, calls, failed, rejected }) => [
        ...one(calls - failed, { command: name, result: "ok" }),
        ...one(failed, { command: name, result: "failed" }),
        ...one(rejected, { command: name, result: "rejected" }),
      ]),
      ...one(scrape.connections.statistics.unknown, { command: "unknown", result: "rejected" }),
    ],
  },
  {
    name: "sherd_internal_errors_total",
    type: "counter",
    heading: "Commands",
    help: "Exceptions in reads, in argument checks and on the coordinator, after which the node went on. Each is a bug in sherd, and the node's log has its stack trace.",
    labels: [],
    collect: ({ node }) => one(node.internalErrors),
  },
  {
    name: "sherd_command_duration_seconds",
    type: "histogram",
    heading: "Commands",
    help: "Time from a command's arrival to the end of the event-loop iteration that replied to it. Rejected commands are not included.",
    labels: ["command"],
    collect: (scrape) =>
      statistics(scrape)
        .filter(({ calls }) => calls > 0)
        .flatMap(({ name, durations }) =>
          histogramLines("sherd_command_duration_seconds", durations, { command: name }),
        ),
  },
  {
    name: "sherd_access_denied_total",
    type: "counter",
    heading: "Commands",
    help: "Requests denied on any port, by reason: auth (wrong password), or command, key, channel or database (not allowed by the user's ACL rules).",
    labels: ["reason"],
    collect: ({ connections }) =>
      each(
        Object.entries(connections.access.log.counts),
        ([reason]) => ({ reason }),
        ([, count]) => count,
      ),
  },
  {
    name: "sherd_error_replies_total",
    type: "counter",
    heading: "Commands",
    help: "Error replies to Redis clients, by the first word of the error.",
    labels: ["kind"],
    collect: ({ connections }) =>
      each(
        connections.statistics.errors,
        ([kind]) => ({ kind }),
        ([, count]) => count,
      ),
  },
  {
    name: "sherd_grpc_calls_total",
    type: "counter",
    heading: "Commands",
    help: "gRPC calls, by method and result. The method includes its service (sherd.v1.Store/Get), except in the service KVStore (Get). The result is ok, missing (a null reply), the first word of an error reply, or a gRPC status.",
    labels: ["method", "result"],
    collect: ({ grpc }) =>
      each(
        grpc.results(),
        ({ method, result }) => ({ method, result }),
        ({ count }) => count,
      ),
  },
  {
    name: "sherd_grpc_call_duration_seconds",
    type: "histogram",
    heading: "Commands",
    help: "Duration of gRPC calls.",
    labels: ["method"],
    collect: ({ grpc }) =>
      [...grpc.durations].flatMap(([method, durations]) =>
        histogramLines("sherd_grpc_call_duration_seconds", durations, { method }),
      ),
  },
];

const { gauge, counter } = metricsUnder("Connections");

export const CONNECTIONS: readonly MetricDefinition[] = [
  gauge("sherd_connections", "Open connections from Redis clients.", ({ connections }) => connections.size),
  counter(
    "sherd_connections_accepted_total",
    "Connections accepted from Redis clients.",
    ({ connections }) => connections.accepted,
  ),
  counter(
    "sherd_connections_rejected_total",
    "Connections rejected because the limit on connections was reached.",
    ({ connections }) => connections.rejected,
  ),
  gauge(
    "sherd_connection_input_bytes",
    "Memory used for commands that have been received only in part.",
    ({ connections }) => connections.input.reservedBytes,
  ),
  gauge("sherd_connection_output_bytes", "Bytes of replies that have not been sent to clients yet.", unsentBytes),
];
