import { BROKEN_LINKS, playBrokenLinks, SPARSE_LINKS } from "./broken-links/index.ts";
import { CLUSTER_SUMS, playClusterSums } from "./cluster-sums.ts";
import { CONVOYS, playConvoys } from "./convoys.ts";
import { COPIES, playCopies } from "./copies.ts";
import { CUT_OFF, playCutOff } from "./cut-off/index.ts";
import { FAILED_COMMANDS, playFailedCommands } from "./failed-commands/index.ts";
import { FAULTY_DISKS, playFaultyDisks } from "./faulty-disks/index.ts";
import { FENCE, playFence } from "./fence/index.ts";
import { IDLE_WORKERS, playIdleWorkers } from "./idle-workers/index.ts";
import { LAGGING_REPLICA, playLaggingReplica } from "./lagging-replica/index.ts";
import { LEADER_RETURN, playLeaderReturn } from "./leader-return/index.ts";
import { LOST_QUORUM, playLostQuorum } from "./lost-quorum/index.ts";
import { GROWTH, MACHINES, playGrowth, playMachines, playReplicaCount, REPLICA_COUNT } from "./machines/index.ts";
import { MAP_EDITS, playMapEdits } from "./map-edits.ts";
import { MISMATCH, playMismatch } from "./mismatch/index.ts";
import { OLD_CLUSTERS, playOldClusters } from "./old-clusters/index.ts";
import { OLD_COPY, playOldCopy } from "./old-copy.ts";
import { PEER_SECRET, playPeerSecret } from "./peer-secret/index.ts";
import { POOR_LINKS, playPoorLinks } from "./poor-links/index.ts";
import { PRESET, playPreset } from "./preset.ts";
import { LANES, playLanes } from "./proxy/index.ts";
import { playSubscriberCounts, SUBSCRIBER_COUNTS } from "./pubsub/subscriber-counts.ts";
import { playResends, RESENDS } from "./resends/index.ts";
import type { DriverOptions } from "./run-options.ts";
import { playScriptChurn, SCRIPT_CHURN } from "./script-churn.ts";
import { playSlowApplying, SLOW_APPLYING } from "./slow-applying/index.ts";
import { playStandbyExpiry, STANDBY_EXPIRY } from "./standby-expiry/index.ts";
import { playThrowingRequests, THROWING_REQUESTS } from "./throwing-requests.ts";
import type { World } from "./world/index.ts";
import { playWrongClocks, WRONG_CLOCKS } from "./wrong-clocks/index.ts";

/** Returns the number of operations. Throws a `Violation` if an invariant is broken. */
type Driver = (world: World, options: DriverOptions) => number;

/**
 * The profiles that have their own clients and faults. Each stages exact situations, to check a bound or a verdict that
 * drawn faults would blur. Anything else belongs in `general/`, as a workload or a kind of fault.
 */
export const DRIVERS: Readonly<Record<string, Driver>> = {
  [BROKEN_LINKS]: playBrokenLinks,
  [CLUSTER_SUMS]: playClusterSums,
  [CONVOYS]: playConvoys,
  [COPIES]: playCopies,
  [CUT_OFF]: playCutOff,
  [FAILED_COMMANDS]: playFailedCommands,
  [FAULTY_DISKS]: playFaultyDisks,
  [FENCE]: playFence,
  [GROWTH]: playGrowth,
  [IDLE_WORKERS]: playIdleWorkers,
  [LAGGING_REPLICA]: playLaggingReplica,
  [LANES]: playLanes,
  [SLOW_APPLYING]: playSlowApplying,
  [LEADER_RETURN]: playLeaderReturn,
  [LOST_QUORUM]: playLostQuorum,
  [MACHINES]: playMachines,
  [MAP_EDITS]: playMapEdits,
  [MISMATCH]: playMismatch,
  [OLD_CLUSTERS]: playOldClusters,
  [OLD_COPY]: playOldCopy,
  [PEER_SECRET]: playPeerSecret,
  [POOR_LINKS]: playPoorLinks,
  [PRESET]: playPreset,
  [REPLICA_COUNT]: playReplicaCount,
  [RESENDS]: playResends,
  [SCRIPT_CHURN]: playScriptChurn,
  [SPARSE_LINKS]: playBrokenLinks,
  [STANDBY_EXPIRY]: playStandbyExpiry,
  [SUBSCRIBER_COUNTS]: playSubscriberCounts,
  [THROWING_REQUESTS]: playThrowingRequests,
  [WRONG_CLOCKS]: playWrongClocks,
};
