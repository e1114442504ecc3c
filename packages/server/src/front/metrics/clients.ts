import type { CommandStatistic } from "../../core/statistics/index.ts";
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
    help: "Commands of Redis clients by name and result: ok; failed (run, or perhaps run, with an error); rejected (not run). Names that are not known are one: unknown.",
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
    name: "sherd_command_duration_seconds",
    type: "histogram",
    heading: "Commands",
    help: "From a command's arrival to the end of the pass that answered it, for commands that were run.",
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
    help: "What users were refused, on all ports: auth (a wrong password), command, key or channel (not in their rules).",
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
    help: "Error replies to Redis clients, by their first word.",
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
    help: "Calls by method and result (of KVStore the name alone, of sherd.v1 with the service): ok, missing, the first word of the error, or gRPC's status.",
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
    help: "How long calls took.",
    labels: ["method"],
    collect: ({ grpc }) =>
      [...grpc.durations].flatMap(([method, durations]) =>
        histogramLines("sherd_grpc_call_duration_seconds", durations, { method }),
      ),
  },
];

const { gauge, counter } = metricsUnder("Connections");

export const CONNECTIONS: readonly MetricDefinition[] = [
  gauge("sherd_connections", "Open connections of Redis clients.", ({ connections }) => connections.size),
  counter(
    "sherd_connections_accepted_total",
    "Connections of Redis clients that were accepted.",
    ({ connections }) => connections.accepted,
  ),
  counter(
    "sherd_connections_rejected_total",
    "Connections refused because there were too many.",
    ({ connections }) => connections.rejected,
  ),
  gauge(
    "sherd_connection_input_bytes",
    "Memory that holds commands which have not arrived completely.",
    ({ connections }) => connections.input.takenBytes,
  ),
  gauge("sherd_connection_output_bytes", "Replies that clients have not taken yet.", unsentBytes),
];
