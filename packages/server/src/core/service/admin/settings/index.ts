/**
 * settings: the settings of CONFIG GET and CONFIG SET.
 *
 * Invariants
 * - CONFIG SET applies all of its values or none. The settings of the cluster are stored in the cluster map. So are
 *   the node's parameters, for a client that sees a single server. For any other client they apply to this node only,
 *   until it stops. Each of those that has an effect names its startup setting.
 * - A setting that has no effect in sherd is either stored or rejected with a reason. It is never silently dropped.
 *
 * It does not: handle the settings that a node is started with (`daemon/settings` does).
 */
export { ClusterParameters } from "./cluster-parameters.ts";
export { CONNECTIONS_MAX, type LiveSetting, Settings } from "./settings.ts";
