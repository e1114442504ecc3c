import type { Verdict } from "../excuses/index.ts";
import { Violation } from "../world/index.ts";
import { describe, isRead, type Operation, type Watched } from "./history.ts";

export const ABORTS = "EXEC aborts only if a watched key may have changed";

/**
 * Checks that EXEC aborts only if a write to a watched key may have taken effect between WATCH and EXEC. Without this
 * check, a store that aborted every transaction would pass. `judge` decides whether one watch has had another reason to
 * abort it by the moment `until`.
 */
export function checkAborts(history: readonly Operation[], judge?: (watched: Watched, until: number) => Verdict): void {
  for (const exec of history) {
    if (exec.kind !== "exec" || exec.outcome !== "done" || exec.result === 1) continue;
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
    if (changed) continue;
    const verdicts = exec.watched.flatMap((watched) => judge?.(watched, exec.ended) ?? []);
    const missing = verdicts.flatMap((verdict) => (verdict.isAllowed ? [] : verdict.detail));
    if (missing.length < verdicts.length) continue;
    const where = { history: exec.key, moment: exec.ended };
    throw new Violation(ABORTS, [describe(exec), ...missing].join("\n"), { where });
  }
}
