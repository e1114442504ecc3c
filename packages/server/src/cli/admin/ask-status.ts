import type { SecureContextOptions } from "node:tls";
import { z } from "zod";
import { type NodeId, nodeId, SherdError } from "../../core/base/index.ts";
import { type ClusterMap, type Membership, membershipOf } from "../../core/replication/cluster/index.ts";
import { sendHttpRequest } from "../../daemon/http-request.ts";
import { STATUS_BYTES_MAX, STATUS_TIMEOUT_MS } from "../../daemon/limits.ts";
import { socketText } from "../../daemon/ports.ts";
import { KNOWN_MAP_HEADER, mapTagOf } from "../../front/known-map.ts";
import { WAITS_FOR_PERMIT_HEADER } from "../../front/waiting-header.ts";
import { clusterMapSchema } from "../../planning/plan-json.ts";
import { type ClusterStatus, type NodeReport, summarize } from "../../status/status-summary.ts";

/** The body of a node's `GET /status`: its status and its copy of the cluster map. */
type StatusReply = NodeReport & { readonly map: ClusterMap; readonly firstClusterId?: string | undefined };

interface MapDetails {
  readonly membership?: Pick<Membership, "copies" | "areCopiesChosen" | "leaving" | "targets">;
}

const integer = z.int().min(0);
/** The parts of the map that `/status` shows beyond `clusterMapSchema`. The membership is absent until it changes. */
const mapDetailsSchema = z.object({
  map: z.object({
    membership: z
      .object({
        copies: integer,
        areCopiesChosen: z.literal(true).optional(),
        leaving: z.array(
          z.looseObject({
            node: z
              .string()
              .regex(/^[0-9a-f]{40}$/)
              .transform(nodeId),
            why: z.string(),
          }),
        ),
        targets: z.array(z.object({ group: integer, nodes: z.array(z.string()) })).optional(),
      })
      .optional(),
  }),
});
const linkSchema = z.looseObject({
  state: z.string(),
  relay: z.string().optional(),
  roundTripMs: z.number().optional(),
  breaks: integer,
  isUnstable: z.boolean(),
});
const proxySchema = z.looseObject({
  id: z.string(),
  address: z.string(),
  isConnected: z.boolean(),
  heardAgoMs: z.number(),
  ...z.object({ host: z.string(), listen: z.string(), version: z.string(), caSha256: z.string() }).partial().shape,
  ...z.object({ uptimeMs: integer, clients: integer, timedOut: integer, timedOutAgoMs: integer }).partial().shape,
});
/** Validates only the fields that are used, because a newer release may add others. */
const replySchema = z.looseObject({
  id: z.string(),
  name: z.string(),
  ready: z.boolean(),
  groups: z.array(
    z.looseObject({
      group: integer,
      role: integer,
      term: integer,
      applied: integer,
      commit: integer,
      stopped: z.string().optional(),
      damaged: z.string().optional(),
      copies: z.array(z.looseObject({ replica: integer, phase: z.string(), bytes: integer })).optional(),
      voterSets: z.array(z.array(integer)).optional(),
    }),
  ),
  peers: z.array(z.looseObject({ node: z.string(), up: z.boolean(), link: linkSchema.optional() })).default([]),
  problems: z.array(z.looseObject({ kind: z.string(), unready: z.boolean(), text: z.string() })),
  indexes: z
    .array(z.looseObject({ name: z.string(), replicas: integer, documents: integer, failures: integer }))
    .optional(),
  certificates: z
    .array(
      z.looseObject({
        ports: z.string(),
        expiry: z.looseObject({ subject: z.string(), file: z.string(), notAfterMs: z.number() }),
        caSha256: z.string().optional(),
      }),
    )
    .optional(),
  numbers: z.record(z.string(), z.number()).default({}),
  restorableToMs: integer.optional(),
  archivers: z.looseObject({ active: integer, waiting: integer }).optional(),
  setup: z
    .looseObject({
      withoutPassword: z.array(z.string()),
      ownSettings: z.array(z.string()),
      backupAgeMs: z.number().optional(),
      archiveAgeMs: z.number().optional(),
    })
    .optional(),
  standby: z.object({ lagMs: integer, isLoading: z.boolean() }).optional(),
  dataSize: z
    .looseObject({ bytes: integer, isComplete: z.boolean(), maxBytes: integer, policy: z.string() })
    .optional(),
  commands: integer.optional(),
  minutes: z.array(z.looseObject({ endMs: z.number(), requests: z.number(), crossShard: z.number() })).optional(),
  usage: z.array(z.looseObject({ group: integer, bytes: z.number(), commandsPerSecond: z.number() })).optional(),
  proxies: z.object({ list: z.array(proxySchema), omitted: integer }).optional(),
  firstClusterId: z.string().optional(),
  map: clusterMapSchema.optional(),
});

