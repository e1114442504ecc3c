import type { FaultRecord } from "../evidence/index.ts";
import type { FaultStep } from "../faults/index.ts";

/** A fault is not to blame for a gap that had lasted longer than this before it. Such faults have a row of their own. */
const ORDINARY_GAP_MS_MAX = 500;
const DURING_PAUSE = "(any, during a pause)";

/** A period in which a shard served no write of the probe. */
export interface Gap {
  readonly group: number;
  readonly fromMs: number;
  untilMs: number;
}

/** The longest gap of any shard between one fault and the next. */
export interface Pause {
  readonly kind: string;
  readonly ms: number;
  /** Whether that shard had a working quorum throughout the gap. */
  readonly hadQuorum: boolean;
}

/**
 * A gap counts in full for each fault that was the newest at some moment of it. A fault before the first served write
 * has no pause.
 */
export function pausesOf(
  faults: readonly Pick<FaultStep, "kind" | "atMs">[],
  endMs: number,
  gaps: readonly Gap[],
  record: FaultRecord,
): Pause[] {
  const lengthOf = ({ fromMs, untilMs }: Gap): number => untilMs - fromMs;
  return faults.flatMap(({ kind, atMs }, at) => {
    const nextMs = faults[at + 1]?.atMs ?? endMs;
    const own = gaps.filter(({ fromMs, untilMs }) => fromMs < nextMs && untilMs > atMs);
    const [longest] = own.sort((one, other) => lengthOf(other) - lengthOf(one));
    if (longest === undefined) return [];
    const name = atMs - longest.fromMs > ORDINARY_GAP_MS_MAX ? DURING_PAUSE : kind;
    return { kind: name, ms: lengthOf(longest), hadQuorum: record.hadQuorum(longest) };
  });
}

const PERCENTILES = [50, 90, 99, 100] as const;

/** Returns the distribution by kind of fault, as a table whose columns are aligned with spaces. */
export function pauseTable(pauses: readonly Pause[]): string {
  const rowOf = (name: string, quorum: string, some: readonly Pause[]): string[] => {
    const sorted = some.map(({ ms }) => ms).sort((one, other) => one - other);
    const ranked = PERCENTILES.map((percent) => sorted[Math.ceil((percent * sorted.length) / 100) - 1] as number);
    return [name, quorum, String(sorted.length), ...ranked.map((ms) => `${(ms / 1000).toFixed(1)} s`)];
  };
  const rows = [["fault", "quorum", "faults", "median", "p90", "p99", "longest"]];
  for (const quorum of ["kept", "lost"]) {
    const some = pauses.filter(({ hadQuorum }) => hadQuorum === (quorum === "kept"));
    if (some.length > 0) rows.push(rowOf("all", quorum, some));
    for (const name of [...new Set(some.map(({ kind }) => kind))].sort())
      rows.push(
        rowOf(
          name,
          quorum,
          some.filter(({ kind }) => kind === name),
        ),
      );
  }
  const widthOf = (column: number): number => Math.max(...rows.map((row) => row[column]?.length ?? 0));
  return rows
    .map((row) =>
      row
        .map((cell, column) => cell.padEnd(widthOf(column)))
        .join("  ")
        .trimEnd(),
    )
    .join("\n");
}
