import { Violation } from "../world/index.ts";
import { describe, isRead, type Operation } from "./history.ts";

/**
 * Checks that EXEC aborts only if a write to a watched key may have taken effect between WATCH and EXEC. Without this
 * check, a store that aborted every transaction would pass. A watch that has ended also aborts it, as when its key
 * moves to another shard. A new leader cannot tell whether an absent key has existed in between, so a change of
 * leader is an excuse too.
 */
export function checkAborts(
  history: readonly Operation[],
  hasEnded?: (key: string, since: number, until: number) => boolean,
  mayLeaderChange?: (since: number, until: number) => boolean,
): void {
  for (const exec of history) {
    if (exec.kind !== "exec" || exec.outcome !== "done" || exec.result === 1) continue;
    if (exec.watched.some(({ key, since }) => hasEnded?.(key, since, exec.ended))) continue;
    if (exec.watched.some(({ value, since }) => value === null && mayLeaderChange?.(since, exec.ended))) continue;
    const changed = history.some(
      (other) =>
        other !== exec &&
        other.outcome !== "refused" &&
        !isRead(other) &&
        exec.watched.some(
          ({ key, since }) =>
            (other.kind === "flush" || other.keys.includes(key)) && other.ended > since && other.began < exec.ended,
        ),
    );
    if (!changed) {
      const where = { history: exec.key, moment: exec.ended };
      throw new Violation("EXEC aborts only if a watched key may have changed", describe(exec), { where });
    }
  }
}
