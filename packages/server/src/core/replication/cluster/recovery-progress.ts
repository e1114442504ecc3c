import type { SlotRange } from "../../base/index.ts";
import { joinRanges } from "./layout.ts";
import type { ClusterMap } from "./types.ts";

/** What the coordinator reports while it completes a recovery. */
export interface RecoveryProgress {
  readonly number: number;
  readonly isOver: boolean;
  /** They are added to those of earlier reports. */
  readonly emptied: readonly SlotRange[];
}

export function isRecoveryProgress(plain: unknown): plain is RecoveryProgress {
  const { number, isOver, emptied } = (plain ?? {}) as Partial<Record<keyof RecoveryProgress, unknown>>;
  const isRange = (one: Partial<SlotRange> | null): boolean => [one?.from, one?.to].every(Number.isSafeInteger);
  return (
    Number.isSafeInteger(number) && typeof isOver === "boolean" && Array.isArray(emptied) && emptied.every(isRange)
  );
}

/** Returns the same map unless that recovery is running. */
export function withRecoveryProgress(map: ClusterMap, progress: RecoveryProgress, version: number): ClusterMap {
  const { recovery } = map;
  if (recovery?.isRunning !== true || recovery.number !== progress.number) return map;
  const disjoint: SlotRange[] = [];
  for (const { from, to } of [...recovery.emptied, ...progress.emptied].sort((one, other) => one.from - other.from)) {
    const first = Math.max(from, (disjoint.at(-1)?.to ?? -1) + 1);
    if (first <= to) disjoint.push({ from: first, to });
  }
  return { ...map, version, recovery: { ...recovery, isRunning: !progress.isOver, emptied: joinRanges(disjoint) } };
}
