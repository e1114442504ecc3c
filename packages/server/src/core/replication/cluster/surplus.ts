import type { ReplicaId } from "../../base/index.ts";
import { type ClusterView, type GroupReport, isCurrent } from "./cluster-view.ts";
import { sortedByRank } from "./loads.ts";
import type { ReplicaInfo } from "./types.ts";

/** Chooses the replicas that a group with too many gives up, and marks them as leaving. The controller removes them. */
export class Surplus {
  readonly #view: ClusterView;
  readonly #report: GroupReport;
  readonly #staying: readonly ReplicaId[];

  /** `staying` has the voters that are not leaving. */
  constructor(view: ClusterView, report: GroupReport, staying: readonly ReplicaId[]) {
    this.#view = view;
    this.#report = report;
    this.#staying = staying;
  }

  /** True if the replica is corrupt, or neither its leader nor this node hears from it. */
  hasFailed({ replica, node }: ReplicaInfo): boolean {
    const { observed } = this.#view;
    return observed.corrupt.has(replica) || (!observed.isUp(node) && !this.#report.active.includes(replica));
  }

  isBehind({ replica }: ReplicaInfo): boolean {
    return !isCurrent(this.#report, replica);
  }

  /** Gives up the least useful voter. A replica is often behind for a moment, so that counts less than its zone. */
  dropVoter(): void {
    const { group } = this.#report;
    const fitnessOf = this.#view.fitness(group);
    const [worst] = sortedByRank(this.#stayingVoters(), (one) => {
      const [crowding, ...load] = fitnessOf(one.node);
      const drawbacks = [this.#sharesMachine(one), this.hasFailed(one), crowding, this.isBehind(one), ...load];
      return drawbacks.map((value) => -Number(value));
    });
    if (worst !== undefined) this.#view.draft.markLeaving(group, worst.replica);
  }

  /** Abandons a copy that a lower number of replicas has made needless. Returns true if there was one. */
  dropNewReplica(): boolean {
    const { draft } = this.#view;
    const { group, voters } = this.#report;
    const added = draft.replicasOf(group).findLast((one) => !voters.includes(one.replica) && this.#view.stays(one));
    if (added === undefined || draft.membership.areCopiesChosen === undefined) return false;
    const kept = draft.replicasOf(group).filter((one) => one !== added && this.#view.stays(one));
    if (kept.length < this.#view.wantedReplicaCount(group)) return false;
    // A working learner may still take the place of a voter that has failed or shares a machine.
    const isUseful = this.#stayingVoters().some((one) => this.hasFailed(one) || this.#sharesMachine(one));
    if (isUseful && !this.hasFailed(added)) return false;
    draft.markLeaving(group, added.replica);
    return true;
  }

  /** If a voter has failed since the choice was made, it leaves instead of a working one. Returns true in that case. */
  swapFailedVoter(): boolean {
    const view = this.#view;
    const { group, voters } = this.#report;
    if (this.#staying.length === voters.length || this.#staying.length !== view.wantedReplicaCount(group)) return false;
    const staying = this.#stayingVoters();
    const failed = staying.find((one) => this.hasFailed(one));
    if (failed === undefined || staying.some((one) => this.#sharesMachine(one))) return false;
    const others = staying.filter((one) => one !== failed).map(({ node }) => node);
    const kept = view.draft
      .replicasOf(group)
      .filter((one) => one.leaves && !one.damaged && voters.includes(one.replica) && !this.hasFailed(one))
      .find(({ node }) => view.staying.includes(node) && view.spreadOf(group).allows(node, others));
    if (kept === undefined) return false;
    view.draft.cancelLeaving(group, kept.replica);
    view.draft.markLeaving(group, failed.replica);
    return true;
  }

  #stayingVoters(): ReplicaInfo[] {
    return this.#view.draft.replicasOf(this.#report.group).filter(({ replica }) => this.#staying.includes(replica));
  }

  #sharesMachine({ replica }: ReplicaInfo): boolean {
    return this.#view.conflictsOf(this.#report.group, replica, this.#staying).length > 0;
  }
}
