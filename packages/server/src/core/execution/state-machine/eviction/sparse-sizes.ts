import type { Pins, RowToFetch } from "../../../storage/store/index.ts";
import type { Sweep, SweepSource } from "./sweeps.ts";
import type { Candidate } from "./types.ts";

/** The values whose page maps and sampled pages are in memory together. */
const GROUP_KEYS_MAX = 32;
/** A value needs three fetches: its head row, its page maps and some pages. One that is written meanwhile needs more. */
const FETCHES_MAX = 6;

/**
 * Adds the pages of the values that may be sparse to the sizes that a sweep finds. Their lengths say nothing about
 * their sizes, and one wrong size can outweigh all other keys in a histogram.
 */
export function withSparseSizes({ keyspace, candidates }: SweepSource, sweep: Sweep): Sweep {
  return (keysMax, done) =>
    sweep(keysMax, (found, isLast) => {
      const waiting = found.filter(({ mayBeSparse }) => mayBeSparse);
      const measured = found.filter(({ mayBeSparse }) => !mayBeSparse);
      const held: Pins[] = [];
      const measure = (group: readonly Candidate[]): void => {
        if (group.length === 0) return done(measured, isLast);
        const missing: RowToFetch[] = [];
        const keys = candidates.measure(group, missing);
        const onFetched = (pins: Pins): void => {
          held.push(pins);
          measure(keys);
        };
        if (missing.length > 0 && held.length < FETCHES_MAX) return keyspace.fetch(missing, onFetched, "background");
        for (const pins of held.splice(0)) pins.release();
        measured.push(...keys);
        measure(waiting.splice(0, GROUP_KEYS_MAX));
      };
      measure(waiting.splice(0, GROUP_KEYS_MAX));
    });
}
