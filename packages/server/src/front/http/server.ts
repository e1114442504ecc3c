import type { IncomingMessage, ServerResponse } from "node:http";
import { type NodeId, utf8Bytes } from "../../core/base/index.ts";
import type { Access } from "../../core/execution/acl/index.ts";
import { type CommandSpec, commandByName } from "../../core/execution/commands/index.ts";
import {
  type NodeApi,
  type NodeStatus,
  type ShardUsage,
  type StatusModel,
  toNodeStatus,
} from "../../core/node/index.ts";
import { originalIdOf } from "../../core/replication/cluster/index.ts";
import type { ProxyList } from "../../core/service/connection/index.ts";
import type { MinuteCounts } from "../../core/service/console/index.ts";
import { refusalOf } from "../credentials.ts";
import { KNOWN_MAP_HEADER, mapTagOf } from "../known-map.ts";
import type { Front, ListenOptions } from "../listen.ts";
import { type HttpPort, openHttp } from "./open.ts";
import { askForPassword, refusesMethod, send } from "./send.ts";

/** The maximum number of HTTP connections. Further connections are closed. */
export const HTTP_CONNECTIONS_MAX = 1_024;

/** `/status?usage` waits at most this long for the sizes of the shards, so that it answers even if the disk hangs. */
const USAGE_MS_MAX = 1_000;

/** Other routes on the same port. `onRequest` and `onUpgrade` return false if the request is not for them. */
export interface ExtraRoutes {
  /** Gets only GET and HEAD requests. */
  onRequest(request: IncomingMessage, response: ServerResponse, path: string): boolean;
  readonly onUpgrade: NonNullable<HttpPort["onUpgrade"]>;
  readonly onClose: NonNullable<HttpPort["onClose"]>;
}

/** The counts that `/status` shows besides the node's status. */
interface Traffic {
  /** The number of commands that Redis clients have sent to this node. */
  readonly commands: number;
  readonly minutes: readonly MinuteCounts[];
  readonly proxies: ProxyList;
}

export interface HttpOptions extends ListenOptions {
  /** Restricts `/status` and `/metrics` to users who may run INFO. If it is undefined, they are unrestricted. */
  readonly access?: Access;
  readonly traffic?: () => Traffic;
  /** The content that `/metrics` serves. */
  readonly metrics?: { readonly contentType: string; text(): Promise<string> };
  /** Fetches a member's status over its link. It resolves to a reason if there is no reply, and never rejects. */
  readonly statusOfPeer?: (peer: NodeId) => Promise<NodeStatus | string>;
  readonly further?: ExtraRoutes | undefined;
}

/** Serves `/healthz`, `/readyz`, `/servingz`, `/status` and `/metrics`. */
export function startHttp(node: NodeApi, options: HttpOptions): Promise<Front> {
  const { further } = options;
  const { onUpgrade, onClose } = further ?? {};
  const port = { ...options, what: "HTTP", connectionsMax: HTTP_CONNECTIONS_MAX, onUpgrade, onClose };
  return openHttp(port, (request, response) => {
    const [path = "", query] = (request.url ?? "").split("?", 2);
    request.resume();
    if (refusesMethod(request, response)) return;
    if (further?.onRequest(request, response, path) === true) return;
    const forbidden = PROTECTED.has(path) ? statusForbidden(node, options.access, request) : undefined;
    if (forbidden !== undefined) {
      refuse(response, forbidden);
      return;
    }
    if (path === "/metrics" && options.metrics !== undefined) serveMetrics(node, options.metrics, response);
    else if (path === "/status" && query === "usage") serveUsage(node, response, options.traffic);
    else if (path === "/status" && query?.startsWith("peer=") === true)
      servePeer(node, query.slice("peer=".length), options, response);
    else serve(node, path, response, options.traffic);
  });
}

/**
 * The paths that reveal details of the cluster. The health checks are open, because load balancers have no credentials.
 */
const PROTECTED: ReadonlySet<string> = new Set(["/status", "/metrics"]);
const INFO = commandByName(utf8Bytes("info")) as CommandSpec;

function statusForbidden(
  node: NodeApi,
  access: Access | undefined,
  request: IncomingMessage,
): 401 | 403 | 503 | undefined {
  if (access === undefined) return undefined;
  const { remoteAddress = "?", remotePort = 0 } = request.socket;
  const { authorization } = request.headers;
  const asker = { authorization, address: `${remoteAddress}:${remotePort}`, protocol: "HTTP" };
  const refusal = refusalOf(node, access, asker, INFO, []);
  if (refusal === undefined) return undefined;
  if (refusal === "loading") return 503;
  return refusal === "unauthenticated" ? 401 : 403;
}

