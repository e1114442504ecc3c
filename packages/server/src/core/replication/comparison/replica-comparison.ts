import type { GroupId, NodeId } from "../../base/index.ts";
import type { ComparedRange } from "../../execution/state-machine/index.ts";
import { nodeOf } from "../cluster/index.ts";
import {
  type ComparisonAnswer,
  type ComparisonMessage,
  type ComparisonRequest,
  encodeComparison,
} from "../messages/index.ts";
import type { ReplicaView } from "../replica/index.ts";
import { CheckSchedule } from "./check-schedule.ts";
import { COMPARISON_LIMITS, type ComparisonLimits } from "./limits.ts";
import { PinnedRange } from "./pinned-range.ts";
import { ReadThrottle } from "./read-throttle.ts";
import { SplitReports } from "./split-reports.ts";
import type { ComparisonCounts, ComparisonDependencies, ComparisonServices } from "./types.ts";

interface ReceivedRequest extends ComparisonMessage<ComparisonRequest> {
  readonly from: NodeId;
}

/** A node's part in the comparison of replicas. It passes messages to the tasks of both sides, and resumes them. */
export class ReplicaComparison {
  readonly counts: ComparisonCounts = { rows: 0, differences: 0 };
  readonly #services: ComparisonServices;
  readonly #schedule: CheckSchedule;
  readonly #splits: SplitReports;
  readonly #throttle: ReadThrottle;
  /** A replica keeps only its latest range, so a delayed request about an earlier one has no effect. */
  readonly #pinned: Map<GroupId, PinnedRange> = new Map();
  /** The latest unanswered request for each local replica. It waits here until the replica has applied its entry. */
  readonly #requests: Map<GroupId, ReceivedRequest> = new Map();
  #isDue = false;

  constructor(deps: ComparisonDependencies, limits: ComparisonLimits = COMPARISON_LIMITS) {
    this.#services = {
      ...deps,
      limits,
      counts: this.counts,
      wake: () => {
        this.#isDue = true;
        deps.env.requestIteration();
      },
      send: (to, message) => {
        if (to === deps.self) return this.receive(to, message);
        const bytes = encodeComparison(message);
        deps.links.send(to, message.body.kind === "hash" ? deps.history.attach(message.group, bytes) : bytes);
      },
    };
    this.#schedule = new CheckSchedule(this.#services);
    this.#splits = new SplitReports(deps);
    this.#throttle = new ReadThrottle(deps);
  }

  /** Call this directly after the entry that names the range. */
  pin(replica: ReplicaView, range: ComparedRange): void {
    this.#pinned.get(replica.group)?.close();
    this.#pinned.set(replica.group, new PinnedRange(this.#services, this.#throttle, replica, range));
  }

  receive(from: NodeId, message: ComparisonMessage): void {
    const { map, replicas, wake } = this.#services;
    const { group, replica, body } = message;
    if (body.kind === "hash" || body.kind === "save" || body.kind === "discard") {
      if (replicas.has(group)) this.#requests.set(group, { ...message, body, from });
    } else if (nodeOf(map.current, group, replica) === from) this.#schedule.check?.onAnswer({ ...message, body });
    wake();
  }

  tick(): void {
    this.#splits.tick();
    this.#isDue = true;
  }

  /** Must be called between commands. */
  runIteration(): void {
    if (!this.#isDue) return;
    this.#isDue = false;
    // A recovery from a lost quorum chooses among the replicas as they are, so none may discard its rows meanwhile.
    const isRecovering = this.#services.recovery.refusal !== undefined;
    for (const [group, pinned] of this.#pinned) {
      if (!isRecovering && !pinned.isLost) continue;
      pinned.close();
      this.#pinned.delete(group);
    }
    if (isRecovering) return;
    for (const request of this.#requests.values()) this.#serve(request);
    for (const pinned of this.#pinned.values()) pinned.resume();
    this.#schedule.resume(this.#services.env.monotonicMs());
  }

  #serve({ from, ...request }: ReceivedRequest): void {
    const { group, id, body } = request;
    const replica = this.#services.replicas.get(group);
    const isRunning = replica?.id === request.replica && replica.serves;
    if (isRunning && body.kind === "hash" && replica.applied < body.index) return;
    this.#requests.delete(group);
    const answer = (answered: ComparisonAnswer): void => this.#services.send(from, { ...request, body: answered });
    const pinned = this.#pinned.get(group);
    if (isRunning && pinned?.range.id === id) pinned.onRequest(body, answer);
    else answer({ kind: "lost" });
  }
}
