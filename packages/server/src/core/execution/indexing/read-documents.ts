import type { Work } from "../../segments/index.ts";
import type { Pins, RowToFetch } from "../../storage/store/index.ts";
import type { IndexedShard } from "./services.ts";

/** The result of an attempt for which the source has missed rows. */
export const MISSED = -1;
/** The rows of this many keys are fetched together. */
const CHUNK_KEYS = 512;
/** One fetch reads about this much. */
const FETCH_BYTES: number = 4 * 1024 * 1024;
/** The work between two yields. */
const STEP_BYTES: number = 128 * 1024;

/**
 * Calls `attempt` for each of `count` keys until it succeeds, and fetches the rows that it misses. `attempt` reads one
 * key from the shard's source, and returns its cost in bytes, or MISSED. `between` runs at each yield.
 */
export function* readDocuments(
  { node, keyspace, source }: IndexedShard,
  count: number,
  attempt: (index: number) => number,
  between?: () => Work | undefined,
): Work {
  const stepBytes = Math.min(STEP_BYTES, node.admission.limits.sliceBytes);
  const held = { pins: [] as Pins[], hasEnded: false };
  const release = (kept: number): void => {
    for (const pins of held.pins.splice(0, held.pins.length - kept)) pins.release();
  };
  try {
    for (let from = 0; from < count; from += CHUNK_KEYS) {
      let pending = Array.from({ length: Math.min(CHUNK_KEYS, count - from) }, (_, at) => from + at);
      while (pending.length > 0) {
        const missed: number[] = [];
        const rows: RowToFetch[] = [];
        for (let next = 0; next < pending.length; ) {
          let bytes = 0;
          keyspace.withoutCountingAccesses(() => {
            for (; next < pending.length && bytes < stepBytes; next += 1) {
              const cost = attempt(pending[next] as number);
              bytes += cost === MISSED ? 1_024 : cost;
              if (cost !== MISSED) continue;
              missed.push(pending[next] as number);
              for (const row of source.missingRows) rows.push(row);
            }
          });
          yield bytes;
          const work = between?.();
          if (work !== undefined) yield* work;
        }
        // A value with pages needs several fetches. Their rows stay until some key has succeeded.
        if (missed.length < pending.length) release(missed.length === 0 ? 0 : Math.min(1, held.pins.length));
        pending = missed;
        if (missed.length === 0) break;
        yield (resume) => {
          const done = (pins: Pins): void => {
            if (held.hasEnded) return pins.release();
            held.pins.push(pins);
            resume();
          };
          keyspace.fetch(rows, done, "now", { bytesLeft: FETCH_BYTES });
        };
      }
    }
  } finally {
    held.hasEnded = true;
    release(0);
  }
}
