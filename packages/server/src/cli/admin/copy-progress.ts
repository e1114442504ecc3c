import type { CopySummary } from "../../status/copy-summary.ts";
import { allGroupsOf, type ClusterStatus } from "../../status/status-summary.ts";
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
}

/** Tells from successive statuses whether replicas are getting closer to being current. */
export class CopyWatch {
  readonly #seen: Map<string, Seen> = new Map();

  hasAdvanced(status: ClusterStatus): boolean {
    const advanced = allGroupsOf(status).flatMap(({ group, replicas }) =>
      replicas.map(({ node, lag }) => {
        const copy = status.copies.find((one) => one.group === group && one.to === node);
        return this.#observe(`${group} ${node}`, copy?.bytes, lag);
      }),
    );
    return advanced.includes(true);
  }

  #observe(replica: string, copied: number | undefined, lag: number = Number.POSITIVE_INFINITY): boolean {
    const before = this.#seen.get(replica) ?? { bytes: 0, restarts: 0, lag };
    const bytes = copied ?? before.bytes;
    const restarts = before.restarts + Number(bytes < before.bytes);
    this.#seen.set(replica, { bytes, restarts, lag: bytes > before.bytes ? lag : Math.min(lag, before.lag) });
    return restarts <= RESTARTS_MAX && (bytes > before.bytes || lag < before.lag);
  }
}
