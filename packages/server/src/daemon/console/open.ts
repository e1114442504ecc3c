import type { Node } from "../../core/node/index.ts";
import type { Connections } from "../../core/service/connection/index.ts";
import { ConsolePolicy, HISTORY_SAMPLE_MS, History, Reporter } from "../../core/service/console/index.ts";
import { consoleRoutes, type ExtraRoutes, type GrpcStatistics } from "../../front/index.ts";
import { type EventService } from "../event-log/index.ts";
import type { NodeConfig } from "../node-config.ts";
import { ReportCollector } from "./report-collector.ts";
import { NodeConsole } from "./service.ts";

export interface OpenConsole {
  /** Undefined if this node serves no console. It still reports to the consoles of other nodes. */
  readonly routes: ExtraRoutes | undefined;
  readonly history: Pick<History, "minutes">;
  close(): void;
}

export function openConsole(
  config: NodeConfig,
  node: Node,
  connections: Connections,
  grpc: GrpcStatistics,
  events: EventService,
): OpenConsole {
  const { queries, host } = node.components;
  const { slotLoad } = host;
  const history = new History({ node, slotLoad, statistics: connections.statistics, calls: grpc.durations });
  const reporter = new Reporter({ node, slotLoad, connections, history });
  queries.answerWith((query) => reporter.answer(query) ?? events.answer(query));

  let timer: NodeJS.Timeout;
  // Samples are taken at multiples of HISTORY_SAMPLE_MS, so that all nodes take them at the same times. A multiple that
  // is at most a second away is skipped, because a timer that fires early would otherwise sample twice.
  const schedule = (): void => {
    const untilNextMs = HISTORY_SAMPLE_MS - ((Date.now() + 1_000) % HISTORY_SAMPLE_MS) + 1_000;
    timer = setTimeout(() => {
      history.sample(Date.now());
      schedule();
    }, untilNextMs).unref();
  };
  schedule();

  const { mode = "protected", hosts = [] } = config.console ?? {};
  const policy = new ConsolePolicy({
    mode,
    hosts: [config.addresses.host, config.listenName ?? config.listenHost, ...hosts],
  });
  const service = new NodeConsole(connections, policy, new ReportCollector(node, queries, reporter), events);
  return {
    routes: mode === "no" ? undefined : consoleRoutes(service, connections),
    history,
    close() {
      clearTimeout(timer);
      queries.answerWith(() => undefined);
    },
  };
}
