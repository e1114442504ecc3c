import type { Work } from "../../segments/index.ts";
import type { Pins, RowToFetch } from "../../storage/store/index.ts";
import type { IndexedShard } from "./services.ts";

/** The result of an attempt for which the source has missed rows. */
export const MISSED = -1;
/** The result of an attempt that must be repeated after `between`, which waits for its cause to end. */
export const BLOCKED = -2;
/** The rows of this many keys are fetched together. */
const CHUNK_KEYS = 512;
/** One fetch asks for about this many rows, and reads about this much. */
const FETCH_ROWS = 1_024;
const FETCH_BYTES: number = 4 * 1024 * 1024;
/** The work between two yields. `between` directly follows an attempt that costs this much. */
export const STEP_BYTES: number = 128 * 1024;

/**
 * Calls `attempt` for each of `count` keys until it succeeds, and fetches the rows that it misses. `attempt` reads one
 * key from the shard's source, and returns its cost in bytes, MISSED or BLOCKED. `between` runs at each yield.
 */
export function* readDocuments(
  shard: IndexedShard,
  count: number,
  attempt: (index: number) => number,
  between?: () => Work | undefined,
): Work {
  const held = { pins: [] as Pins[], hasEnded: false };
  const release = (kept: number): void => {
    for (const pins of held.pins.splice(0, held.pins.length - kept)) pins.release();
  };
  // A pin holds a whole block of the cache, so none is kept while `between` waits, as it does for large documents.
  const afterStep = (mayWait: boolean): Work | undefined => {
    if (mayWait) release(0);
    return between?.();
  };
  try {
    for (let from = 0; from < count; from += CHUNK_KEYS) {
      let pending = Array.from({ length: Math.min(CHUNK_KEYS, count - from) }, (_, at) => from + at);
      for (let keysMax = CHUNK_KEYS; pending.length > 0; ) {
        const { left, rows } = yield* attemptSome(shard, pending, keysMax, attempt, afterStep);
        // A value with pages needs several fetches. Their rows stay until some key has succeeded, so fewer keys go on.
        const hasSucceeded = left.length < pending.length;
        if (hasSucceeded) release(left.length === 0 ? 0 : Math.min(1, held.pins.length));
        keysMax = hasSucceeded || held.pins.length === 0 ? Math.min(CHUNK_KEYS, 2 * keysMax) : Math.ceil(keysMax / 4);
        pending = left;
        if (rows.length === 0) continue;
        yield (resume) => {
          const done = (pins: Pins): void => {
            if (held.hasEnded) return pins.release();
            held.pins.push(pins);
            resume();
          };
          shard.keyspace.fetch(rows, done, "now", { bytesLeft: FETCH_BYTES });
        };
      }
    }
  } finally {
    held.hasEnded = true;
    release(0);
  }
}

/** Attempts the first keys. Returns the keys that are left, and the rows that they have missed. */
function* attemptSome(
  { node, keyspace, source }: IndexedShard,
  pending: readonly number[],
  keysMax: number,
  attempt: (index: number) => number,
  afterStep: (mayWait: boolean) => Work | undefined,
): Work<{ left: number[]; rows: RowToFetch[] }> {
  const [missed, rows]: [number[], RowToFetch[]] = [[], []];
  const stepBytes = Math.min(STEP_BYTES, node.admission.limits.sliceBytes);
  let next = 0;
  const hasMore = (): boolean => next < pending.length && missed.length < keysMax && rows.length < FETCH_ROWS;
  while (hasMore()) {
    let bytes = 0;
    let mayWait = false;
    keyspace.withoutCountingAccesses(() => {
      for (; hasMore() && bytes < stepBytes; next += 1) {
        const cost = attempt(pending[next] as number);
        mayWait ||= cost === BLOCKED || cost >= FETCH_BYTES;
        if (cost === BLOCKED) return;
        bytes += cost === MISSED ? 1_024 + source.workBytes : cost;
        if (cost !== MISSED) continue;
        missed.push(pending[next] as number);
        for (const row of source.missingRows) rows.push(row);
      }
    });
    yield bytes;
    const work = afterStep(mayWait);
    if (work !== undefined) yield* work;
  }
  return { left: missed.concat(pending.slice(next)), rows };
}