export interface AskOptions {
  /** Set if the HTTP ports use TLS. */
  readonly tls?: SecureContextOptions | undefined;
  /** The value of the Authorization header, if the cluster has users. */
  readonly authorization?: string | undefined;
  /** Also measure the size and load of the shards, which costs the nodes some milliseconds. */
  readonly withUsage?: boolean;
}

interface StatusRequest extends AskOptions {
  /** The node is to fetch this peer's status, instead of reporting its own. */
  readonly peer?: NodeId;
  readonly connectMsMax?: number | undefined;
}

/**
 * The host of a node that its peer cannot reach has this long to accept a connection, which exceeds a round trip between
 * continents. A host that accepts it gets the whole timeout, because its node may be slow or only cut off from its peers.
 */
const SUSPECT_CONNECT_MS = 500;

/**
 * Fetches the status of the node at `host:httpPort`, and then of every node in its map. The summary uses the newest map
 * among the replies, because the first node may not have seen a change that another node has acknowledged. A node that
 * does not answer is asked through one that is connected to it.
 */
export async function askCluster(host: string, httpPort: number, options: AskOptions = {}): Promise<ClusterStatus> {
  const first = await askNamedNode(host, httpPort, options);
  const replies = new Map<NodeId, StatusReply>([[first.id, first]]);
  const noReplyReasons = new Map<NodeId, string>();
  const askAll = async (known: ClusterMap): Promise<void> => {
    const others = [...known.nodes.values()].filter(({ id }) => !replies.has(id) && !noReplyReasons.has(id));
    await Promise.all(
      others.map(async ({ id, addresses }) => {
        const connectMsMax = first.peers.some(({ node, up }) => node === id && !up) ? SUSPECT_CONNECT_MS : undefined;
        const reply = await askNode(addresses.host, addresses.httpPort, { ...options, connectMsMax }, known);
        if (reply instanceof Error) noReplyReasons.set(id, reply.message);
        else if (reply.id === id && isSameCluster(reply, first)) replies.set(id, reply);
        else
          noReplyReasons.set(id, `a different node is listening at ${socketText(addresses.host, addresses.httpPort)}`);
      }),
    );
  };
  await askAll(first.map);
  const newest = [...replies.values()].map(({ map }) => map).reduce(newerOf);
  await askAll(newest);
  // The first node may be behind a tunnel, so its address in the map is not used.
  const reached = [...replies.values()].flatMap((reply) => {
    const address = reply === first ? { host, httpPort } : newest.nodes.get(reply.id)?.addresses;
    return address === undefined ? [] : [{ ...address, reply }];
  });
  const indirect = await Promise.all([...noReplyReasons.keys()].map((id) => askThrough(reached, id, options)));
  for (const reply of indirect) if (reply !== undefined) replies.set(reply.id, reply);
  return { ...summarize(newest, replies, noReplyReasons), firstClusterId: originalIdOf(first) };
}

/** Returns undefined if no node can fetch the status. */
async function askThrough(
  reached: readonly { readonly host: string; readonly httpPort: number; readonly reply: StatusReply }[],
  peer: NodeId,
  options: AskOptions,
): Promise<StatusReply | undefined> {
  const through = reached.find(({ reply }) => reply.peers.some(({ node, up }) => node === peer && up));
  if (through === undefined) return undefined;
  const reply = await askNode(through.host, through.httpPort, { ...options, peer }, through.reply.map);
  return reply instanceof Error || reply.id !== peer ? undefined : { ...reply, askedThrough: through.reply.name };
}

