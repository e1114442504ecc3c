import { DATABASES, SherdError, SLOT_COUNT, type SlotRange } from "../../core/base/index.ts";

export const EVERY_DATABASE: readonly number[] = Array.from({ length: DATABASES }, (_, database) => database);
export const EVERY_SLOT: SlotRange = { from: 0, to: SLOT_COUNT - 1 };

/**
 * The slots that a source has completed. It adds a range only when it has delivered or left out every key there, or
 * has evidence that there is none. Whatever it skips is therefore missing here.
 */
export type Coverage = readonly (SlotRange & { readonly database: number })[];

export const covering = (database: number, ranges: readonly SlotRange[]): Coverage =>
  ranges.map(({ from, to }) => ({ database, from, to }));

/** Throws unless all slots of these databases were completed. Call it before anything is reported as finished. */
export function mustCover(coverage: Coverage, databases: readonly number[] = EVERY_DATABASE): void {
  for (const database of databases) {
    const gap = firstGap(coverage.filter((range) => range.database === database));
    if (gap === undefined) continue;
    const detail = `The slots ${gap.from}-${gap.to} of database ${database} were not read, so keys could be missing. Check that the cluster serves all slots, and run the command again.`;
    throw new SherdError("SHERD_OPERATION_FAILED", detail);
  }
}

function firstGap(ranges: readonly SlotRange[]): SlotRange | undefined {
  let next = 0;
  for (const { from, to } of ranges.toSorted((one, other) => one.from - other.from)) {
    if (from > next) return { from: next, to: from - 1 };
    next = Math.max(next, to + 1);
  }
  return next < SLOT_COUNT ? { from: next, to: SLOT_COUNT - 1 } : undefined;
}
