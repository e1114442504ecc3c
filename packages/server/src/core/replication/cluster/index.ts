/**
 * cluster: the cluster map, the state machine of the meta group that stores it, the controller that plans membership
 * changes, the planner of slot moves, and the format levels of data directories.
 *
 * Invariants
 * - A map is immutable. Every change is an entry of the meta group and produces a map with a higher version.
 * - A change of users is a compare-and-set on the user list's version, so concurrent changes cannot lose an update.
 * - So is a membership change. A replica leaves the map only when no Raft configuration of its group includes it.
 * - A new shard or setting is a compare-and-set on the map's version. Group ids and replica ids are never reused.
 * - Of two address announcements by one node, the one with the higher boot counter wins, in either order.
 *
 * It does not: place the initial replicas (the bootstrap plan does), execute the controller's steps (`node/` does), or
 * contact other nodes.
 */
export { decodeAnnouncement } from "./announcement.ts";
export {
  type ConfigurationVersion,
  type GroupReport,
  type GroupStep,
  metaReplicaCount,
  nextSteps,
  type Observations,
  type Reconfiguration,
} from "./controller.ts";
export { DirectoryLevels, FIRST_MARKS, type LevelMarks, NEW_MARKS, type NodeLevels } from "./directory-levels.ts";
export {
  handshakesNeeded,
  type JoinReply,
  type JoinRequest,
  mayBootstrap,
  mayTakePlannedId,
  wipedNodesMax,
} from "./join.ts";
export { fromJson } from "./json.ts";
export { firstLayoutOf, joinRanges, layoutOf } from "./layout.ts";
export { announceNode, changeUsers, decodeMap, emptyMap, encodeMap, usersVersion } from "./map.ts";
export { decodeMapEdit, EDIT_MAP, editMap, encodeMapEdit, type MapEdit, placeNewShard } from "./map-edit.ts";
export {
  allShardsOf,
  changeMembers,
  coordinatorOf,
  decodeMembersChange,
  encodeMembersChange,
  hostsOf,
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
  undrainNode,
} from "./operator-commands.ts";
export { movesTo, planReshard, RESHARD_BYTES_PER_SECOND, type ReshardOrder, type SlotMove } from "./reshard.ts";
export { SAVED_MAP_FILE, SavedMap } from "./saved-map.ts";
export { type ClusterSettings, clusterSettingsOf, NEW_CLUSTER_SETTINGS } from "./settings.ts";
export { slotCountOf } from "./slot-balance.ts";
export * from "./types.ts";
export { decodeUsersChange, encodeUsersChange, isUserList, type UsersChange, usersProblem } from "./users.ts";
