import { isHexId, type NodeId } from "../../base/index.ts";
import { type Check, listOf, objectWith } from "./json.ts";
import type { ClusterMap } from "./types.ts";

/** Creates the cluster's secret unless it has one, or records that a member has stored it. */
export type PeerSecretEdit = { readonly value: string } | { readonly storedBy: NodeId };

/** A secret has 256 bits, in hex. */
export const isSecretValue = (value: unknown): value is string =>
  typeof value === "string" && /^[0-9a-f]{64}$/.test(value);

const isNodeId: Check = (value) => typeof value === "string" && isHexId(value);

export const isPeerSecret: Check = objectWith({ value: isSecretValue, pending: listOf(isNodeId) });

export const isPeerSecretEdit = (plain: unknown): plain is PeerSecretEdit =>
  objectWith("value" in Object(plain) ? { value: isSecretValue } : { storedBy: isNodeId })(plain);

/** Returns the same map if the edit changes nothing. Neither kind of edit can undo another, so none needs a version. */
export function withPeerSecret(map: ClusterMap, edit: PeerSecretEdit, version: number): ClusterMap {
  const { peerSecret } = map;
  if ("value" in edit) {
    if (peerSecret !== undefined) return map;
    return { ...map, version, peerSecret: { value: edit.value, pending: [...map.nodes.keys()] } };
  }
  if (peerSecret?.pending.includes(edit.storedBy) !== true) return map;
  const pending = peerSecret.pending.filter((node) => node !== edit.storedBy);
  return { ...map, version, peerSecret: { ...peerSecret, pending } };
}
