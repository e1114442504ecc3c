/** Reads of segments in flight. They hide the latency of an object store, and each holds a whole segment. */
const READS_MIN = 6;
/** The AWS SDK opens at most 50 connections. If large segments follow small ones, this many are in memory once. */
const READS_MAX = 32;
const WINDOW_BYTES: number = 16 * 1024 * 1024;

/**
 * Yields the results of `read` for the numbers from `first` to `last`, in order. With `bytesOf`, more reads are in
 * flight while the results are small.
 */
export async function* readAhead<Result>(
  first: number,
  last: number,
  read: (number: number) => Promise<Result>,
  bytesOf: (result: Result) => number = () => WINDOW_BYTES,
): AsyncGenerator<Result> {
  const reads: Promise<[PromiseSettledResult<Result>]>[] = [];
  let window = READS_MIN;
  for (let next = first; ; ) {
    for (; next <= last && reads.length < window; next += 1) reads.push(Promise.allSettled([read(next)]));
    const result = (await reads.shift())?.[0];
    if (result === undefined) return;
    if (result.status === "rejected") throw result.reason;
    window = Math.max(READS_MIN, Math.min(READS_MAX, window + 1, WINDOW_BYTES / bytesOf(result.value)));
    yield result.value;
  }
}
