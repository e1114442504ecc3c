import type { NodeSpec } from "@sherd/testkit";

/** The fields of `GET /status` that this module reads. */
interface Status {
  readonly id: string;
  readonly ready: boolean;
  readonly groups: readonly { readonly group: number; readonly stopped?: string; readonly damaged?: string }[];
  readonly map: {
    readonly nodes: readonly { readonly id: string }[];
    readonly metaReplicas: Replicas;
    readonly shards: readonly { readonly replicas: Replicas }[];
    readonly slotlessShards?: readonly { readonly replicas: Replicas }[];
  };
}

type Replicas = readonly { readonly node: string; readonly leaves?: boolean }[];

const COPIES = 3;

/**
 * Returns true if the new node has a healthy replica of every group and the old node has left the cluster map. The old
 * node leaves only when no group has a replica on it any more.
 */
export async function isFullyReplicated({ host, httpPort }: NodeSpec): Promise<boolean> {
  const status = await fetchStatus(`http://${host}:${httpPort}/status`);
  if (status === undefined) return false;
  const { id, ready, groups, map } = status;
  const all = [map.metaReplicas, ...[...map.shards, ...(map.slotlessShards ?? [])].map(({ replicas }) => replicas)];
  return (
    ready &&
    map.nodes.length === COPIES &&
    groups.length === all.length &&
    groups.every(({ stopped, damaged }) => stopped === undefined && damaged === undefined) &&
    all.every((replicas) => replicas.length === COPIES && replicas.some(({ node, leaves }) => node === id && !leaves))
  );
}

/** Returns the node's status, or undefined if the node is not reachable yet. */
async function fetchStatus(url: string): Promise<Status | undefined> {
  try {
    return (await (await fetch(url)).json()) as Status;
  } catch (error) {
    // fetch throws a TypeError if the connection is refused or lost.
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}
