import type { CopySummary } from "../../status/copy-summary.ts";
import { allGroupsOf, type ClusterStatus, type ReplicaSummary } from "../../status/status-summary.ts";
import { describeSize, formatNumber } from "../../terminal/output.ts";
import { describeDuration } from "../cluster/reshard-text.ts";

/** `--json` has all copies. */
const COPIES_SHOWN_MAX = 10;

export function copyLines(copies: readonly CopySummary[]): string[] {
  const lines = copies
    .slice(0, COPIES_SHOWN_MAX)
    .map((copy) => `Copy of ${copy.name} from ${copy.from} to ${copy.to}: ${describeCopy(copy)}.`);
  return copies.length > lines.length ? [...lines, `These are ${lines.length} of ${copies.length} copies.`] : lines;
}

export function describeCopy(copy: CopySummary): string {
  const { phase, bytes, totalBytes, bytesPerSecond, bytesPerSecondMax, remainingMs, reason, entriesLeft = 0 } = copy;
  const amount = `${describeSize(bytes)}${totalBytes === undefined ? "" : ` of about ${describeSize(totalBytes)}`}`;
  const left = remainingMs === undefined ? "" : `, ${describeDuration(remainingMs / 1_000)} left`;
  const because = reason === undefined ? "" : `, because ${reason}`;
  if (phase === "waiting") return `waiting${because}`;
  if (phase === "interrupted") return `interrupted${bytes === 0 ? "" : ` at ${amount}`}${because}`;
  if (phase === "catching-up")
    return `catching up from the log, ${formatNumber(entriesLeft)} ${entriesLeft === 1 ? "entry" : "entries"} behind${left}`;
  const rate = bytesPerSecond === undefined ? "" : ` at ${describeSize(bytesPerSecond)}/s`;
  const limit = bytesPerSecondMax === undefined ? "" : ` (replica-copy-rate is ${describeSize(bytesPerSecondMax)}/s)`;
  return `${amount}${rate}${left}${limit}`;
}

/** A copy that has begun again more often than this is going in circles. */
const RESTARTS_MAX = 2;

interface Seen {
  readonly bytes: number;
  readonly restarts: number;
  /** The lowest lag since the replica last received rows. */
  readonly lag: number;
  readonly applied: number;
  /** The leader's commit index. A replica that is current has applied it by the next status. */
  readonly commit: number;
}

/** Tells from successive statuses whether replicas are getting closer to being current. */
export class CopyWatch {
  readonly #seen: Map<string, Seen> = new Map();

  hasAdvanced(status: ClusterStatus): boolean {
    const nodesWith = (problem: string): string[] =>
      status.nodes.filter(({ problems }) => problems.some(({ kind }) => kind === problem)).map(({ name }) => name);
    const isPossible = nodesWith("copy-impossible").length === 0;
    const behind = nodesWith("catching-up");
    const advanced = allGroupsOf(status).flatMap(({ group, replicas }) =>
      replicas.map((replica) => {
        const { node } = replica;
        const copy = status.copies.find((one) => one.group === group && one.to === node);
        const catchesUp = isPossible && (copy !== undefined || behind.includes(node));
        return this.#observe(`${group} ${node}`, copy?.bytes, replica, catchesUp);
      }),
    );
    return advanced.includes(true);
  }

  #observe(key: string, copied: number | undefined, replica: ReplicaSummary, catchesUp: boolean): boolean {
    const { lag = Number.POSITIVE_INFINITY, applied = 0 } = replica;
    const commit = applied + (replica.lag ?? 0);
    const before = this.#seen.get(key) ?? { bytes: 0, restarts: 0, lag, applied, commit };
    const bytes = copied ?? before.bytes;
    const restarts = before.restarts + Number(bytes < before.bytes);
    const lowestLag = bytes > before.bytes ? lag : Math.min(lag, before.lag);
    this.#seen.set(key, { bytes, restarts, lag: lowestLag, applied, commit });
    // The lag may grow for a long time before the leader slows its clients.
    const advances = catchesUp && applied > before.applied && applied < before.commit;
    return restarts <= RESTARTS_MAX && (bytes > before.bytes || lag < before.lag || advances);
  }
}
