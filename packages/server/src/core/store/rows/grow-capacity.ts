/** What changes in place once will again: a payload that had to move for it gets so much more room. */
const SPARE_PART = 0.25;
/** A page of a value gets room for so many more such changes, or one that is appended to would move with every second, ... */
const SPARE_CHANGES = 12;
/** ... but not beyond the next of the lengths at which pages split. */
const SMALL_PAGE_BYTES = 1_024;
const LARGE_PAGE_BYTES = 4_096;

/** The room that a payload gets which has to move, because it grows from one length to another. */
export function growCapacity(isPage: boolean, before: number, length: number): number {
  const capacity = length + Math.floor(length * SPARE_PART);
  if (!isPage || length > LARGE_PAGE_BYTES) return capacity;
  const full = length > SMALL_PAGE_BYTES ? LARGE_PAGE_BYTES : SMALL_PAGE_BYTES;
  return Math.min(full, Math.max(capacity, length + SPARE_CHANGES * (length - before)));
}
