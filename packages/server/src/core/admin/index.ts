/**
 * admin: the commands that report on or configure a node and its cluster: INFO, CONFIG, ACL, CLUSTER, COMMAND, SLOWLOG,
 * LATENCY, MEMORY and similar ones. There is one file for each command family. Replies are computed on request, from
 * `Sources`.
 *
 * Invariants
 * - A statistic that is not measured is omitted, or has the constant value that is true of sherd. It is never invented.
 * - No reply contains a password.
 *
 * It does not: handle connections. CLIENT, HELLO and the other commands that change or list them are in `client/`.
 */
import type { Answers } from "../command/index.ts";
import { aclAnswers } from "./acl.ts";
import { clusterAnswers } from "./cluster.ts";
import { commandAnswers } from "./command.ts";
import { configAnswers } from "./config.ts";
import { infoAnswers } from "./info.ts";
import { latencyAnswers } from "./latency.ts";
import { memoryAnswers } from "./memory.ts";
import { operationsAnswers } from "./operations.ts";
import { scriptingAnswers } from "./scripting.ts";
import { slowlogAnswers } from "./slowlog.ts";
import type { Caller, Sources } from "./sources.ts";

export { REDIS_COMPATIBLE_VERSION } from "./info.ts";
export { CONNECTIONS_MAX, Settings } from "./settings/index.ts";
export type { ClientBuffers, ClientFigures, DebugCommand, ServerFacts, Sources } from "./sources.ts";

export const adminAnswers = (sources: Sources): Answers<Caller> => ({
  ...aclAnswers(sources),
  ...clusterAnswers(sources),
  ...commandAnswers,
  ...configAnswers(sources),
  ...infoAnswers(sources),
  ...latencyAnswers(sources),
  ...memoryAnswers(sources),
  ...operationsAnswers(sources),
  ...scriptingAnswers,
  ...slowlogAnswers(sources),
});
