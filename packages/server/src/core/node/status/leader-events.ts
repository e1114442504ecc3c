import type { GroupId, Term } from "../../base/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import { GroupEvents, type GroupEventsDependencies } from "./group-events.ts";

type ReplicaRole = Pick<Replica, "leads" | "term">;

interface LeaderEventsDependencies extends GroupEventsDependencies {
  readonly name: string;
  readonly replicas: ReadonlyMap<GroupId, ReplicaRole>;
}

/** Records the elections that this node has won. Each change of leader is thus recorded by one node, which is running. */
export class LeaderEvents {
  readonly #replicas: LeaderEventsDependencies["replicas"];
  readonly #events: GroupEvents;
  readonly #termsLed: WeakMap<ReplicaRole, Term> = new WeakMap();

  constructor(deps: LeaderEventsDependencies) {
    this.#replicas = deps.replicas;
    this.#events = new GroupEvents(deps, "leader", (groups) => `${deps.name} has become the leader of ${groups}`);
  }

  onLeaderChange(group: GroupId): void {
    const replica = this.#replicas.get(group);
    if (replica?.leads !== true || this.#termsLed.get(replica) === replica.term) return;
    this.#termsLed.set(replica, replica.term);
    this.#events.add(group);
  }

  tick(nowMs: number): void {
    this.#events.tick(nowMs);
  }
}
