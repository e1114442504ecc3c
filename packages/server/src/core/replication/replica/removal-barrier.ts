import { slot } from "../../base/index.ts";
import { TIME } from "../../execution/state-machine/index.ts";
import type { ConfState } from "../../raft/index.ts";
import type { ReplicaRequests } from "./replica-requests.ts";
import type { Request } from "./types.ts";

const votersOf = ({ voters, votersOutgoing }: ConfState): ConfState["voters"] => [...voters, ...votersOutgoing];

/**
 * Tells a leader when a removed voter may be deleted. A configuration takes effect when it is applied, and the commit
 * index is synced only with the next entry. Until a quorum has such an entry, a restart can bring back the old
 * configuration, which needs that voter. A new leader's first entry covers the removals that it applied before.
 */
export class RemovalBarrier {
  readonly #requests: Pick<ReplicaRequests, "submitWrite">;
  #removals = 0;
  #durableRemovals = 0;
  #isInFlight = false;

  constructor(requests: Pick<ReplicaRequests, "submitWrite">) {
    this.#requests = requests;
  }

  get isPending(): boolean {
    return this.#durableRemovals < this.#removals;
  }

  /** Call this when the replica applies a configuration change as the leader. */
  onConfChange(before: ConfState, after: ConfState): void {
    const remaining = votersOf(after);
    if (votersOf(before).some((voter) => !remaining.includes(voter))) this.#removals += 1;
  }

  /** Proposes an entry without any effect, if one is needed. Call this in every tick of the leader. */
  tick(): void {
    if (!this.isPending || this.#isInFlight) return;
    this.#isInFlight = true;
    const removals = this.#removals;
    const end = (isCommitted: boolean): void => {
      this.#isInFlight = false;
      if (isCommitted) this.#durableRemovals = removals;
    };
    const request: Request = {
      spec: TIME,
      args: [],
      slot: slot(0),
      redirect: false,
      allowStale: false,
      complete: ({ type }) => end(type !== "error"),
      returnToSender: () => end(false),
    };
    this.#requests.submitWrite(request, []);
  }
}
