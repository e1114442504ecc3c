import {
  type ClusterId,
  entryIndexOf,
  type GroupId,
  META_GROUP,
  type NodeId,
  type ReplicaId,
} from "../../base/index.ts";
import { type AppliedPosition, RECOVERIES_MAX } from "../../execution/state-machine/index.ts";
import type { ConfState } from "../../raft/index.ts";
import {
  type ClusterMap,
  type CommandSkip,
  changeMembers,
  editMap,
  isFenced,
  isRemoved,
  type MembersChange,
  MembershipDraft,
  membershipOf,
  type NodeInfo,
  placementsOf,
} from "../cluster/index.ts";
import { type NodeSurvey, type ReplicaSurvey, recoveriesOf } from "./survey.ts";

/**
 * The lost nodes may have kept running after the survivors last heard from them. They may have used terms, map versions
 * and replica ids that no survivor's map shows, but that an intact shard remembers. A recovery skips this many of each,
 * so that none is used twice.
 */
const COUNTER_GAP: number = 2 ** 20;

interface Survivor extends ReplicaSurvey {
  readonly node: NodeId;
}

/**
 * What becomes of a group.
 * - `intact`: the survivors can elect a leader, so it loses nothing.
 * - `forced`: `survivor` becomes its only voter. It loses the entries that this replica lacks.
 * - `empty`: no survivor has its rows.
 */
export type GroupPlan =
  | { readonly group: GroupId; readonly kind: "intact" | "forced"; readonly survivor: Survivor }
  | { readonly group: GroupId; readonly kind: "empty"; readonly survivor?: undefined };

export interface RecoveryPlan {
  /** The newest map among the survivors. */
  readonly before: ClusterMap;
  /** The map from which all survivors start again. */
  readonly map: ClusterMap;
  readonly lost: readonly NodeInfo[];
  readonly groups: readonly GroupPlan[];
  /** The survivors' diverged replicas. The recovery may delete them, or the replicas that have the other history. */
  readonly diverged: readonly Survivor[];
}

/** Raft's order of logs: by the term of the last entry, and then by its index. */
export const isMoreAdvanced = (one: AppliedPosition, other: AppliedPosition): boolean =>
  one.term > other.term || (one.term === other.term && one.index > other.index);

const mostAdvanced = (replicas: readonly Survivor[]): Survivor | undefined =>
  replicas.reduce<Survivor | undefined>(
    (best, one) => (best === undefined || isMoreAdvanced(one.last, best.last) ? one : best),
    undefined,
  );

function hasQuorum({ voters, votersOutgoing }: ConfState, replicas: readonly Survivor[]): boolean {
  const isMajority = (ids: readonly ReplicaId[]): boolean =>
    2 * replicas.filter(({ replica }) => ids.includes(replica)).length > ids.length;
  return isMajority(voters) && (votersOutgoing.length === 0 || isMajority(votersOutgoing));
}

/**
 * Returns true if these replicas can elect a leader that has its rows. A pending configuration change counts against
 * that, because it could take the quorum away once it is applied.
 */
function canElectLeader(replicas: readonly Survivor[]): boolean {
  const voting = replicas.filter(({ canVote }) => canVote);
  const newest = mostAdvanced(voting);
  if (newest === undefined || !hasQuorum(newest.confState, voting)) return false;
  if (voting.some(({ hasPendingChange }) => hasPendingChange)) return false;
  return voting.some(({ replica, hasRows, confState, last }) => {
    const electors = voting.filter((other) => !isMoreAdvanced(other.last, last));
    return hasRows && confState.voters.includes(replica) && hasQuorum(confState, electors);
  });
}

const survivorsOf = (surveys: readonly NodeSurvey[], group: GroupId): Survivor[] =>
  surveys.flatMap(({ self, replicas }) =>
    replicas.filter((one) => one.group === group).map((one) => ({ ...one, node: self.id })),
  );

/**
 * A replica that the map has removed is about to be deleted, so it does not count as a voter. It may still be chosen to
 * continue, because its rows are better than none. The same holds for a fenced replica, whose messages are ignored.
 */
