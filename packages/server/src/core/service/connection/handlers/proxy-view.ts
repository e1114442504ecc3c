import { latin1 } from "../../../base/index.ts";
import {
  bulkText,
  err,
  type LanesView,
  NOT_AN_INTEGER,
  type NodeView,
  parseInt64,
  type Reply,
  SYNTAX_ERROR,
  sortedAddresses,
  type Topology,
  VIEW_CONNECTIONS_MAX,
  WAITS_FOR_NODE,
} from "../../../execution/commands/index.ts";
import { type ClusterMap, layoutOf, originalIdOf, pipelineOrderOf } from "../../../replication/cluster/index.ts";
import { type Client, type SharedState } from "../state/index.ts";

/** Every proxy asks several times a second, so the node's status is collected at most once in this time. */
const VERDICT_MS = 100;
const CONNECTION_NAME_BYTES_MAX = 40;

const ON_CLUSTER_PORT = err("this is the cluster port; give the proxy the RESP ports, which are 6379 by default");

const addressesOf = ({ nodes }: ClusterMap): Topology["addresses"] =>
  Array.from(nodes.values(), ({ addresses }) => ({ host: addresses.host, port: addresses.respPort }));

const topologyOf = (map: ClusterMap): Topology => ({
  addresses: addressesOf(map),
  slots: layoutOf(map).map(({ from, to, group }) => [from, to, group]),
});

/** Handles SHERD.VIEW. Like `/servingz`, it needs no authentication, so that a proxy can probe without a password. */
export class ProxyView {
  readonly #shared: SharedState;
  #notServing: readonly string[] = [];
  #judgedMs: number = Number.NEGATIVE_INFINITY;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  handle([known, connections, report, ...rest]: readonly Uint8Array[], client: Client): Reply {
    if (client.isOnClusterPort) return ON_CLUSTER_PORT;
    if (rest.length > 0 || (connections?.length ?? 0) > VIEW_CONNECTIONS_MAX * CONNECTION_NAME_BYTES_MAX)
      return SYNTAX_ERROR;
    const knownVersion = known === undefined ? -1n : parseInt64(known);
    if (knownVersion === undefined) return NOT_AN_INTEGER;
    const { node, access, serverInfo, proxies } = this.#shared;
    if (report !== undefined) proxies.onProbe(client, report);
    const { map } = node;
    const leaders = map.shards.map(({ group }) => node.leaderOf(group)?.node);
    const needsTopology = client.isAuthenticated && map.shards.length > 0 && Number(knownVersion) !== map.version;
    const names = connections === undefined ? "" : latin1(connections);
    const view: NodeView = {
      clusterId: originalIdOf(map),
      nodeId: node.id,
      mapVersion: map.version,
      isMapCurrent: node.mapIsCurrent,
      notServing: this.#verdict(),
      shardsLed: leaders.filter((leader) => leader === node.id).length,
      shardsWithoutLeader: leaders.filter((leader) => leader === undefined || !node.isUp(leader)).length,
      isReadOnly: map.settings?.readOnly === true,
      isStandby: map.standby !== undefined,
      wasStandby: map.wasStandby === true,
      isDemoted: map.demotedAt !== undefined,
      needsPassword: access.lastKnownAnonymousUser === undefined,
      isSingleMaster: serverInfo.respPortMode === "single" && serverInfo.reportedRole !== "elected",
      isOrdered: pipelineOrderOf(map) === true,
      topology: needsTopology ? topologyOf(map) : undefined,
      busyNodes: node.busyPeers,
      isOrderedBySlot: pipelineOrderOf(map) === "slot",
      hasReplicas: map.shards.some(({ replicas }) => replicas.some((replica) => replica.node === node.id)),
      room: this.#room,
      lanes: this.#lanesFor(client),
      hasRoundOptions: true,
      takesReports: true,
      connections: names === "" ? undefined : names.split(",").map((name) => this.#progressOf(name)),
    };
    return bulkText(JSON.stringify(view));
  }

  get #room(): NodeView["room"] {
    const { size, settings, areConnectionsScarce } = this.#shared;
    if (size >= settings.clientsMax) return "none";
    return areConnectionsScarce ? "little" : "ample";
  }

  #lanesFor({ isAuthenticated }: Client): LanesView | undefined {
    const { node, serverInfo, pause, monitors, settings } = this.#shared;
    if (serverInfo.respPortMode !== "single" || pause.holds(true)) return undefined;
    const sorted = sortedAddresses(addressesOf(node.map));
    const leaders = (isAuthenticated ? node.map.shards : []).flatMap(({ group }) => {
      const leader = node.leaderOf(group)?.node;
      const own = leader !== undefined && node.isUp(leader) ? node.map.nodes.get(leader)?.addresses : undefined;
      const at = sorted.findIndex(({ host, port }) => host === own?.host && port === own.respPort);
      return at < 0 ? [] : [[group, at] as const];
    });
    return { leaders, isMonitored: monitors.size > 0, timeoutSeconds: settings.timeoutSeconds };
  }

  /** The name includes the token, so only a connection's own proxy can ask about it. */
  #progressOf(name: string): number {
    const [id, token = ""] = name.split(":");
    const client = this.#shared.proxiedClient(Number(id), token);
    return client?.waitsForNode === true ? WAITS_FOR_NODE : (client?.inputBytes ?? 0);
  }

  #verdict(): readonly string[] {
    const { node, nowMs } = this.#shared;
    if (nowMs - this.#judgedMs >= VERDICT_MS) {
      this.#notServing = node.inspect().notServing;
      this.#judgedMs = nowMs;
    }
    return this.#notServing;
  }
}
