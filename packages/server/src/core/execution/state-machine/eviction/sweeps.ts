import { coverageProbe, latin1Bytes, SLOT_COUNT, slot as toSlot, withDatabaseNumber } from "../../../base/index.ts";
import { type Expiry, type KeyCursor, type Keyspace, NEVER_MS } from "../../../storage/store/index.ts";
import type { JobServices } from "../feature.ts";
import type { Candidates } from "./candidates.ts";
import type { Candidate } from "./types.ts";

/** A step over rows ends when it has read this much. */
const STEP_BYTES_MAX: number = 4 * 1024 * 1024;
/** The keys of one step over the expiry index, whose rows are in memory together. */
const INDEX_STEP_KEYS_MAX = 512;
const START: KeyCursor = { slot: toSlot(0), key: undefined };

/** Reads the next evictable keys. After the last step of a sweep, it begins again. */
export type Sweep = (keysMax: number, done: (found: readonly Candidate[], isLast: boolean) => void) => void;

export interface SweepSource {
  readonly node: JobServices;
  readonly keyspace: Keyspace;
  readonly candidates: Candidates;
}

/** Reads the rows of one database in the order of their slots, which is unrelated to their use. */
export function rowSweep({ node, keyspace, candidates }: SweepSource, number: number): Sweep {
  let after = START;
  return (keysMax, done) => {
    const database = keyspace.database(number);
    if (database === undefined) return done([], true);
    const range = { after, toSlot: toSlot(SLOT_COUNT - 1), keysMax, valueBytesMax: STEP_BYTES_MAX };
    node.store.scanKeys(database, { ...range, withExpiries: true, withRows: true }, (result) => {
      if (result === undefined) return;
      after = result.complete ? START : result.upTo;
      const nowMs = node.clock.timeMs();
      const found: Candidate[] = [];
      for (const { slot, key, row } of result.keys) {
        const candidate = row && candidates.of({ slot: withDatabaseNumber(number, slot), key }, row, nowMs);
        if (candidate !== undefined) found.push(candidate);
      }
      done(found, result.complete);
    });
  };
}

/** Reads the key expiry index of all databases, and then each row. This is cheaper if few keys have a TTL. */
export function expiryIndexSweep({ node, keyspace, candidates }: SweepSource): Sweep {
  let after: Expiry | undefined;
  let foundCount = 0;
  let hasFlushed = false;
  return (keysWanted, done) => {
    coverageProbe("eviction: expiry index sampled");
    const keysMax = Math.min(keysWanted, INDEX_STEP_KEYS_MAX);
    const onFetched = (expiries: readonly Expiry[]): void => {
      const nowMs = node.clock.timeMs();
      const found = expiries.flatMap((listed) => {
        const key = latin1Bytes(listed.key);
        const row = keyspace.get(listed.slot, key, false) ?? keyspace.metadata(listed.slot, key);
        return (row && candidates.of(listed, row, nowMs)) ?? [];
      });
      foundCount += found.length;
      after = expiries.length < keysMax ? undefined : expiries.at(-1);
      if (after !== undefined) return done(found, false);
      const hasSeenMost = 2 * foundCount >= candidates.count;
      foundCount = 0;
      // The index lists only flushed keys. If most keys are missing, the sweep goes over it again after a flush.
      if (hasSeenMost || hasFlushed) {
        hasFlushed = false;
        return done(found, true);
      }
      hasFlushed = true;
      node.store.flush(() => done(found, false));
    };
    node.store.findExpired(keyspace, "keys", after ?? 0, NEVER_MS - 1, keysMax, (expiries) => {
      const rows = expiries.map(({ slot, key }) => ({ slot, key, metadataOnly: true }));
      keyspace.fetch(rows, (pins) => {
        onFetched(expiries);
        pins.release();
      });
    });
  };
}
