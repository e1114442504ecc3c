import { fromJson } from "./json.ts";
import type { NodeAddresses, NodeInfo } from "./types.ts";

const PORTS = [
  "peerPort",
  "respPort",
  "clusterPort",
  "grpcPort",
  "httpPort",
] as const satisfies (keyof NodeAddresses)[];
const PORT_MAX = 0xffff;

/**
 * Decodes a node's announcement of its addresses, as stored in an entry of the meta group. Returns undefined for
 * invalid bytes. Callers must validate before proposing, because a replica that finds invalid bytes in an entry can
 * only stop.
 */
export function decodeAnnouncement(bytes: Uint8Array): NodeInfo | undefined {
  const plain = fromJson(bytes);
  return isNodeInfo(plain) ? plain : undefined;
}

function isNodeInfo(plain: unknown): plain is NodeInfo {
  if (typeof plain !== "object" || plain === null) return false;
  const { id, name, addresses, bootCounter, directory, zone, machine } = plain as Partial<
    Record<keyof NodeInfo, unknown>
  >;
  if (typeof id !== "string" || typeof name !== "string") return false;
  if ([directory, zone, machine].some((text) => text !== undefined && typeof text !== "string")) return false;
  return isCount(bootCounter, Number.MAX_SAFE_INTEGER) && isAddresses(addresses);
}

function isAddresses(plain: unknown): boolean {
  if (typeof plain !== "object" || plain === null) return false;
  const addresses = plain as Partial<Record<keyof NodeAddresses, unknown>>;
  return typeof addresses.host === "string" && PORTS.every((port) => isCount(addresses[port], PORT_MAX));
}

const isCount = (value: unknown, max: number): boolean =>
  Number.isSafeInteger(value) && (value as number) >= 0 && (value as number) <= max;
