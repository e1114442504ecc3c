import { coverageProbe, type GroupId, META_GROUP } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { type BatchId, compareBatchIds } from "../../execution/state-machine/index.ts";
import { type CommandSkip, type CurrentMap, isFenced, membersOf } from "../../replication/cluster/index.ts";
import type { Coordinator } from "../../replication/coordinator/index.ts";
import type { StopReport } from "../../replication/messages/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { MapChanges } from "../cluster-map/map-changes.ts";
import { stoppedQuorum } from "./skip-plan.ts";
import type { StopReports } from "./stop-reports.ts";

/** A request that is still undecided after this long is refused, so that its replicas do not stay cut off. */
const FENCING_MS_MAX = 15_000;

const TIMED_OUT = "a stopped replica or the coordinator did not answer in time; check `sherd status`, and try again";
const LOG_CHANGED = "the shard had a leader while the request was being decided; check `sherd status`, and try again";
const BATCH_FOLLOWS =
  "a committed cross-shard transaction follows the command in the log, and would take effect only in the other shards; start the node that has applied both, install a fixed release, or export the data";

export interface DeciderDependencies {
  readonly env: Pick<Env, "monotonicMs">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly stopReports: StopReports;
  readonly coordinator: Pick<Coordinator, "settledCommitOf">;
  readonly mapChanges: Pick<MapChanges, "proposeEdit">;
}

/**
 * Ends the state `fencing` of a skip. The coordinator decides, because only it knows which cross-shard batches are
 * committed. The meta group's leader refuses a request that takes too long. Both use a compare-and-set on the map.
 */
export class SkipDecider {
  readonly #deps: DeciderDependencies;
  #seen: { readonly id: number; readonly atMs: number } | undefined;
  #isProposing = false;

  constructor(deps: DeciderDependencies) {
    this.#deps = deps;
  }

  tick(): void {
    const { env, map, replicas } = this.#deps;
    const skip = map.current.skips?.find(({ state }) => state === "fencing");
    if (skip === undefined || this.#isProposing) return;
    if (this.#seen?.id !== skip.id) this.#seen = { id: skip.id, atMs: env.monotonicMs() };
    const isLate = env.monotonicMs() - this.#seen.atMs > FENCING_MS_MAX;
    if (isLate && replicas.get(META_GROUP)?.leads === true) this.#refuse(skip, TIMED_OUT);
    else this.#decide(skip);
  }

  #decide(skip: CommandSkip): void {
    const { map, stopReports, coordinator } = this.#deps;
    // If no log has grown since the request, every `prepare` in them belongs to a batch that has begun before this call.
    const lastCommit = coordinator.settledCommitOf(skip.group, skip.id);
    if (lastCommit === undefined) return;
    const members = stopReports.reachableMembersOf(skip.group);
    const reports = members.flatMap(({ report }) => (report?.stop?.fencedFor === skip.id ? [report] : []));
    if (reports.length < skip.kept.length || members.some(({ report }) => report === undefined)) return;
    const quorum = stoppedQuorum(map.current, skip, members);
    if (typeof quorum === "string") return this.#refuse(skip, quorum);
    if (this.hasLogChanged(skip, reports)) return this.#refuse(skip, LOG_CHANGED);
    if (this.doesBatchFollow(lastCommit, reports)) return this.#refuse(skip, BATCH_FOLLOWS);
    this.#propose({ ...skip, state: "decided", fenced: this.replicasToFence(skip) });
  }

  hasLogChanged({ kept }: CommandSkip, reports: readonly StopReport[]): boolean {
    return !kept.every((one) =>
      reports.some(({ replica, lastIndex }) => replica === one.replica && lastIndex === one.lastIndex),
    );
  }

  doesBatchFollow(lastCommit: BatchId, reports: readonly StopReport[]): boolean {
    return reports.some(({ stop }) => stop !== undefined && compareBatchIds(lastCommit, stop.lastBatch) > 0);
  }

  replicasToFence({ group, kept }: CommandSkip): CommandSkip["fenced"] {
    const map = this.#deps.map.current;
    return membersOf(map, group)
      .map(({ replica }) => replica)
      .filter((replica) => !kept.some((one) => one.replica === replica) && !isFenced(map, replica));
  }

  #refuse(skip: CommandSkip, reason: string): void {
    coverageProbe("failed command: skip refused after fencing");
    this.#propose({ ...skip, state: "refused", reason });
  }

  #propose(ended: CommandSkip): void {
    const { version, skips = [] } = this.#deps.map.current;
    const edit = { expected: version, skips: skips.map((skip) => (skip.id === ended.id ? ended : skip)) };
    this.#isProposing = true;
    // A proposal that fails leaves the request in the map, and a later tick decides again.
    this.#deps.mapChanges.proposeEdit(edit, () => {
      this.#isProposing = false;
    });
  }
}
