import { isHexId, utf8, utf8Bytes } from "../base/index.ts";
import { isSecretValue, type JoinReply, type JoinRequest, type NodeInfo } from "../replication/cluster/index.ts";
import { isHost, isName, MalformedPeerBytes } from "./codec.ts";

const JOIN_REPLY_KINDS: readonly unknown[] = [
  "begin",
  "free",
  "in",
  "later",
  "no",
  "other",
] satisfies JoinReply["kind"][];
const TEXT_CHARACTERS_MAX = 1_024;

export const encodeJoinRequest = (joinRequest: JoinRequest): Uint8Array => utf8Bytes(JSON.stringify(joinRequest));
export const encodeJoinReply = (reply: JoinReply): Uint8Array => utf8Bytes(JSON.stringify(reply));

export function readJoinRequest(body: Uint8Array): JoinRequest {
  const { info, plan, token } = fromJson(body) as Partial<JoinRequest>;
  const { id, name, directory, bootCounter, addresses, zone, machine } = (info ?? {}) as Partial<NodeInfo>;
  const ids: unknown[] = [id, directory, ...(plan === undefined ? [] : [plan?.cluster, plan?.node])];
  const isValid =
    ids.every((one) => typeof one === "string" && isHexId(one)) &&
    isText(name) &&
    isName(name) &&
    [zone, machine].every((label) => label === undefined || isText(label)) &&
    Number.isSafeInteger(bootCounter) &&
    (bootCounter as number) >= 0 &&
    typeof addresses === "object" &&
    addresses !== null &&
    isText(addresses.host) &&
    isHost(addresses.host) &&
    [addresses.peerPort, addresses.respPort, addresses.clusterPort, addresses.grpcPort, addresses.httpPort].every(
      isPort,
    );
  if (!isValid || (token !== undefined && !isText(token))) throw new MalformedPeerBytes("an invalid join request");
  return { info: info as JoinRequest["info"], ...(plan && { plan }), ...(token !== undefined && { token }) };
}

export function readJoinReply(body: Uint8Array): JoinReply {
  const { kind, cluster, detail, secret } = fromJson(body) as Partial<JoinReply>;
  if (!JOIN_REPLY_KINDS.includes(kind) || typeof cluster !== "string" || !isHexId(cluster)) {
    throw new MalformedPeerBytes("an invalid reply to a join request");
  }
  return {
    kind: kind as JoinReply["kind"],
    cluster,
    ...(isText(detail) && { detail }),
    ...(isSecretValue(secret) && { secret }),
  };
}

function fromJson(body: Uint8Array): object {
  try {
    const plain: unknown = JSON.parse(utf8(body));
    if (typeof plain === "object" && plain !== null) return plain;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new MalformedPeerBytes("a join request or reply that is not a JSON object");
}

const isText = (value: unknown): value is string => typeof value === "string" && value.length <= TEXT_CHARACTERS_MAX;
const isPort = (value: unknown): boolean =>
  Number.isInteger(value) && (value as number) >= 0 && (value as number) < 65_536;