function refuse(response: ServerResponse, code: 401 | 403 | 503): void {
  if (code === 503) {
    send(
      response,
      code,
      "text/plain",
      "the node has not loaded the current users since it started; try again shortly\n",
    );
    return;
  }
  if (code === 403) {
    send(response, code, "text/plain", "this path requires permission to run INFO\n");
    return;
  }
  askForPassword(response, "a valid user name and password are required\n");
}

function serve(node: NodeApi, path: string, response: ServerResponse, traffic: HttpOptions["traffic"]): void {
  switch (path) {
    case "/healthz":
      // The response itself shows that the event loop is running.
      send(response, 200, "text/plain", "ok\n");
      return;
    case "/readyz":
      serveReady(node.inspect(), response);
      return;
    case "/servingz":
      serveServing(node.inspect(), response);
      return;
    case "/status":
      sendJson(response, statusBody(node, response.req, traffic?.()));
      return;
    default:
      send(response, 404, "text/plain", "known paths: /healthz /readyz /servingz /status /metrics\n");
  }
}

/**
 * Serves the status with the size and load of the shards that the node leads, or without them if the engine is slow.
 */
function serveUsage(node: NodeApi, response: ServerResponse, traffic: HttpOptions["traffic"]): void {
  const answer = (usage?: readonly ShardUsage[]): void => {
    clearTimeout(timer);
    if (!response.headersSent) sendJson(response, { ...statusBody(node, response.req, traffic?.()), usage });
  };
  const timer = setTimeout(answer, USAGE_MS_MAX);
  node.inspect().measureShards(answer);
}

/** Serves another member's status, without the map, for an operator who cannot reach that node. */
function servePeer(node: NodeApi, id: string, { statusOfPeer }: HttpOptions, response: ServerResponse): void {
  const peer = node.map.nodes.get(id as NodeId);
  if (peer === undefined || peer.id === node.id || statusOfPeer === undefined)
    return send(response, 404, "text/plain", "peer must be the id of another node of this cluster\n");
  void statusOfPeer(peer.id).then((status) => {
    if (typeof status === "string") send(response, 502, "text/plain", `${peer.name} has not replied (${status})\n`);
    else sendJson(response, status);
  });
}

/** Shows only the kinds of the problems. Their texts name nodes and shards, and this path needs no authentication. */
function serveReady({ ready, problems }: StatusModel, response: ServerResponse): void {
  if (ready) return send(response, 200, "text/plain", "ready\n");
  const kinds = new Set(problems.filter(({ unready }) => unready).map(({ kind }) => kind));
  send(response, 503, "text/plain", `not ready: ${[...kinds].join(", ")} (see /status for details)\n`);
}

function serveServing({ notServing }: StatusModel, response: ServerResponse): void {
  if (notServing.length === 0) return send(response, 200, "text/plain", "serving\n");
  send(response, 503, "text/plain", `not serving: ${notServing.join(", ")} (see /status for details)\n`);
}

function serveMetrics(node: NodeApi, metrics: NonNullable<HttpOptions["metrics"]>, response: ServerResponse): void {
  metrics.text().then(
    (body) => {
      response.writeHead(200, { "content-type": metrics.contentType, "cache-control": "no-store" });
      response.end(body);
    },
    (error: unknown) => {
      // A failure of monitoring must not crash the node.
      node.warnRateLimited("metrics", "the metrics could not be collected", { path: "/metrics", error: String(error) });
      send(response, 500, "text/plain", "the metrics could not be collected; see the node's log\n");
    },
  );
}

/** Returns the body of `/status`: the node's status and its copy of the cluster map. */
function statusBody(node: NodeApi, request: IncomingMessage, traffic: Traffic | undefined): Record<string, unknown> {
  const model = node.inspect();
  const { clusterId, version, nodes, metaReplicas, shards, slotlessShards, coordinator, settings, membership } =
    node.map;
  const status = { ...toNodeStatus(model), keys: model.keysLed, ...traffic, firstClusterId: originalIdOf(node.map) };
  if (request.headers[KNOWN_MAP_HEADER] === mapTagOf(node.map)) return status;
  return {
    ...status,
    map: {
      clusterId,
      version,
      nodes: [...nodes.values()],
      metaReplicas,
      shards: shards.map((shard) => ({ ...shard, leader: node.leaderOf(shard.group) })),
      slotlessShards: slotlessShards?.map((shard) => ({ ...shard, leader: node.leaderOf(shard.group) })),
      coordinator,
      settings,
      reshard: node.map.reshard,
      demotedAt: node.map.demotedAt,
      // The rest of the membership is omitted: join tokens are secret, and the lists of former members are long.
      membership: membership && {
        copies: membership.copies,
        areCopiesChosen: membership.areCopiesChosen,
        leaving: membership.leaving,
        targets: membership.targets,
      },
    },
  };
}

const sendJson = (response: ServerResponse, body: unknown): void =>
  send(response, 200, "application/json", `${JSON.stringify(body, undefined, 2)}\n`);
