/**
 * Trigonometric functions that give the same result on every replica. Those of `Math` may differ between versions of
 * V8 and between processors. These use Taylor series, with only the operations whose results IEEE 754 defines exactly,
 * and are accurate to a few units in the last place. Their results are stored by STOREDIST, so any change to them needs
 * a new format level.
 */

const HALF_PI = Math.PI / 2;
/** The first 33 bits of π/2, whose small multiples are exact, and the remainder. */
const HALF_PI_HIGH = 1.570_796_326_734_125_6;
const HALF_PI_LOW = 6.077_100_506_506_192e-11;

/** Returns the coefficients of a series, given the ratio of coefficient `n` to the one before it, which starts at 1. */
function seriesOf(terms: number, ratio: (n: number) => number): readonly number[] {
  const coefficients: number[] = [];
  for (let n = 1, coefficient = 1; n <= terms; n += 1) {
    coefficient *= ratio(n);
    coefficients.push(coefficient);
  }
  return coefficients;
}

const SINE = seriesOf(9, (n) => -1 / (2 * n * (2 * n + 1)));
const COSINE = seriesOf(9, (n) => -1 / ((2 * n - 1) * 2 * n));
const ARCSINE = seriesOf(25, (n) => ((2 * n - 1) * (2 * n - 1)) / (2 * n * (2 * n + 1)));

/** Evaluates c₁x² + c₂x⁴ + … with Horner's method. */
function evenSeries(coefficients: readonly number[], x: number): number {
  const square = x * x;
  let sum = 0;
  for (let at = coefficients.length - 1; at >= 0; at -= 1) sum = (sum + (coefficients[at] as number)) * square;
  return sum;
}

/** Returns sin(x + quarterTurns · π/2). */
function sineAfter(x: number, quarterTurns: number): number {
  const turns = Math.round(x / HALF_PI);
  const rest = x - turns * HALF_PI_HIGH - turns * HALF_PI_LOW;
  const quadrant = (turns + quarterTurns) & 3;
  const value = quadrant % 2 === 0 ? rest + rest * evenSeries(SINE, rest) : 1 + evenSeries(COSINE, rest);
  return quadrant < 2 ? value : -value;
}

/** The argument must be within a few turns of 0, as must that of `cos`. */
export const sin = (x: number): number => sineAfter(x, 0);
export const cos = (x: number): number => sineAfter(x, 1);

/** The argument must not be negative. One above 1, which rounding can produce, counts as 1. */
export function asin(x: number): number {
  if (x <= 0.5) return x + x * evenSeries(ARCSINE, x);
  return HALF_PI - 2 * asin(Math.sqrt(Math.max(0, 1 - x) / 2));
}

export function atan2(y: number, x: number): number {
  const length = Math.sqrt(x * x + y * y);
  if (length === 0) return 0;
  const [across, up] = [Math.abs(x) / length, Math.abs(y) / length];
  const acute = up <= across ? asin(up) : HALF_PI - asin(across);
  const angle = x < 0 ? Math.PI - acute : acute;
  return y < 0 ? -angle : angle;
}
