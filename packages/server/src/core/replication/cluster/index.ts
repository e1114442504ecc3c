/**
 * cluster: the cluster map, and the pure functions that plan its changes. The map lists the nodes, the shards with
 * their slots and replicas, the users and the settings. It is the state of a Raft group of its own, the meta group.
 *
 * - `types.ts` defines the map, and `meta-state-machine.ts` applies the meta group's entries to it.
 * - `operator-commands.ts` and `join.ts` decide which nodes are members. `controller.ts` then plans how replicas move.
 * - `placement.ts` chooses the nodes for replicas, by the rules in `spread.ts` and the machines in `machines.ts`.
 *   `balancer.ts` improves an existing placement, and `copysets.ts` plans a new one at an operator's request.
 * - `surplus.ts` chooses the replicas that a group gives up when it has too many.
 * - `reshard.ts` plans how slots move, and `shard-count.ts` recommends a number of shards.
 * - `directory-levels.ts` has the format levels that are recorded in a node's data directory.
 *
 * The first version of the map is called the bootstrap plan. Every initial node computes it from the same cluster file.
 *
 * Invariants
 * - A map is immutable. Every change is an entry of the meta group and produces a map with a higher version.
 * - Changes are compare-and-set operations, so concurrent changes cannot lose an update. A change of users compares the
 *   version of the user list, a membership change that of the membership, and a new shard or setting that of the map.
 * - A replica leaves the map only when no Raft configuration of its group includes it.
 * - With enough declared machines, a replica becomes a voter beside another on its machine only to replace that one.
 * - Group ids and replica ids are never reused.
 * - If a node announces its addresses twice, the higher boot counter wins, in whichever order the entries are applied.
 *
 * This folder does not compute the bootstrap plan, execute the controller's steps (`node/` does), or contact other
 * nodes.
 */
export { decodeAnnouncement } from "./announcement.ts";
export { Balancer, MOVES_PER_NODE_MAX } from "./balancer.ts";
export type { GroupReport } from "./cluster-view.ts";
export {
  acknowledgeMismatches,
  addMismatch,
  type ChangeComparison,
  comparisonOf,
  describeMismatch,
  type Mismatch,
  type MismatchStatus,
  POSSIBLE_SPLIT_ADVICE,
  requestCheck,
  toMismatchStatus,
} from "./comparison.ts";
export { type GroupStep, nextSteps } from "./controller.ts";
export { planCopysets } from "./copysets.ts";
export {
  DirectoryLevels,
  NEW_DIRECTORY,
  type NodeLevels,
  type RecordedLevels,
} from "./directory-levels.ts";
export {
  handshakesNeeded,
  type JoinReply,
  type JoinRequest,
  mayBootstrap,
  mayTakePlannedId,
  wipedNodesMax,
} from "./join.ts";
export { expiryOfJoinToken, formatJoinToken } from "./join-token.ts";
export { type Check, fromJson, isCount, isText, listOf, objectWith, optional } from "./json.ts";
export { firstLayoutOf, joinRanges, layoutOf } from "./layout.ts";
export {
  countFailureDomains,
  countsMachines,
  failureDomainOf,
  MAJORITY_MACHINES_MIN,
  type Machine,
  machineOf,
  metaGroupSize,
  metaReplicaCount,
  stayingNodesOf,
} from "./machines.ts";
export { announceNode, changeUsers, decodeMap, emptyMap, encodeMap, encodeMapWithSecret, usersVersion } from "./map.ts";
export { decodeMapEdit, EDIT_MAP, editMap, encodeMapEdit, type MapEdit, placeCoordinator } from "./map-edit.ts";
export {
  allShardsOf,
  changeMembers,
  coordinatorOf,
  decodeMembersChange,
  encodeMembersChange,
  isRemoved,
  isShardRemoved,
  isSuccessorOf,
  type MembersChange,
  membershipOf,
  membersOf,
  nodeOf,
  originalIdOf,
  placementsOf,
  preferredLeader,
  shardInfoOf,
  stayingMembersOf,
} from "./membership.ts";
export { MembershipDraft } from "./membership-draft.ts";
export { MAP_CONFLICT, MetaStateMachine, metaSystemRows, waitingMetaRows } from "./meta-state-machine.ts";
export {
  addToken,
  admitNode,
  drainNode,
  type JoinCredentials,
  replaceAfter,
  replaceNode,
  setReplicaCount,
  undrainNode,
} from "./operator-commands.ts";
export { isOtherSite, OTHER_SITE_NODES_MAX, type RespEndpoint } from "./other-site.ts";
export { OUTDATED } from "./outdated.ts";
export {
  areStoredParameters,
  type ParameterValues,
  type StoredParameter,
  type StoredParameters,
  wereSetAfter,
} from "./parameters.ts";
export { isPeerSecret, isSecretValue, type PeerSecretEdit } from "./peer-secret.ts";
export { placeGroups } from "./placement.ts";
export { movesTo, planReshard, RESHARD_BYTES_PER_SECOND, type ReshardOrder, type SlotMove } from "./reshard.ts";
export { SAVED_MAP_FILE, SavedMap } from "./saved-map.ts";
export { EVENT_CLASSES, parseMemory } from "./setting-syntax.ts";
export {
  CLUSTER_SETTINGS,
  type ClusterSettings,
  clusterSettingsOf,
  formatClusterSettings,
  MAXMEMORY_POLICIES,
  type MaxmemoryPolicy,
  type PipelineOrder,
  PRESET_SETTINGS,
  PRESETS,
  type Preset,
  parseClusterSetting,
  pipelineOrderOf,
  RESP_PORT_MODES,
  type RespPortMode,
  SAFE_SETTINGS,
  type SettingsChange,
  unsetSafeSettings,
} from "./settings.ts";
export { MULTI_SLOT_SHARE_MAX, recommendShards, SHARD_BYTES_MAX, type ShardRecommendation } from "./shard-count.ts";
export { isFenced, isSkipped, pendingSkipOf } from "./skips.ts";
export { slotCountOf } from "./slot-balance.ts";
export { Spread } from "./spread.ts";
export { Surplus } from "./surplus.ts";
export type { CommandSkip } from "./types.ts";
export * from "./types.ts";
export { decodeUsersChange, encodeUsersChange, isUserList, type UsersChange, usersProblem } from "./users.ts";
