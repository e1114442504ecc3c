import { join } from "node:path";
import type { Env } from "../../core/env/index.ts";
import type { Node } from "../../core/node/index.ts";
import { EventLog } from "../../core/service/event-log/index.ts";
import type { CleanupStack } from "../cleanup-stack.ts";
import { dataPaths } from "../identity.ts";
import type { NodeConfig } from "../node-config.ts";
import { EventFiles } from "./files.ts";
import { EventService } from "./service.ts";

const directoryIn = (dataDirectory: string): string => join(dataPaths(dataDirectory).logs, "events");

export function openEventLog(env: Env, dataDirectory: string, cleanup: CleanupStack): EventLog {
  const files = new EventFiles(directoryIn(dataDirectory), env);
  cleanup.add("the event log", () => files.close());
  return new EventLog(env, files.load(), (name, events) => files.save(name, events));
}

export function openEventService(
  {
    config,
    env,
    node,
  }: { readonly config: NodeConfig; readonly env: Env & { readonly eventLog: EventLog }; readonly node: Node },
  cleanup: CleanupStack,
): EventService {
  const files = new EventFiles(join(directoryIn(config.dataDirectory), "copies"), env);
  const members = { self: { id: node.id, name: config.name }, nodes: () => node.map.nodes };
  const service = new EventService(members, node.components.queries, env.eventLog, files);
  cleanup.add("the copies of events", () => service.close());
  return service;
}