function planGroup(surveys: readonly NodeSurvey[], map: ClusterMap, group: GroupId): GroupPlan {
  const replicas = survivorsOf(surveys, group);
  const unfenced = replicas.filter(({ replica }) => !isFenced(map, replica));
  const survivor =
    mostAdvanced(unfenced.filter(({ hasRows }) => hasRows)) ?? mostAdvanced(replicas.filter(({ hasRows }) => hasRows));
  if (survivor === undefined) return { group, kind: "empty" };
  const members = unfenced.filter(({ node, replica }) => !isRemoved(map, node, group, replica));
  return { group, kind: canElectLeader(members) ? "intact" : "forced", survivor };
}

export const newestMapOf = (surveys: readonly NodeSurvey[]): ClusterMap =>
  surveys.map(({ map }) => map).reduce((newest, map) => (map.version > newest.version ? map : newest));

/**
 * Returns the map on which the plan is based. That is the newest map of any survivor, plus the meta group's entries
 * that no survivor knows to be committed, because those may have been acknowledged. If the meta group has lost its
 * quorum, such entries may come from a deposed leader, so they count only if they continue the newest map.
 */
function baseMapOf(surveys: readonly NodeSurvey[]): ClusterMap {
  const newest = newestMapOf(surveys);
  const { kind, survivor } = planGroup(surveys, newest, META_GROUP);
  const logged = surveys.find(({ self }) => self.id === survivor?.node)?.loggedMap;
  const isTrusted = kind === "intact" || (survivor?.commit ?? 0) >= newest.version;
  const base = logged !== undefined && isTrusted && logged.version > newest.version ? logged : newest;
  const users = [base, ...surveys.map(({ map }) => map)]
    .flatMap((map) => map.users ?? [])
    .sort((one, other) => other.version - one.version)[0];
  const nodes = new Map(base.nodes);
  for (const { self } of surveys) if (nodes.has(self.id)) nodes.set(self.id, self);
  return { ...base, nodes, users };
}

/** Returns the lost nodes, or the reason why the names and the surveys do not account for every node. */
function findLost(map: ClusterMap, surveys: readonly NodeSurvey[], names: readonly string[]): NodeInfo[] | string {
  const nodes = [...map.nodes.values()];
  const unknown = names.find((name) => !nodes.some((node) => node.name === name));
  if (unknown !== undefined) return `no node of the cluster is called ${unknown}`;
  const nonMember = surveys.find(({ self }) => !map.nodes.has(self.id));
  if (nonMember !== undefined) return `${nonMember.self.name} is no longer a member of the cluster: stop it`;
  const running = surveys.find(({ self }) => names.includes(self.name));
  if (running !== undefined) return `${running.self.name} is running, so it is not lost`;
  const replaced = membershipOf(map).leaving.flatMap(({ node, why }) => (why === "replaced" ? [node] : []));
  const lost = nodes.filter(({ id }) => !surveys.some(({ self }) => self.id === id));
  const missing = lost.filter(({ id, name }) => !names.includes(name) && !replaced.includes(id));
  if (missing.length === 0) return lost;
  const list = missing.map(({ name }) => name).join(",");
  return `${list} cannot be reached. Start every node that still has its data, and add the others to --lost`;
}

/**
 * Plans the recovery from the surveys of all survivors, or returns the reason why there can be none. `newId` becomes
 * the cluster's id if its membership has never changed.
 */
export function planRecovery(
  surveys: readonly NodeSurvey[],
  lostNames: readonly string[],
  newId: ClusterId,
): RecoveryPlan | string {
  const before = baseMapOf(surveys);
  const lost = findLost(before, surveys, lostNames);
  if (typeof lost === "string") return lost;
  const number = recoveriesOf(before) + 1;
  if (number > RECOVERIES_MAX) {
    return `a cluster can be recovered ${RECOVERIES_MAX} times. Use \`sherd export --data\`, and import into a new cluster`;
  }
  const groups = placementsOf(before).map(({ group }) => planGroup(surveys, before, group));
  const version = before.version + COUNTER_GAP;
  const base = withCoordinator(before, (surveys[0] as NodeSurvey).self.id, version);
  const builder = new MembershipBuilder(base, surveys, lost);
  for (const { group } of placementsOf(base)) {
    const groupPlan = groups.find((one) => one.group === group);
    // The meta group is always recreated, so that the new map is its state whatever its replicas had.
    if (group === META_GROUP || groupPlan?.survivor === undefined) builder.recreate(group);
    else if (groupPlan.kind === "forced") builder.force(groupPlan.survivor);
  }
  const change = { ...builder.change, ...(before.membership === undefined && { clusterId: newId }) };
  const terms = surveys.flatMap(({ replicas }) => replicas.map(({ term }) => term));
  const recovery = {
    number,
    version,
    term: terms.reduce((highest, term) => Math.max(highest, term), before.recovery?.term ?? 0) + COUNTER_GAP,
    lost: lost.map(({ id }) => id),
    forced: builder.forced,
    recreated: builder.recreated,
    isRunning: true,
    emptied: before.recovery?.isRunning === true ? before.recovery.emptied : [],
  };
  const diverged = groups.flatMap(({ group }) => survivorsOf(surveys, group)).filter((one) => one.hasDiverged === true);
  const skips = before.skips?.flatMap((skip) => skipAfterRecovery(skip, groups) ?? []);
  const map = { ...changeMembers(base, change, version), recovery, ...(skips !== undefined && { skips }) };
  return { before, map, lost, groups, diverged };
}