/** Fetches the status of one node. Throws SHERD_UNREACHABLE or SHERD_NOT_ADMITTED. */
export async function askNamedNode(host: string, httpPort: number, options: AskOptions): Promise<StatusReply> {
  const reply = await askNode(host, httpPort, options);
  if (!(reply instanceof Error)) return reply;
  const code = reply instanceof NotAdmitted ? "SHERD_NOT_ADMITTED" : "SHERD_UNREACHABLE";
  const advice = reply instanceof WaitsForPermit ? WITHOUT_DATA : undefined;
  throw new SherdError(code, `${socketText(host, httpPort)}: ${reply.message}.`, { cause: reply, advice });
}

const newerOf = (one: ClusterMap, other: ClusterMap): ClusterMap => (other.version > one.version ? other : one);

/** A partitioned node may not know that the first membership change gave the cluster a new id. */
const isSameCluster = (one: StatusReply, other: StatusReply): boolean =>
  one.map.clusterId === other.map.clusterId || originalIdOf(one) === originalIdOf(other);

const originalIdOf = ({ firstClusterId, map }: StatusReply): string => firstClusterId ?? map.clusterId;

export async function askNode(
  host: string,
  port: number,
  options: StatusRequest,
  known?: ClusterMap,
): Promise<StatusReply | Error> {
  try {
    const json: unknown = JSON.parse(await get(host, port, options, known));
    const parsed = replySchema.parse(json);
    const reply = parsed as unknown as StatusReply;
    if (parsed.map === undefined && known !== undefined) return { ...reply, map: known };
    const { membership: shown } = mapDetailsSchema.parse(json).map as unknown as MapDetails;
    const { map } = reply;
    if (shown === undefined) return reply;
    return { ...reply, map: { ...map, membership: { ...membershipOf(map), ...shown } } };
  } catch (error) {
    // The codes of Node's HTTP parser start with HPE_.
    const socketError = (error as Error).cause as NodeJS.ErrnoException | undefined;
    if (socketError?.code?.startsWith("HPE_") === true)
      return new Error("the port replied, but it is not an HTTP port", { cause: error });
    const isMalformed = error instanceof SyntaxError || error instanceof z.ZodError;
    return isMalformed ? new Error("the response is not the status of a sherd node") : (error as Error);
  }
}

/** Authentication or authorization failed, so a retry would not help. */
class NotAdmitted extends Error {}

export class WaitsForPermit extends Error {}

export const WITHOUT_DATA =
  "If the cluster has run before, mount the volumes with its data, and start its other nodes. If all its data is lost, see docs/guide/backup.md, After the loss of all nodes. The node's log says how to permit a new, empty cluster.";

const NOT_ADMITTED: Readonly<Record<number, string>> = {
  401: "the node requires a valid user name and password (HTTP 401)",
  403: "the user may not run INFO (HTTP 403)",
};

async function get(
  host: string,
  port: number,
  { tls, authorization, withUsage, peer, connectMsMax }: StatusRequest,
  known?: ClusterMap,
): Promise<string> {
  const headers = {
    ...(authorization !== undefined && { authorization }),
    ...(known !== undefined && { [KNOWN_MAP_HEADER]: mapTagOf(known) }),
  };
  const limits = { timeoutMs: STATUS_TIMEOUT_MS, connectMsMax, replyBytesMax: STATUS_BYTES_MAX };
  const ownPath = withUsage === true ? "/status?usage" : "/status";
  const path = peer === undefined ? ownPath : `/status?peer=${peer}`;
  const { status, text, headers: replied } = await sendHttpRequest({ host, port, path, headers, tls, ...limits });
  if (status === 200) return text;
  if (replied[WAITS_FOR_PERMIT_HEADER] !== undefined)
    throw new WaitsForPermit("the node has no data, and waits for a member of its cluster or for a permit to form one");
  const notAdmitted = NOT_ADMITTED[status];
  throw notAdmitted === undefined ? new Error(`HTTP ${status}`) : new NotAdmitted(notAdmitted);
}
