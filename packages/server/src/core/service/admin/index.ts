/**
 * admin: the commands that report on or configure a node and its cluster: INFO, CONFIG, ACL, CLUSTER, COMMAND, SLOWLOG,
 * LATENCY, MEMORY and similar ones. There is one file for each command family. Replies are computed on request, from
 * `AdminSources`.
 *
 * Invariants
 * - A statistic that is not measured is omitted, or has the constant value that is true of sherd. It is never invented.
 * - No reply contains a password.
 *
 * It does not: handle connections. CLIENT, HELLO and the other commands that change or list them are in `connection/`.
 */

import type { NodeHandlers } from "../../execution/commands/index.ts";
import { eventHandlers } from "../event-log/index.ts";
import { aclHandlers } from "./acl.ts";
import { backupHandlers } from "./backups.ts";
import { clusterHandlers } from "./cluster.ts";
import { commandHandlers } from "./command.ts";
import { commandLogHandlers } from "./command-log.ts";
import { compactHandlers } from "./compact.ts";
import { configHandlers } from "./config.ts";
import { infoHandlers } from "./info.ts";
import { latencyHandlers } from "./latency.ts";
import { memoryHandlers } from "./memory.ts";
import { operationsHandlers } from "./operations.ts";
import { recoverHandlers } from "./recover.ts";
import { reshardHandlers } from "./reshard.ts";
import { resumeHandlers } from "./resume.ts";
import { sentinelHandlers } from "./sentinel.ts";
import type { AdminSources, Caller } from "./sources.ts";
import { verifyHandlers } from "./verify.ts";

export { REDIS_COMPATIBLE_VERSION } from "./info.ts";
export { MODULE_LIST } from "./modules.ts";
export { seesReplica } from "./roles.ts";
export { MasterGuesses } from "./sentinel-guesses.ts";
export { type ReportedRole, SentinelPrimary } from "./sentinel-primary.ts";
export { ClusterParameters, CONNECTIONS_MAX, Settings } from "./settings/index.ts";
export type { ClientBuffers, ClientStatisticsSource, DebugCommand, ServerInfo } from "./sources.ts";
export { modeFor, seesSingleServer } from "./sources.ts";

export const adminHandlers = (sources: AdminSources): NodeHandlers<Caller> => ({
  ...aclHandlers(sources),
  ...backupHandlers(sources),
  ...verifyHandlers(sources),
  ...clusterHandlers(sources),
  ...commandHandlers,
  ...commandLogHandlers(sources),
  ...compactHandlers(sources),
  ...configHandlers(sources),
  ...eventHandlers(sources.serverInfo.readEvents),
  ...infoHandlers(sources),
  ...latencyHandlers(sources),
  ...memoryHandlers(sources),
  ...operationsHandlers(sources),
  ...recoverHandlers(sources),
  ...reshardHandlers(sources.node),
  ...resumeHandlers(sources),
  ...sentinelHandlers(sources),
});
export type { RdbJob, RemoteResult, RemoteServer, Transfers } from "./transfers.ts";