/**
 * A group that loses the entry of a skipped command uses its LSN again, so the skip is dropped. A replica that goes on
 * alone is no longer fenced.
 */
function skipAfterRecovery(skip: CommandSkip, groups: readonly GroupPlan[]): CommandSkip | undefined {
  const plan = groups.find(({ group }) => group === skip.group);
  if (plan === undefined || plan.kind === "intact") return skip;
  const { survivor } = plan;
  if (survivor === undefined || survivor.last.index < entryIndexOf(skip.lsn)) return undefined;
  return { ...skip, fenced: skip.fenced.filter((replica) => replica !== survivor.replica) };
}

/** The coordinator completes a recovery, so a cluster that has none yet gets one. */
function withCoordinator(map: ClusterMap, node: NodeId, version: number): ClusterMap {
  if (map.coordinator !== undefined) return map;
  return editMap(map, { expected: map.version, newShard: { nodes: [node], isCoordinator: true } }, version);
}

/** Builds the membership after a recovery, in which each group without a quorum has a single replica. */
class MembershipBuilder {
  readonly forced: ReplicaId[] = [];
  readonly recreated: ReplicaId[] = [];
  readonly #draft: MembershipDraft;
  readonly #surveys: readonly NodeSurvey[];

  /** The lost nodes stay in the map as replaced ones, so that empty directories can take their names. */
  constructor(map: ClusterMap, surveys: readonly NodeSurvey[], lost: readonly NodeInfo[]) {
    const draft = new MembershipDraft(map);
    this.#draft = draft;
    this.#surveys = surveys;
    draft.set({ nextReplica: draft.membership.nextReplica + COUNTER_GAP });
    for (const { id } of lost) {
      const leaving = draft.membership.leaving.find(({ node }) => node === id);
      if (leaving === undefined || leaving.why === "drained") draft.setLeaving(id, { why: "replaced" });
      draft.refuse(id);
    }
  }

  get change(): MembersChange {
    return this.#draft.change as MembersChange;
  }

  force({ group, replica, node }: Survivor): void {
    this.#retireAllBut(group, replica);
    this.#draft.restore(group, { replica, node });
    this.forced.push(replica);
  }

  recreate(group: GroupId): void {
    const draft = this.#draft;
    this.#retireAllBut(group, undefined);
    const isLeaving = (id: NodeId): number => Number(draft.membership.leaving.some(({ node }) => node === id));
    const load = (id: NodeId): number =>
      draft.placements.filter(({ replicas }) => replicas.some(({ node }) => node === id)).length;
    const [node] = this.#surveys
      .map(({ self }) => self.id)
      .sort((one, other) => isLeaving(one) - isLeaving(other) || load(one) - load(other));
    this.recreated.push(draft.membership.nextReplica as ReplicaId);
    draft.assignReplica(group, node as NodeId);
  }

  /** The map remembers a limited number of removed replicas, so those of lost nodes are dropped without a record. */
  #retireAllBut(group: GroupId, kept: ReplicaId | undefined): void {
    const draft = this.#draft;
    const listed = draft.replicasOf(group).filter(({ node }) => this.#surveys.some(({ self }) => self.id === node));
    const replicas = new Set([...listed, ...survivorsOf(this.#surveys, group)].map(({ replica }) => replica));
    draft.clear(group);
    for (const replica of replicas) if (replica !== kept) draft.retire(group, replica);
  }
}
