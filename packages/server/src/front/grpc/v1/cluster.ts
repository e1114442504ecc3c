import { type handleServerStreamingCall, type Server, type ServiceDefinition, status } from "@grpc/grpc-js";
import type { GroupId, NodeId } from "../../../core/base/index.ts";
import type { NodeApi } from "../../../core/node/index.ts";
import type { ClusterMap } from "../../../core/replication/cluster/index.ts";
import type { Calls } from "../calls.ts";
import { CLUSTER_SHARDS } from "../commands.ts";
import type { Proto } from "../protos.ts";
import { Watchers } from "../watchers.ts";
import { errorOf } from "./failure.ts";

const NAME = "sherd.v1.Cluster";

/** The message `sherd.v1.ClusterMap`. */
interface MapMessage {
  readonly nodes: readonly { readonly name: string; readonly address: string }[];
  readonly shards: readonly {
    readonly id: number;
    readonly slots: readonly { readonly first: number; readonly last: number }[];
    readonly leader: string;
    readonly replicas: readonly string[];
  }[];
}

/** Adds the service `sherd.v1.Cluster`. The caller must close the returned watchers at shutdown. */
export function addCluster(server: Server, proto: Proto, node: NodeApi, calls: Calls): Watchers<MapMessage> {
  const watchers = new Watchers<MapMessage>();
  const maps = new Maps(node);
  const Watch: handleServerStreamingCall<object, MapMessage> = (stream) => {
    const finished = calls.startTiming(`${NAME}/Watch`, 0);
    let result = "ok";
    stream.once("close", () => finished(result));
    watchers.add(stream, () => {
      const forbidden = calls.checkPermission(stream, CLUSTER_SHARDS, []);
      if (forbidden === undefined) return maps.current;
      result = status[forbidden.code];
      stream.emit("error", errorOf({ ...forbidden, reason: "" }));
      return undefined;
    });
  };
  server.addService(proto.services.get(NAME) as ServiceDefinition, { Watch });
  return watchers;
}

/** Caches the cluster map as a message, which all watchers share. */
class Maps {
  readonly #node: NodeApi;
  #map: Pick<ClusterMap, "nodes" | "shards"> = { nodes: new Map(), shards: [] };
  #leaders: readonly (NodeId | undefined)[] = [];
  #message: MapMessage = { nodes: [], shards: [] };

  constructor(node: NodeApi) {
    this.#node = node;
  }

  /** Returns the same object until the map or a leader changes. */
  get current(): MapMessage {
    const { map } = this.#node;
    const leaders = map.shards.map(({ group }) => this.#leaderOf(group));
    const isSameMap = map.nodes === this.#map.nodes && map.shards === this.#map.shards;
    if (!isSameMap || leaders.some((leader, at) => leader !== this.#leaders[at])) {
      this.#map = map;
      this.#leaders = leaders;
      this.#message = messageOf(map, leaders);
    }
    return this.#message;
  }

  #leaderOf(group: GroupId): NodeId | undefined {
    const leader = this.#node.leaderOf(group)?.node;
    return leader !== undefined && (leader === this.#node.id || this.#node.isUp(leader)) ? leader : undefined;
  }
}

function messageOf({ nodes, shards }: ClusterMap, leaders: readonly (NodeId | undefined)[]): MapMessage {
  const nameOf = (node: NodeId | undefined): string => (node === undefined ? "" : (nodes.get(node)?.name ?? ""));
  return {
    nodes: [...nodes.values()].map(({ name, addresses: { host, grpcPort } }) => ({
      name,
      address: `${host.includes(":") ? `[${host}]` : host}:${grpcPort}`,
    })),
    shards: shards.map(({ group, slots, replicas }, at) => ({
      id: group,
      slots: slots.map(({ from, to }) => ({ first: from, last: to })),
      leader: nameOf(leaders[at]),
      replicas: replicas.map(({ node }) => nameOf(node)),
    })),
  };
}
