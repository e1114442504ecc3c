/** Tells a series that keeps growing from one that is noisy, has a sawtooth pattern, or has taken a single step. */

export interface Point {
  readonly seconds: number;
  readonly value: number;
}

export type Thirds<T> = readonly [T, T, T];

/** The quantiles of a sawtooth's troughs and peaks. Unlike the extremes, they ignore outliers. */
const [TROUGHS, PEAKS] = [0.1, 0.9];
/** Troughs and peaks may move by this share of the distance between them. */
const NOISE_SHARE = 0.25;
/** Growth has ended, or was one step, if one of the two rises has less than this share of their sum. */
const RISE_SHARE_MIN = 0.25;

export function quantile(values: readonly number[], share: number): number {
  return [...values].sort((a, b) => a - b)[Math.round(share * (values.length - 1))] ?? Number.NaN;
}

const mapThirds = <T, U>([a, b, c]: Thirds<T>, map: (third: T) => U): Thirds<U> => [map(a), map(b), map(c)];

/** Splits the values from `fromSeconds` to `toSeconds` into three periods of equal length. */
export function thirdsOf(points: readonly Point[], fromSeconds: number, toSeconds: number): Thirds<number[]> {
  const thirdOf = ({ seconds }: Point) =>
    Math.min(2, Math.floor((3 * (seconds - fromSeconds)) / (toSeconds - fromSeconds)));
  return mapThirds([0, 1, 2], (third) => points.filter((point) => thirdOf(point) === third).map(({ value }) => value));
}

/**
 * Returns the troughs or the peaks of the thirds if they rise twice, in total by more than `tolerance` and the noise.
 * The tolerance does not depend on the duration, so a longer run finds slower leaks. Each third must span a whole
 * period of a sawtooth.
 */
export function findGrowth(thirds: Thirds<readonly number[]>, tolerance: number): Thirds<number> | undefined {
  const noise = NOISE_SHARE * Math.max(...thirds.map((values) => quantile(values, PEAKS) - quantile(values, TROUGHS)));
  return [TROUGHS, PEAKS]
    .map((share) => mapThirds(thirds, (values) => quantile(values, share)))
    .find(([a, b, c]) => c - a > tolerance + noise && Math.min(b - a, c - b) >= RISE_SHARE_MIN * (c - a));
}
