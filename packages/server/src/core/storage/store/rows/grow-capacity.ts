/**
 * A payload that has to be copied in order to grow will probably grow again, so it gets this share of spare capacity.
 */
const SPARE_PART = 0.25;
/**
 * A B+tree page gets capacity for this many more changes of the same size. Otherwise a page that is appended to would
 * be copied on every second append.
 */
const SPARE_CHANGES = 12;
/** The sizes at which B+tree pages split. A page's spare capacity does not extend beyond the next of them. */
const SMALL_PAGE_BYTES = 1_024;
const LARGE_PAGE_BYTES = 4_096;

/** Returns the capacity for a payload that has to be copied because it grows from `before` to `length` bytes. */
export function growCapacity(isPage: boolean, before: number, length: number): number {
  const capacity = length + Math.floor(length * SPARE_PART);
  if (!isPage || length > LARGE_PAGE_BYTES) return capacity;
  const full = length > SMALL_PAGE_BYTES ? LARGE_PAGE_BYTES : SMALL_PAGE_BYTES;
  return Math.min(full, Math.max(capacity, length + SPARE_CHANGES * (length - before)));
}
