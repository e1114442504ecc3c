import { assert, type GroupId } from "../../base/index.ts";
import { isClientCommand, REFUSE, SNAPSHOT_OPEN } from "../../execution/state-machine/index.ts";
import { coordinatorOf } from "../cluster/index.ts";
import type { Request } from "../replica/index.ts";
import { BatchLoop } from "./batch-loop.ts";
import { RecoveryRepair } from "./recovery-repair.ts";
import { type TransferProgress } from "./slot-transfer.ts";
import type { CoordinatorCounts, CoordinatorDependencies } from "./types.ts";

/** Runs a `BatchLoop` for as long as this node leads the coordinator's group, or a `RecoveryRepair` during a recovery. */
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
   * Whether a request to this group is for the coordinator. Other requests, such as opening a session, are for its log.
   */
  handles(group: GroupId, { spec }: Request): boolean {
    return (
      group === coordinatorOf(this.#deps.map.current) &&
      (isClientCommand(spec.opcode) || spec === REFUSE || spec === SNAPSHOT_OPEN)
    );
  }

  /** Whether `submit` may be called now. If not, the request has to wait in the router. */
  get accepts(): boolean {
    return this.#loop?.hasRoom === true && isStillLeader(this.#loop);
  }

  submit(request: Request, args: readonly Uint8Array[], arrivedMs: number): void {
    assert(this.#loop !== undefined, "requests are submitted only to a running coordinator");
    this.#loop.submit({ request, args, arrivedMs });
  }

  /** Must be called when a replica's role or term has changed, before its waiting requests are routed again. */
  checkLeadership(): void {
    if (this.#repair !== undefined && !isStillLeader(this.#repair)) this.#repair = undefined;
    const loop = this.#loop;
    if (loop === undefined || isStillLeader(loop)) return;
    this.#loop = undefined;
    loop.stop();
  }

  /** The node calls this in every iteration, outside of applying entries. */
  runIteration(): void {
    this.checkLeadership();
    if (this.#loop === undefined) this.#startIfLeading();
    this.#loop?.step();
    this.#repair?.step();
  }

  tick(): void {
    this.checkLeadership();
    this.#loop?.tick();
  }

  #startIfLeading(): void {
    const { map, replicas } = this.#deps;
    const group = coordinatorOf(map.current);
    const replica = group === undefined ? undefined : replicas.get(group);
    if (replica?.leads !== true) return;
    const { applied, decisions } = replica.stateMachine;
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
