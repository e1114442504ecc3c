/**
 * The host agent (`sherd machine`), which keeps the nodes on one host running, for any number of clusters.
 *
 * `HostAgent` owns the storage directory. It has a subdirectory for each cluster, with the cluster file, the nodes'
 * data and `machine.json`, which records each node's desired state. `HostedNode` reconciles the process with that
 * state. `service.ts` is the agent's HTTP server, `client.ts` is its client, and `placement.ts` distributes the nodes
 * of a new cluster over hosts.
 *
 * Invariants
 * - Nodes keep running when the agent exits or is killed. The agent finds them through the locks of their data
 *   directories, never through a stored process id. Before it signals a process, it checks that the process uses the
 *   directory.
 * - At most one process is started for a data directory. The directory's lock would reject a second one anyway.
 * - Names in requests contain no path separators and do not start with a dot, so nothing outside the storage directory
 *   is touched.
 * - While a cluster on the host has a password, every request needs a node certificate or the agent's secret.
 * - Data is deleted only on an explicit request.
 *
 * The agent does not know what a node does, and does not change a cluster's membership.
 */
export { type AgentAddress, formatAgentAddress, requestAgent } from "./client.ts";
export { HostAgent } from "./host-agent.ts";
export type { Joining } from "./location.ts";
export { hasPasswordOnHost } from "./passwords.ts";
export { type PlacedNode, placeNodes, shardsStoppedBy } from "./placement.ts";
export {
  AGENT_PORT_DEFAULT,
  type AgentCall,
  type AgentCalls,
  type HostedCluster,
  type HostReport,
  type NodeReport,
  type NodeState,
  removalBlocker,
  STATE_PHRASES,
} from "./protocol.ts";
export { AgentGuard, givenAgentSecret } from "./secret.ts";
export { openAgentService } from "./service.ts";
