import { median } from "sherd/core/base";

/** A rate is level if it has risen by less than this factor. */
const RISE_MAX = 1.05;

interface WarmUp {
  readonly rates: readonly number[];
  /** False if the rate was still rising at the limit. */
  readonly isLevel: boolean;
}

/**
 * Takes samples until the last `window` of them are no faster than the `window` before, but at most `samplesMax`. The
 * best samples must agree as well as the medians, because a disturbance only ever lowers a rate, and can hide a rise.
 */
export async function untilLevel(sample: () => Promise<number>, window: number, samplesMax: number): Promise<WarmUp> {
  const rates: number[] = [];
  while (rates.length < samplesMax) {
    rates.push(await sample());
    if (rates.length < 2 * window) continue;
    const [before, last] = [rates.slice(-2 * window, -window), rates.slice(-window)];
    if (median(last) < median(before) * RISE_MAX && Math.max(...last) < Math.max(...before) * RISE_MAX)
      return { rates, isLevel: true };
  }
  return { rates, isLevel: false };
}
