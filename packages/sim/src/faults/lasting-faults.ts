import { placementsOf } from "sherd/core/replication/cluster";
import type { SimHost } from "../node/index.ts";
import type { FaultContext } from "./fault.ts";
import { PACKET_BYTES_MAX, pathsOf } from "./network-faults.ts";

/** Longer than any wait of a run. */
const DOWN_MS = 3_600_000;

/** Faults of one node that last until the cluster is healed. */
export const LASTING_FAULTS: Readonly<Record<string, (context: FaultContext, victim: SimHost) => void>> = {
  "is down"({ launcher }, victim) {
    launcher.setDowntime(victim, DOWN_MS);
    victim.process?.crash("power");
  },
  "is paused": (_context, { process }) => process?.pause(),
  "has a hanging disk": (_context, { disk }) => disk.hang(),
  "receives nothing"({ hosts, network }, { info }) {
    for (const other of hosts) network.block(other.info.id, info.id);
  },
  "sends nothing"({ hosts, network }, { info }) {
    for (const other of hosts) network.block(info.id, other.info.id);
  },
  "cannot be dialed"({ hosts, network }, { info }) {
    for (const other of hosts) network.filterDials(other.info.id, info.id);
  },
  "drops large packets"({ hosts, network }, victim) {
    for (const path of pathsOf(victim, hosts)) network.limitPackets(...path, PACKET_BYTES_MAX);
  },
};

/** Whether the other intact hosts have a quorum of every group, and the cluster would wait for the victim's return. */
export function isDispensable({ node }: SimHost, others: readonly SimHost[]): boolean {
  if (node === undefined || node.map.membership?.replaceAfterMs !== undefined) return false;
  const ids = new Set(others.filter(({ begun }) => begun).map(({ info }) => info.id));
  const maps = [node.map, ...others.flatMap((other) => other.node?.map ?? [])];
  return (
    ids.size === others.length &&
    maps
      .flatMap(placementsOf)
      .every(({ replicas }) => 2 * replicas.filter((one) => ids.has(one.node)).length > replicas.length)
  );
}
