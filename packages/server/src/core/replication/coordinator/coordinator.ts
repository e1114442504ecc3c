import { assert, type GroupId } from "../../base/index.ts";
import { type BatchId, isClientCommand, KEY_VIEW, REFUSE, SNAPSHOT_OPEN } from "../../execution/state-machine/index.ts";
import { coordinatorOf } from "../cluster/index.ts";
import type { OverdueCheck, Request } from "../replica/index.ts";
import { BatchLoop } from "./batch-loop.ts";
import { RecoveryRepair } from "./recovery-repair.ts";
import { type TransferProgress } from "./slot-transfer.ts";
import type { CoordinatorCounts, CoordinatorDependencies } from "./types.ts";

/**
 * Every node has one `Coordinator`, which is idle unless the node leads the coordinator's Raft group. While the node
 * leads, this class runs a `BatchLoop`, or a `RecoveryRepair` if the cluster is recovering from a lost quorum.
 */
export class Coordinator {
  readonly counts: CoordinatorCounts = {
    requests: 0,
    batches: 0,
    batchRequestsMax: 0,
    rounds: 0,
    retries: 0,
    movedSlots: 0,
    movedBytes: 0,
    failedTransfers: 0,
  };
  readonly #deps: CoordinatorDependencies;
  #loop: BatchLoop | undefined;
  #repair: RecoveryRepair | undefined;

  constructor(deps: CoordinatorDependencies) {
    this.#deps = deps;
  }

  /** The transfer of slots that this node is running as the coordinator. */
  get transfer(): TransferProgress | undefined {
    return this.#loop?.mover.transfer;
  }

  /**
   * Whether the router must pass this request to `submit`. Other requests to the coordinator's group, such as opening a
   * session, go to the group's replica like those of any shard.
   */
  handles(group: GroupId, { spec }: Request): boolean {
    return (
      group === coordinatorOf(this.#deps.map.current) &&
      (isClientCommand(spec.opcode) || spec === REFUSE || spec === SNAPSHOT_OPEN || spec === KEY_VIEW)
    );
  }

  /** Whether `submit` may be called now. If not, the request has to wait in the router. */
  get canSubmit(): boolean {
    return this.#loop?.hasRoom === true && isStillLeader(this.#loop);
  }

  overdueGroups(check: OverdueCheck): GroupId[] {
    return this.#loop?.hasOverdue(check) === true ? [this.#loop.replica.group] : [];
  }

  submit(request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    assert(this.#loop !== undefined, "requests are submitted only to a running coordinator");
    this.#deps.saturation?.onRequest(request.sender);
    this.#loop.submit({ request, args, arrivedMs });
  }

  /**
   * Returns the shard's last committed batch, once all batches have ended that began before the first call with this
   * `id`. Returns undefined until then, and on a node that is not the coordinator.
   */
  settledCommitOf(group: GroupId, id: number): BatchId | undefined {
    const loop = this.#loop;
    return loop?.barrier.hasPassed(id) === true ? loop.replica.stateMachine.decisions?.lastCommitOf(group) : undefined;
  }

  /** Must be called when a replica's role or term has changed, before its waiting requests are routed again. */
  checkLeadership(): void {
    if (this.#repair !== undefined && !isStillLeader(this.#repair)) this.#repair = undefined;
    const loop = this.#loop;
    if (loop === undefined || isStillLeader(loop)) return;
    this.#loop = undefined;
    loop.stop();
  }

  /** The node calls this once per event-loop iteration, and never while it is applying an entry. */
  runIteration(): void {
    this.checkLeadership();
    if (this.#loop === undefined) this.#startIfLeading();
    this.#loop?.step();
    this.#repair?.step();
  }

  tick(): void {
    this.checkLeadership();
    this.#loop?.tick();
    this.#deps.saturation?.tick();
  }

  #startIfLeading(): void {
    const { map, replicas } = this.#deps;
    const group = coordinatorOf(map.current);
    const replica = group === undefined ? undefined : replicas.get(group);
    if (replica?.leads !== true || !replica.requests.hasServedLevel) return;
    const { applied, decisions } = replica.stateMachine;
    // Only a leader that has applied an entry of its own term knows the commit records of all earlier leaders.
    if (applied.term !== replica.term || decisions === undefined) return;
    const { recovery } = map.current;
    if (recovery?.isRunning === true) {
      this.#repair ??= new RecoveryRepair(this.#deps, replica, decisions, recovery.number);
      return;
    }
    this.#repair = undefined;
    this.#loop = new BatchLoop(this.#deps, this.counts, replica, decisions);
    this.#deps.requests().retry(replica.group);
  }
}

const isStillLeader = ({ replica, term }: BatchLoop | RecoveryRepair): boolean =>
  replica.leads && replica.term === term;
