/**
 * Estimates a cardinality with the improved raw estimator of Otmar Ertl, "New cardinality estimation algorithms for
 * HyperLogLog sketches" (2017). It needs only arithmetic and square roots, whose results IEEE 754 defines exactly, so
 * every replica computes the same number.
 */

export const INDEX_BITS = 14;
export const REGISTERS: number = 1 << INDEX_BITS;
/** The bits of a hash that do not select the register. A register holds at most one more than this. */
export const RANK_BITS: number = 64 - INDEX_BITS;

/** The limit of the bias correction for many registers, 1 / (2 ln 2). */
const ALPHA = 0.5 / Math.LN2;
const INT64_MAX = 2n ** 63n - 1n;

/** The correction for the given share of registers that are still 0. */
function sigma(share: number): number {
  if (share === 1) return Number.POSITIVE_INFINITY;
  let sum = share;
  for (let power = share * share, weight = 1; ; power *= power, weight *= 2) {
    const next = sum + power * weight;
    if (next === sum) return sum;
    sum = next;
  }
}

/** The correction for the given share of registers that are not saturated. */
function tau(share: number): number {
  if (share === 0 || share === 1) return 0;
  let sum = 1 - share;
  for (let root = Math.sqrt(share), weight = 0.5; ; root = Math.sqrt(root), weight /= 2) {
    const next = sum - (1 - root) * (1 - root) * weight;
    if (next === sum) return sum / 3;
    sum = next;
  }
}

/** `histogram` says how many registers have each value. */
export function estimate(histogram: Int32Array): number | bigint {
  const countOf = (rank: number): number => histogram[rank] as number;
  let sum = REGISTERS * tau((REGISTERS - countOf(RANK_BITS + 1)) / REGISTERS);
  for (let rank = RANK_BITS; rank >= 1; rank -= 1) sum = (sum + countOf(rank)) / 2;
  sum += REGISTERS * sigma(countOf(0) / REGISTERS);
  const cardinality = Math.round((ALPHA * REGISTERS * REGISTERS) / sum);
  if (Number.isSafeInteger(cardinality)) return cardinality;
  // Only forged registers give an estimate beyond 64 bits.
  return cardinality < Number(INT64_MAX) ? BigInt(cardinality) : INT64_MAX;
}
